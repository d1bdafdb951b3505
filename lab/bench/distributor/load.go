package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"text/tabwriter"
)

// table is the result of one workload at one rate, for all proxies.
type table struct {
	Name    string              `json:"name"`
	Title   string              `json:"title"`
	Rate    float64             `json:"rate,omitempty"` // requests per second that are sent; 0: as many as the proxy takes
	Samples map[string][]sample `json:"samples"`

	workload *workload
	halfOf   *table // if non-nil, Rate is half of what the fastest other proxy has reached there
}

type sample struct {
	Rate    float64  `json:"rate"`              // responses per second
	CPU     float64  `json:"cpu"`               // CPU seconds of the proxy per response
	Machine float64  `json:"machine,omitempty"` // the same for all processes and the kernel; 0 if the generator polls
	Busy    float64  `json:"busy"`              // CPUs used by the proxy
	P50     float64  `json:"p50"`               // seconds
	P99     *float64 `json:"p99,omitempty"`     // seconds; nil with fewer than 100 responses
	Bytes   float64  `json:"bytes"`             // of a body, as the client receives it
	Foreign float64  `json:"foreign"`           // CPUs used by other processes
}

// lightLoad is the rate of a small site, at which waking up dominates the cost of a request.
const lightLoad = 100

func tables() (all []*table) {
	saturated := func(name, title string, w *workload) *table {
		t := &table{Name: name, Title: title, workload: w}
		all = append(all, t)
		return t
	}
	both := func(name, title string, w *workload) {
		full := saturated(name, title, w)
		all = append(all, &table{Name: name + "-half", Title: title, workload: w, halfOf: full})
	}
	api, n := []string{"/api/items"}, len(small)
	both("http", "HTTP/1.1: small responses, 128 connections", &workload{connections: 128, paths: api, size: n})
	secure := &workload{connections: 128, tls: true, paths: api, size: n}
	const secureTitle = "HTTP/1.1 over TLS: small responses, 128 connections"
	both("https", secureTitle, secure)
	all = append(all, &table{Name: "https-light", Title: secureTitle, workload: secure, Rate: lightLoad})
	both("http2", "HTTP/2 over TLS: small responses, 16 connections with 8 streams",
		&workload{connections: 16, streams: 8, tls: true, paths: api, size: n})
	both("site", "A site: HTTP/2, 200 routes, header rules, access log, TLS to the servers, 30 KB", browsers("identity"))
	both("site-gzip", "The site with gzip", browsers("gzip, deflate"))
	both("site-zstd", "The site for clients that also accept zstd", browsers("gzip, deflate, br, zstd"))
	both("grpc", "gRPC over TLS: unary calls of 100 bytes, 16 connections with 8 streams", grpcClients(false))
	both("grpc-stream", "gRPC over TLS: messages of 100 bytes on 128 lasting streams", grpcClients(true))
	saturated("close", "HTTP/1.1: one connection per request, 64 at once", &workload{connections: 64, reconnects: true, paths: api, size: n})
	saturated("large", "HTTP/1.1: responses of 64 MiB, 4 connections",
		&workload{connections: 4, files: true, paths: []string{"/large"}, size: large})
	saturated("large-slow", "The same next to 250 downloads that do not read",
		&workload{connections: 4, files: true, stalled: 250, paths: []string{"/large"}, size: large})
	saturated("https-10m", "HTTP/1.1 over TLS: responses of 10 MiB, 4 connections",
		&workload{connections: 4, tls: true, files: true, paths: []string{"/10m"}, size: 10 << 20})
	return all
}

func grpcClients(streaming bool) *workload {
	return &workload{
		connections: 16, streams: 8, tls: true, grpc: true, streaming: streaming, paths: []string{"/shop.Cart/Get"}, size: len(grpcMessage),
		fields: [][2]string{{"content-type", "application/grpc"}, {"te", "trailers"}, {"user-agent", "grpc-go/1.70"}},
	}
}

// foreign is the number of CPUs that other processes may use during a measurement. If they use more, the measurement is repeated once. If
// they use more than hopeless, repeating it would only take longer.
const (
	foreign  = 0.15
	hopeless = 0.5
)

// rateRounds limits the rounds of a table that only determines the rate of another.
const rateRounds = 3

// fill measures a table, and first the one that determines its rate.
func (r *rig) fill(ctx context.Context, t *table, o options) error {
	proxies := r.proxies
	if t.workload.site {
		proxies = r.sites
	}
	if full := t.halfOf; full != nil {
		if full.Samples == nil {
			brief := o
			brief.rounds = min(o.rounds, rateRounds)
			if err := r.fill(ctx, full, brief); err != nil {
				return err
			}
		}
		t.Rate = math.Round(slices.Max(full.ofOthers(proxies, func(s sample) float64 { return s.Rate })) / 2)
	}
	t.Samples = map[string][]sample{}
	for range o.rounds {
		for _, p := range roundOrder(proxies) {
			s, err := r.load(ctx, t, p, o)
			if err == nil && s.Foreign >= foreign && s.Foreign < hopeless {
				var second sample
				if second, err = r.load(ctx, t, p, o); second.Foreign < s.Foreign {
					s = second
				}
			}
			if err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			t.Samples[p.name] = append(t.Samples[p.name], s)
		}
	}
	return nil
}

func (r *rig) load(ctx context.Context, t *table, p *proxy, o options) (sample, error) {
	if err := os.Truncate(p.log, 0); err != nil {
		return sample{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if n := t.workload.stalled; n > 0 {
		if err := stallDownloads(ctx, p, n); err != nil {
			return sample{}, err
		}
	}
	port := p.port
	if t.workload.tls {
		port = p.secure
	}
	return r.generator.measure(ctx, t.workload, port, p.process.Pid, t.Rate, o.length)
}

func (t *table) median(proxy string, of func(sample) float64) float64 {
	var v []float64
	for _, s := range t.Samples[proxy] {
		v = append(v, of(s))
	}
	return middle(v)
}

// middle returns the median. It is NaN if there are no values, or if one of them is.
func middle(v []float64) float64 {
	if len(v) == 0 || slices.ContainsFunc(v, math.IsNaN) {
		return math.NaN()
	}
	slices.Sort(v)
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// ofOthers returns the medians of all proxies except Drover.
func (t *table) ofOthers(proxies []*proxy, of func(sample) float64) (v []float64) {
	for _, p := range proxies {
		if !p.own {
			v = append(v, t.median(p.name, of))
		}
	}
	return v
}

// figure formats a number, or a dash for one that was not measured.
func figure(format string, v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	return fmt.Sprintf(format, v)
}

func (t *table) print(w io.Writer, proxies []*proxy) {
	load := "as fast as possible"
	if t.Rate > 0 {
		load = fmt.Sprintf("%.0f per second", t.Rate)
	}
	fmt.Fprintf(w, "\n%s: %s; %s\n", t.Name, t.Title, load)
	cpu := func(s sample) float64 { return s.CPU }
	least := slices.Min(t.ofOthers(proxies, cpu))
	columns := []struct {
		title, format string
		of            func(sample) float64
	}{
		{"per second", "%.0f", func(s sample) float64 { return s.Rate }},
		{"CPU us", "%.1f", func(s sample) float64 { return s.CPU * 1e6 }},
		{"best other/this", "%.2f", func(s sample) float64 { return least / s.CPU }},
		{"machine us", "%.0f", func(s sample) float64 { return cmp.Or(s.Machine*1e6, math.NaN()) }},
		{"busy", "%.2f", func(s sample) float64 { return s.Busy }},
		{"p50 ms", "%.2f", func(s sample) float64 { return s.P50 * 1e3 }},
		{"p99 ms", "%.2f", func(s sample) float64 {
			if s.P99 == nil {
				return math.NaN()
			}
			return *s.P99 * 1e3
		}},
		{"bytes", "%.0f", func(s sample) float64 { return s.Bytes }},
		{"foreign", "%.2f", func(s sample) float64 { return s.Foreign }},
	}
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, c := range columns {
		fmt.Fprintf(tw, "\t%s", c.title)
	}
	disturbed := false
	for _, p := range proxies {
		fmt.Fprintf(tw, "\t\n%s", p.name)
		for _, c := range columns {
			fmt.Fprintf(tw, "\t%s", figure(c.format, t.median(p.name, c.of)))
		}
		disturbed = disturbed || slices.ContainsFunc(t.Samples[p.name], func(s sample) bool { return s.Foreign >= foreign })
	}
	fmt.Fprintln(tw, "\t")
	_ = tw.Flush()
	t.printComparisons(w, proxies)
	if disturbed {
		fmt.Fprintf(w, "Other processes used more than %g CPUs during some measurements: only the CPU times are roughly comparable.\n", foreign)
	}
}
