package speaker

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// Lifetime is how long a speaker advertises routes without contact with a director. Afterwards the kernel removes the VIPs from this host.
	Lifetime = 45 * time.Second

	heartbeatInterval = time.Second
	updateTimeout     = 5 * time.Second
)

// Updater sends a speaker its configuration, and repeats that as a heartbeat. Its methods may be called from any goroutine.
type Updater struct {
	log  *slog.Logger
	wake chan struct{} // capacity 1
	// passwords is only used by Run.
	passwords passwords

	mu        sync.Mutex // guards the fields below
	self      netip.Addr
	o         *bgpconf.Options
	routes    []Route
	delivered chan struct{} // closed when the speaker has received the newest configuration, or sending it has failed
	changed   bool          // the newest configuration has not been sent yet
	status    *Status       // nil: none yet
	err       error
}

// NewUpdater returns an updater without a configuration. self is an address of this host, from which the router id is derived unless the settings have one.
func NewUpdater(self netip.Addr, log *slog.Logger) *Updater {
	return &Updater{self: self, log: log, wake: make(chan struct{}, 1), passwords: make(passwords), delivered: make(chan struct{})}
}

// SetAddress changes the address from which the router id is derived.
func (t *Updater) SetAddress(self netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.self = self
}

// Set changes the settings and the advertised routes; if o is nil, there are no routers. The returned channel is closed when the speaker has received
// the change, or sending it has failed.
func (t *Updater) Set(o *bgpconf.Options, routes []Route) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed || !o.Equal(t.o) || !slices.Equal(routes, t.routes) {
		t.o, t.routes, t.changed = o, slices.Clone(routes), true
		wakeup.Signal(t.wake)
		return t.delivered
	}
	done := make(chan struct{})
	close(done)
	return done
}

// Status returns the latest status of the speaker. It is nil if there are no routers, or if the speaker could not be reached, which the error explains.
func (t *Updater) Status() (*Status, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.status, t.err
}

// Run updates the speaker until ctx ends. To withdraw routes before that, call Set and wait.
func (t *Updater) Run(ctx context.Context) {
	tick := wakeup.NewTicker(heartbeatInterval)
	defer tick.Stop()
	var c *Client
	var socket string
	var last *bgpconf.Options // the settings that the speaker uses
	for {
		t.mu.Lock()
		o, self, routes, delivered := t.o, t.self, t.routes, t.delivered
		t.delivered, t.changed = make(chan struct{}), false
		t.mu.Unlock()
		if o != nil {
			if c == nil || socket != o.Socket {
				if c != nil {
					c.Close()
				}
				c, socket = NewClient(o.Socket), o.Socket
			}
			last = o
			t.report(t.update(ctx, c, o, self, routes))
		} else {
			if last != nil { // the file no longer names any routers
				none := *last
				none.Peers = nil
				if _, err := t.update(ctx, c, &none, self, nil); err == nil {
					last = nil
				}
			}
			t.report(nil, nil)
		}
		close(delivered)
		var heartbeat <-chan time.Time
		if last != nil { // without routers, only Set brings work
			heartbeat = tick.C
		}
		select {
		case <-ctx.Done():
			if c != nil {
				c.Close()
			}
			return
		case <-heartbeat:
		case <-t.wake:
		}
	}
}

func (t *Updater) update(ctx context.Context, c *Client, o *bgpconf.Options, self netip.Addr, routes []Route) (*Status, error) {
	config, unread := configFor(o, self, routes, t.passwords)
	ctx, cancel := context.WithTimeoutCause(ctx, updateTimeout, fmt.Errorf("no answer within %s", updateTimeout))
	defer cancel()
	st, err := c.Tell(ctx, config)
	return st, errors.Join(err, unread)
}

// report stores the result of an update, and logs it if it differs from the previous one.
func (t *Updater) report(st *Status, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	if st != nil && st.Error != "" {
		err = errors.Join(errors.New(st.Error), err)
	}
	t.mu.Lock()
	before := t.err
	t.status, t.err = st, err
	t.mu.Unlock()
	switch {
	case fmt.Sprint(err) == fmt.Sprint(before):
	case err != nil && st != nil:
		t.log.Error("not all settings for routers are in effect", "error", err)
	case err != nil:
		t.log.Error("the VIPs are not advertised to routers", "error", err)
	default:
		t.log.Info("the speaker has received its configuration and advertises the VIPs to routers")
	}
}

// configFor returns the configuration for the given settings. An unreadable password is reported, and only affects the session with its router.
func configFor(o *bgpconf.Options, self netip.Addr, routes []Route, known passwords) (*Config, error) {
	out := &Config{AS: o.AS, RouterID: o.RouterID, Communities: o.Communities, HoldTime: int(o.HoldTime / time.Second), ConnectRetry: int(o.ConnectRetry / time.Second), Restart: int(o.Restart / time.Second),
		BFD: int(o.BFD / time.Millisecond), Lifetime: int(Lifetime / time.Second), Routes: routes,
		LargeCommunities: o.LargeCommunities, Advertisements: o.Advertisements, Aggregates: o.Aggregates}
	if !out.RouterID.IsValid() {
		out.RouterID, out.DerivedRouterID = routerID(self), true
	}
	var errs []error
	for i := range o.Peers {
		p := &o.Peers[i]
		password, keep, err := known.of(p)
		if err != nil {
			errs = append(errs, err)
		}
		out.Peers = append(out.Peers, Peer{Address: p.Address, AS: p.AS, Port: p.Port, Password: password, KeepPassword: keep, Multihop: p.Multihop,
			LocalAddress: p.LocalAddress, HoldTime: int(p.HoldTime / time.Second), ConnectRetry: int(p.ConnectRetry / time.Second), BFD: peerBFD(p), Communities: p.Communities, TTLSecurity: p.TTLSecurity,
			DualStack: p.DualStack, NextHop: p.NextHop})
	}
	known.forget(o)
	return out, errors.Join(errs...)
}

// routerID returns the IPv4 address itself, or a hash of an IPv6 address.
func routerID(self netip.Addr) netip.Addr {
	if self = self.Unmap(); self.Is4() {
		return self
	}
	n := crc32.ChecksumIEEE(self.AsSlice()) | 1
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
}

// peerBFD returns the interval between BFD packets with a router, in the format of Config.
func peerBFD(p *bgpconf.Peer) int {
	if p.BFD < 0 {
		return -1
	}
	return int(p.BFD / time.Millisecond)
}
