package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
)

// recoveryRow has the failed requests of all proxies during one event. They get the same arrivals at the same time, and each has servers of
// its own.
type recoveryRow struct {
	Name       string         `json:"name"`
	WebSockets bool           `json:"websockets"`
	Checks     bool           `json:"checks"`
	Seed       uint64         `json:"seed"`
	Capacity   float64        `json:"capacity,omitempty"` // requests; only for an overload
	Runs       []*recoveryRun `json:"proxies"`
}

const maxLag = 200 * time.Millisecond

// recoveryRun is the result of one proxy.
type recoveryRun struct {
	Name   string `json:"name"`
	Sent   int    `json:"sent"`
	Failed int    `json:"failed"`
	InTime int    `json:"served_during_event"`
	// Lag is the longest delay of an arrival. Above maxLag, the machine was too busy for a comparison.
	Lag time.Duration `json:"lag_ns"`

	mu      sync.Mutex // guards the counts
	proxy   *proxy
	servers []*application
}

// measureRecovery prints the table of failed requests, and returns its rows.
func (r *rig) measureRecovery(ctx context.Context, o options, stdout io.Writer) (done []any, err error) {
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	defer func() { err = errors.Join(err, w.Flush()) }()
	for _, e := range events() {
		if !o.only.MatchString(e.name) {
			continue
		}
		rows, err := r.play(ctx, o, &e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		if done == nil {
			fmt.Fprint(w, "\nFailed requests (and the delivered share of the capacity)\nevent\tWebSockets\tchecks\tsent")
			for _, run := range rows[0].Runs {
				fmt.Fprint(w, "\t", run.Name)
			}
			fmt.Fprintln(w)
		}
		for _, row := range rows {
			row.print(w)
			done = append(done, row)
		}
	}
	return done, nil
}

// play runs all variants of an event at the same time. That needs little CPU time, because the servers sleep.
func (r *rig) play(ctx context.Context, o options, e *event) (rows []*recoveryRow, err error) {
	quiet := *r
	quiet.stderr = nil // the proxies log the failures
	for variant := range 4 {
		row := &recoveryRow{Name: e.name, WebSockets: variant >= 2, Checks: variant%2 == 1, Seed: uint64(variant)}
		if e.limit > 0 && e.cancels == 0 {
			row.Capacity = e.capacity()
		}
		defer row.close()
		if err := row.prepare(ctx, &quiet, o, e); err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	var g errgroup.Group
	for _, row := range rows {
		for _, run := range row.Runs {
			g.Go(func() error { return run.load(ctx, e, row) })
			if e.disturb != nil {
				g.Go(func() error {
					time.Sleep(2 * time.Second)
					return e.disturb(run.servers)
				})
			}
		}
	}
	return rows, g.Wait()
}

func (row *recoveryRow) prepare(ctx context.Context, r *rig, o options, e *event) error {
	host := func(server int) string { return fmt.Sprintf("127.2.%d.%d", row.Seed, server+1) }
	proxies, err := competitors(r.dir, fmt.Sprint(e.name, row.Seed, "-"), o, e.configurations(row.Checks, host), nil)
	if err != nil {
		return err
	}
	for _, p := range proxies {
		run := &recoveryRun{Name: p.name, proxy: p}
		row.Runs, p.files = append(row.Runs, run), e.files
		for i := range e.servers {
			a := &application{address: net.JoinHostPort(host(i), strconv.Itoa(p.secure)),
				Server: apptest.New(apptest.Config{Work: e.work, Workers: e.workers})}
			if err := a.start(); err != nil {
				return err
			}
			run.servers = append(run.servers, a)
		}
	}
	return r.startProxies(ctx, proxies)
}

func (row *recoveryRow) close() {
	for _, run := range row.Runs {
		end(run.proxy.process)
		for _, a := range run.servers {
			a.Stop()
		}
	}
}

// load sends clients with random addresses at random times.
func (run *recoveryRun) load(ctx context.Context, e *event, row *recoveryRow) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	rng, began := rand.New(rand.NewPCG(row.Seed, 0)), time.Now()
	for at := time.Duration(0); at < e.length && ctx.Err() == nil; at += time.Duration(rng.ExpFloat64() / e.rate * float64(time.Second)) {
		time.Sleep(at - time.Since(began))
		run.Lag = max(run.Lag, time.Since(began)-at)
		from, path := net.IPv4(127, 1, byte(rng.IntN(4)), byte(1+rng.IntN(250))), fmt.Sprint("/page", rng.IntN(10))
		switch lot := rng.Float64(); {
		case lot < e.bad:
			path = apptest.BadPath
		case lot < e.cancels:
			clients.Go(func() {
				requestOnce(net.IPv4(127, 1, 9, 1), run.proxy.address(), "/health", false, &event{patience: shortPatience})
			})
			continue
		}
		clients.Go(func() {
			served := requestOnce(from, run.proxy.address(), path, row.WebSockets, e)
			if path != apptest.BadPath {
				run.count(served, time.Since(began) < e.length+e.work)
			}
		})
	}
	return context.Cause(ctx)
}

func (run *recoveryRun) count(served, inTime bool) {
	run.mu.Lock()
	defer run.mu.Unlock()
	run.Sent++
	if !served {
		run.Failed++
	} else if inTime {
		run.InTime++
	}
}

// requestOnce sends a request or opens a WebSocket, and reports whether that has succeeded. The method is always POST, because nginx
// would repeat a GET that a server has received, which the other proxies do not.
func requestOnce(from net.IP, to, path string, webSocket bool, e *event) bool {
	deadline := time.Now().Add(e.patience)
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Deadline: deadline}).Dial("tcp", to)
	if err != nil {
		return false
	}
	defer c.Close()
	fields, want := "", http.StatusOK
	if webSocket {
		fields = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
		want = http.StatusSwitchingProtocols
	}
	_ = c.SetDeadline(deadline) // fails only for a closed connection
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: app.test\r\nContent-Length: 0\r\n%s\r\n", path, fields)
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || res.StatusCode != want {
		return false
	}
	if webSocket {
		time.Sleep(e.hold)
	}
	return true
}

// print marks a result of Drover that exceeds the better peer's by more than two standard deviations of their difference.
func (row *recoveryRow) print(w io.Writer) {
	best := math.MaxInt
	for _, run := range row.Runs {
		if !run.proxy.own {
			best = min(best, run.Failed)
		}
	}
	fmt.Fprintf(w, "%s\t%t\t%t\t%d", row.Name, row.WebSockets, row.Checks, row.Runs[0].Sent)
	for _, run := range row.Runs {
		fmt.Fprint(w, "\t", run.Failed)
		if row.Capacity > 0 {
			fmt.Fprintf(w, " (%.0f %%)", 100*float64(run.InTime)/row.Capacity)
		}
		if run.Lag > maxLag {
			fmt.Fprint(w, " busy")
		}
		if run.proxy.own && float64(run.Failed-best) > 2*math.Sqrt(float64(run.Failed+best)) {
			fmt.Fprint(w, " worse")
		}
	}
	fmt.Fprintln(w)
}
