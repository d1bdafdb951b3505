package proxy

import (
	"crypto/x509"
	"encoding/json"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// A replaced process does not close the connections of its clients at once, because that would lose the requests that are on their way.
// It does not serve those requests itself, but relays them to the current process through a pair of Unix sockets. The state of TLS
// cannot be moved, so the description of the client carries its results.

// Successor is the process that has adopted the listening sockets.
type Successor struct {
	// HandOver passes a socket and a description to [Proxy.TakeOver] of the current process. It does not close fd. If it is nil or fails,
	// this process serves the request. Any event loop calls it.
	HandOver func(fd int, description []byte) error
	// Differs is true if the successor has another configuration. HTTP/2 requests that cannot be handed over are then refused.
	Differs bool
}

// clientDescription describes a relayed connection. Processes of different versions exchange it, so it only gets new optional fields.
type clientDescription struct {
	From        netip.AddrPort    `json:"from"`
	Local       netip.AddrPort    `json:"local"`
	Protocol    distconf.Protocol `json:"protocol"`
	Relay       netip.Addr        `json:"relay,omitzero"`
	Destination netip.AddrPort    `json:"destination,omitzero"`
	HTTP2       bool              `json:"http2,omitempty"`

	ServerName string     `json:"server_name,omitempty"`
	ALPN       string     `json:"alpn,omitempty"`
	Version    uint16     `json:"tls_version,omitempty"`
	Requested  bool       `json:"certificate_requested,omitempty"`
	Chains     [][][]byte `json:"chains,omitempty"` // DER
}

func (c *client) description(multiplexed bool) ([]byte, error) {
	d := clientDescription{From: c.from, Local: c.local(), Protocol: c.protocol, HTTP2: multiplexed}
	if c.relay != nil {
		d.Relay, d.Destination = c.relay.peer, c.relay.destination
	}
	if h := c.secure; h != nil {
		d.ServerName, d.ALPN, d.Version, d.Requested = string(h.name), h.protocols[0], h.version, h.requested
		for _, chain := range h.chains {
			var encoded [][]byte
			for _, cert := range chain {
				encoded = append(encoded, cert.Raw)
			}
			d.Chains = append(d.Chains, encoded)
		}
	}
	return json.Marshal(d)
}

// client returns the described client, without its loop and its listener.
func (d *clientDescription) client() (*client, error) {
	c := &client{from: d.From, protocol: d.Protocol, relayedTo: &d.Local}
	if d.Relay.IsValid() {
		c.relay = &relay{peer: d.Relay, destination: d.Destination}
	}
	if d.Protocol != distconf.HTTPS {
		return c, nil
	}
	c.secure = &hello{name: []byte(d.ServerName), protocols: []string{d.ALPN}, version: d.Version, requested: d.Requested}
	for _, encoded := range d.Chains {
		chain, err := x509.ParseCertificates(slices.Concat(encoded...))
		if err != nil {
			return nil, err
		}
		c.secure.chains = append(c.secure.chains, chain)
	}
	return c, nil
}

// connectSuccessor connects up, with the handler h, to the current process on behalf of the client. It reports whether that has succeeded.
func (c *client) connectSuccessor(up *loop.Conn, h loop.Handler, multiplexed bool) bool {
	w := c.w
	description, err := c.description(multiplexed)
	if err != nil {
		return false
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(pair[1]) }()
	if w.Adopt(up, pair[0], h) != nil {
		return false
	}
	if err := w.successor.HandOver(pair[1], description); err != nil {
		w.logRarely("failed to pass a request to the current process; serving it with the previous configuration", "error", err)
		up.Abort()
		return false
	}
	return true
}

// handOver relays the connection, whose next request begins with b, to the current process. It reports whether it has.
func (d *http1Downstream) handOver(b []byte) bool {
	t, up := &tunnel{attempt: &attempt{client: d.client}, single: true}, new(loop.Conn)
	if !d.connectSuccessor(up, &t.sides[1], false) {
		return false
	}
	d.phase = ended
	up.Write(b)
	t.join(&d.Conn, up)
	if d.halfClosed {
		t.sides[0].End()
	}
	return true
}

// TakeOver serves the requests on a socket from [Successor.HandOver] of a replaced process. It owns fd, even after an error.
func (p *Proxy) TakeOver(fd int, description []byte) error {
	var d clientDescription
	var c *client
	err := json.Unmarshal(description, &d)
	if err == nil {
		c, err = d.client()
	}
	w := p.workers[int(d.From.Port())%len(p.workers)]
	if err != nil || !w.Do(func() { w.takeOver(fd, c, d.HTTP2) }) {
		_ = unix.Close(fd)
	}
	return err
}

func (w *worker) takeOver(fd int, c *client, multiplexed bool) {
	c.w, c.opened = w, w.Now()
	c.findListener()
	if c.listener == nil || !c.admissible() {
		_ = unix.Close(fd)
		return
	}
	d := &http1Downstream{client: c, served: true}
	if !c.adopt(fd, d) {
		return
	}
	c.limitConnections()
	if multiplexed && !c.Closed() {
		c.speakHTTP2().relayed = true
	}
}

// serverKey identifies a real server among processes.
func serverKey(p *distconf.Pool, member int) string {
	return p.Name + " " + p.Servers[member].Endpoint().String()
}

// eachServer calls f for the real servers of the current configuration.
func (p *Proxy) eachServer(f func(key string, pool *balance.Pool, member int)) {
	s := p.current()
	for i, pool := range s.pools {
		for member := range s.file.Pools[i].Servers {
			f(serverKey(&s.file.Pools[i], member), pool, member)
		}
	}
}

// SetElsewhere sets the connections that replaced processes have, by pool and address of the real server, separated by a space. They count
// for max_connections and leastconn.
func (p *Proxy) SetElsewhere(active map[string]int) {
	p.eachServer(func(key string, pool *balance.Pool, member int) { pool.SetElsewhere(member, active[key]) })
}

// Health returns the servers that are down, ejected or on trial, with the same keys as [Proxy.SetElsewhere].
func (p *Proxy) Health() map[string]balance.Health {
	out := map[string]balance.Health{}
	p.eachServer(func(key string, pool *balance.Pool, member int) {
		if e := pool.Health(member, clock()); e != (balance.Health{}) {
			out[key] = e
		}
	})
	return out
}

// RestoreHealth adopts the result of [Proxy.Health] of another process.
func (p *Proxy) RestoreHealth(all map[string]balance.Health) {
	p.eachServer(func(key string, pool *balance.Pool, member int) {
		if e, ok := all[key]; ok {
			pool.RestoreHealth(member, e, clock())
		}
	})
}
