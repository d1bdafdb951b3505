package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// passthrough is one way to pass TLS connections to the server.
type passthrough struct {
	proxy
	hosts             *hosts
	direct            bool
	onProxy, onServer []int // the processes and kernel threads that work for it
}

// passthroughLoad is a workload. Its figures are per unit, which a download is a fraction of.
type passthroughLoad struct {
	figures
	clients    int
	path       string
	size       int64
	unit       float64
	perSecond  float64 // converts seconds to the unit of the columns
	directWarm time.Duration
}

func passthroughLoads() []*passthroughLoad {
	return []*passthroughLoad{{
		figures: figures{Name: "passthrough-large", Title: "TLS passthrough: CPU time of each host with its kernel, 4 downloads of 64 MiB",
			Columns: []string{"proxy ms/GB", "server ms/GB"}},
		clients: 4, path: "/large", size: large, unit: large / 1e9, perSecond: 1e3,
	}, {
		figures: figures{Name: "passthrough-short", Title: "The same for one connection after another, each with one small response",
			Columns: []string{"proxy us", "server us"}},
		clients: 1, path: "/", size: int64(len(small)), unit: 1, perSecond: 1e6,
		directWarm: 6 * time.Second, // until the agents remove entries as fast as they add them
	}}
}

// measurePassthrough measures and prints the selected workloads.
func (r *rig) measurePassthrough(ctx context.Context, o options, stdout io.Writer) (done []any, err error) {
	loads := slices.DeleteFunc(passthroughLoads(), func(l *passthroughLoad) bool { return !o.only.MatchString(l.Name) })
	if len(loads) == 0 {
		return nil, nil
	}
	if os.Geteuid() != 0 {
		_, err := fmt.Fprintln(stdout, "\npassthrough: not measured, because the agents for direct return need root")
		return nil, err
	}
	var ways []*passthrough
	for i, programs := range o.programs { // a host has only one agent
		h, err := r.newHosts()
		if err != nil {
			return nil, err
		}
		defer h.close()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		own, err := h.startPassthrough(ctx, o, programs)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			own = own[1:]
			for k, p := range own {
				p.name, p.comparedWith = p.name+", "+programs, &ways[1+k].proxy
			}
		}
		ways = append(ways, own...)
	}
	var rows []*proxy
	for _, p := range ways {
		rows = append(rows, &p.proxy)
	}
	for _, l := range loads {
		l.Samples = map[string][][2]float64{}
		for range o.rounds {
			for _, row := range roundOrder(rows) {
				p := ways[slices.Index(rows, row)]
				v, err := p.hosts.measure(ctx, l, p, time.Duration(o.seconds)*time.Second)
				if err != nil {
					return nil, fmt.Errorf("%s: %s: %w", l.Name, p.name, err)
				}
				l.Samples[p.name] = append(l.Samples[p.name], v)
			}
		}
		l.print(stdout, rows)
		printComparisons(stdout, rows, o.rounds, func(name string, round int) float64 {
			return l.Samples[name][round][0] + l.Samples[name][round][1]
		})
		done = append(done, &l.figures)
	}
	return done, nil
}

func (h *hosts) startPassthrough(ctx context.Context, o options, programs string) ([]*passthrough, error) {
	key := filepath.Join(h.home, "cluster.key")
	errs := []error{h.announceVIP(ctx, key)}
	start := func(host, config string, command ...string) []int {
		pid, err := h.start(host, config, command...)
		errs = append(errs, err)
		return []int{pid}
	}
	drover := func(host, program, config string) []int {
		return start(host, config, filepath.Join(programs, program), "--log-level", "error", "--config")
	}
	agent := func(host, pool, address string) []int {
		return drover(host, "drover-realserver", fmt.Sprintf("{pool: %s, drain: 0s, cluster: {name: %s, label: bench, address: %s, "+
			`key_file: %s, join: ["10.2.0.2:7947"]}}`, pool, host, address, key))
	}
	distributor := func(port int, how string) []int {
		return drover("proxy", "drover-distributor", fmt.Sprintf(`{distributor: {threads: %d, socket: /run/%s.sock}, http: {listen: ""}, `+
			"listeners: [{address: 0.0.0.0, port: %d, protocol: tls}], routes: [{server_name: localhost, pool: app}], "+
			"pools: [{name: app, port: 443, real_servers: [10.2.0.2], return: %[2]s}]}", o.threads, how, port))
	}
	name, err := named("haproxy", o.haproxy[0])
	server := slices.Concat(h.receivers["server"], start("server", nginxConf(h.dir, filepath.Base(h.home), 1, fmt.Sprintf(
		"server { listen 443 ssl; ssl_protocols TLSv1.3; ssl_certificate %[1]s/site.crt; ssl_certificate_key %[1]s/site.key; "+
			"location / { return 200 %q; } location /large { root %[1]s; } }", h.dir, small)), o.nginx[0], "-p", h.dir, "-e", "stderr", "-c"))
	haproxy := start("proxy", fmt.Sprintf(haproxyPassthrough, o.threads), o.haproxy[0], "-db", "-f")
	ways := []*passthrough{
		{proxy{name: name, port: 4431}, h, false, haproxy, server},
		{proxy{name: "drover", port: 4432}, h, false, distributor(4432, "relay"), server},
		{proxy{name: "drover, return: direct", port: 4433}, h, true,
			slices.Concat(distributor(4433, "direct"), agent("proxy", "front", "10.2.0.1")),
			slices.Concat(server, agent("server", "back", "10.2.0.2"))},
	}
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	for _, p := range ways {
		p.onProxy = append(p.onProxy, h.receivers["proxy"]...)
	}
	return ways, h.awaitDirectReturn(ctx, ways[2])
}

const haproxyPassthrough = `global
  nbthread %d
listen app
  mode tcp
  bind :4431
  timeout connect 5s
  timeout client 60s
  timeout server 60s
  option splice-response
  tcp-request inspect-delay 5s
  tcp-request content accept if { req.ssl_sni -i localhost }
  server app 10.2.0.2:443
`

// directBytes returns how much the client has received on its link to the server.
func (h *hosts) directBytes() (n float64) {
	b, _ := os.ReadFile(filepath.Join(h.world.Machine("client").Namespaces()["net"], "../../net/dev")) // otherwise nothing seems direct
	if _, line, ok := strings.Cut(string(b), "server:"); ok {
		_, _ = fmt.Sscan(line, &n)
	}
	return n
}

func (h *hosts) awaitDirectReturn(ctx context.Context, p *passthrough) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		before := h.directBytes()
		err := h.fetch(p, "/", 0)
		if err == nil && h.directBytes() > before+500 {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(errors.New("no reply returns directly"), err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// fetch downloads at least size bytes on a new connection.
func (h *hosts) fetch(p *passthrough, path string, size int64) error {
	var fd int
	if err := h.world.Machine("client").Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	}); err != nil {
		return err
	}
	_ = unix.Connect(fd, &unix.SockaddrInet4{Addr: netip.MustParseAddr(passthroughVIP).As4(), Port: p.port}) // the first write has the result
	f := os.NewFile(uintptr(fd), "")
	plain, err := net.FileConn(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	defer func() { _ = plain.Close() }()
	_ = plain.SetDeadline(time.Now().Add(time.Minute))
	c := tls.Client(plain, &tls.Config{ServerName: "localhost", InsecureSkipVerify: true})
	if _, err := fmt.Fprintf(c, "GET %s HTTP/1.0\r\n\r\n", path); err != nil {
		return err
	}
	n, err := io.Copy(io.Discard, c)
	if err == nil && n < size {
		err = fmt.Errorf("the response has %d bytes instead of %d", n, size)
	}
	return err
}

// run runs a workload for at least d, and returns the number of downloads.
func (h *hosts) run(ctx context.Context, l *passthroughLoad, p *passthrough, d time.Duration) (int64, error) {
	var downloads atomic.Int64
	var g errgroup.Group
	until := time.Now().Add(d)
	for range l.clients {
		g.Go(func() error {
			for time.Now().Before(until) && ctx.Err() == nil {
				if err := h.fetch(p, l.path, l.size); err != nil {
					return err
				}
				downloads.Add(1)
			}
			return ctx.Err()
		})
	}
	err := g.Wait()
	return downloads.Load(), err
}

func (h *hosts) measure(ctx context.Context, l *passthroughLoad, p *passthrough, d time.Duration) (v [2]float64, err error) {
	if p.direct {
		if _, err := h.run(ctx, l, p, l.directWarm); err != nil {
			return v, err
		}
	}
	read := func() (seconds [2]float64) {
		for i, list := range [...][]int{p.onProxy, p.onServer} {
			for _, pid := range list {
				seconds[i] += used(pid)
			}
		}
		return seconds
	}
	before := read()
	n, err := h.run(ctx, l, p, d)
	for i, after := range read() {
		v[i] = (after - before[i]) * l.perSecond / (float64(n) * l.unit)
	}
	return v, err
}
