package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"text/tabwriter"
	"time"
)

// figures is a table with one or two numbers per proxy.
type figures struct {
	Name    string                  `json:"name"`
	Title   string                  `json:"title"`
	Columns []string                `json:"columns"`
	Samples map[string][][2]float64 `json:"samples"`

	measure func(context.Context, *proxy, options) ([2]float64, error)
	own     bool // other proxies have nothing comparable
	fresh   bool // restart the proxy before each measurement, because it may keep memory from earlier connections
}

func others() []*figures {
	return []*figures{
		{Name: "header-fields", Title: "Default header fields for servers (X-Forwarded-*), compared with client_fields: []", Columns: []string{"CPU us/request", "% of it"}, measure: headerFields, own: true},
		{Name: "handshakes", Title: "Full TLS 1.3 handshakes (X25519, ECDSA P-256), with one request each", Columns: []string{"CPU us", "handshakes/s"}, measure: handshakes(false, false)},
		{Name: "resumed", Title: "Resumed TLS 1.3 handshakes (X25519), with one request each", Columns: []string{"CPU us", "handshakes/s"}, measure: handshakes(false, true)},
		{Name: "rsa", Title: "Full TLS 1.3 handshakes (X25519, RSA-2048), with one request each", Columns: []string{"CPU us", "handshakes/s"}, measure: handshakes(true, false)},
		{Name: "busy-latency", Title: fmt.Sprintf("%d requests per second over 64 established https connections, during %d full handshakes per second by other clients", secureRate, newClients),
			Columns: []string{"p50 ms", "p99 ms"}, measure: latenciesWithHandshakes},
		{Name: "secure-memory", Title: fmt.Sprintf("Memory and file descriptors of the proxy per connection, with %d idle https connections", idleOnes), Columns: []string{"KiB", "descriptors"}, measure: memoryForIdleTLS, fresh: true},
		{Name: "memory", Title: fmt.Sprintf("Memory of the proxy per connection, with %d idle connections", idleOnes), Columns: []string{"KiB"}, measure: memoryForIdle, fresh: true},
	}
}

const idleOnes = 3000

func (r *rig) figures(ctx context.Context, f *figures, o options) error {
	f.Samples = map[string][][2]float64{}
	for range o.rounds {
		for _, i := range rand.Perm(len(r.proxies)) {
			p := r.proxies[i]
			if f.own && !p.own {
				continue
			}
			if f.fresh {
				if err := r.restart(ctx, p); err != nil {
					return fmt.Errorf("%s: %w", p.name, err)
				}
			}
			v, err := f.measure(ctx, p, o)
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			f.Samples[p.name] = append(f.Samples[p.name], v)
		}
	}
	return nil
}

func (f *figures) print(w io.Writer, proxies []*proxy) {
	fmt.Fprintf(w, "\n%s: %s\n", f.Name, f.Title)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, c := range f.Columns {
		fmt.Fprintf(tw, "\t%s", c)
	}
	fmt.Fprintln(tw, "\t")
	for _, p := range proxies {
		if f.own && !p.own {
			continue
		}
		fmt.Fprint(tw, p.name)
		for i := range f.Columns {
			var v []float64
			for _, s := range f.Samples[p.name] {
				v = append(v, s[i])
			}
			fmt.Fprintf(tw, "\t%.4g", middle(v))
		}
		fmt.Fprintln(tw, "\t")
	}
	tw.Flush()
}

const ask = "GET / HTTP/1.1\r\nHost: bench\r\n\r\n"

func get(c net.Conn, br *bufio.Reader) error {
	if _, err := io.WriteString(c, ask); err != nil {
		return err
	}
	res, err := http.ReadResponse(br, nil)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("got status %d", res.StatusCode)
	}
	_, err = io.Copy(io.Discard, res.Body)
	return err
}

// latencies sends requests at their scheduled times, even if earlier ones are still waiting for a response.
func latencies(ctx context.Context, o options, rate int, dial dialer) ([2]float64, error) {
	const connections = 64
	every := time.Second * connections / time.Duration(rate)
	begin := time.Now().Add(100 * time.Millisecond)
	end := begin.Add(time.Duration(o.seconds) * time.Second)
	var mu sync.Mutex
	var all []float64
	var failed error
	var g sync.WaitGroup
	for i := range connections {
		g.Go(func() {
			took, err := func() (took []float64, err error) {
				c, err := dial(ctx)
				if err != nil {
					return nil, err
				}
				defer c.Close()
				c.SetDeadline(end.Add(10 * time.Second))
				br := bufio.NewReader(c)
				for due := begin.Add(every * time.Duration(i) / connections); due.Before(end); due = due.Add(every) {
					time.Sleep(time.Until(due))
					if err := get(c, br); err != nil {
						return nil, err
					}
					took = append(took, time.Since(due).Seconds()*1e3)
				}
				return took, nil
			}()
			mu.Lock()
			defer mu.Unlock()
			all, failed = append(all, took...), errors.Join(failed, err)
		})
	}
	g.Wait()
	if failed != nil || len(all) == 0 {
		return [2]float64{}, errors.Join(errors.New("some requests got no response"), failed)
	}
	slices.Sort(all)
	return [2]float64{all[len(all)/2], all[len(all)*99/100]}, nil
}

var pss = regexp.MustCompile(`(?m)^Pss: +([0-9]+) kB`)

// memoryOf returns the proportional set size of a process and its children, in KiB.
func memoryOf(pid int) float64 {
	total := 0.0
	for _, p := range append(children(pid), pid) {
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p)); err == nil {
			if m := pss.FindSubmatch(b); m != nil {
				n, _ := strconv.ParseFloat(string(m[1]), 64)
				total += n
			}
		}
	}
	return total
}

// memoryForIdle returns the memory per connection without TLS.
func memoryForIdle(ctx context.Context, p *proxy, _ options) ([2]float64, error) {
	return perIdle(ctx, p, plain(p))
}

// memoryForIdleTLS returns the memory per connection with TLS.
func memoryForIdleTLS(ctx context.Context, p *proxy, _ options) ([2]float64, error) {
	return perIdle(ctx, p, secured(p.secure, nil))
}

// descriptorsOf returns the number of open file descriptors of a process and its children.
func descriptorsOf(pid int) (n float64) {
	for _, p := range append(children(pid), pid) {
		files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p))
		n += float64(len(files))
	}
	return n
}

// perIdle opens persistent connections with one request each. It returns the memory in KiB and the number of file descriptors per
// connection.
func perIdle(ctx context.Context, p *proxy, dial dialer) ([2]float64, error) {
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	more := func(n int) error {
		for range n {
			c, err := dial(ctx)
			if err != nil {
				return err
			}
			open = append(open, c)
			c.SetDeadline(time.Now().Add(10 * time.Second))
			if err := get(c, bufio.NewReaderSize(c, 512)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := more(64); err != nil { // allocates the shared data structures
		return [2]float64{}, err
	}
	before, files := memoryOf(p.process.Pid), descriptorsOf(p.process.Pid)
	if before == 0 {
		return [2]float64{}, errors.New("cannot read the memory usage of the proxy")
	}
	if err := more(idleOnes); err != nil {
		return [2]float64{}, err
	}
	return [2]float64{(memoryOf(p.process.Pid) - before) / idleOnes, (descriptorsOf(p.process.Pid) - files) / idleOnes}, nil
}
