package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"
)

// table is the result of one kind of load for all proxies.
type table struct {
	Name    string              `json:"name"`
	Title   string              `json:"title"`
	Per     string              `json:"per"` // unit of work for the CPU time
	Samples map[string][]sample `json:"samples"`

	args  []string // for wrk, or with TLS for h2load
	count int      // TLS: number of requests per second of measurement; with a fixed duration, the handshakes would have more weight for slow proxies
	http2 bool
	path  string
	bytes bool // compare the throughput instead of the request rate
	tls   bool
}

type sample struct {
	Rate    float64 `json:"rate"`    // per second
	CPU     float64 `json:"cpu"`     // CPU seconds of the proxy per unit of work
	P99     float64 `json:"p99"`     // seconds
	Foreign float64 `json:"foreign"` // CPUs used by other processes
}

func tables() []*table {
	return []*table{
		{Name: "keep-alive", Title: "Small responses, 64 persistent connections", Per: "request", args: []string{"-c64"}, path: "/"},
		{Name: "close", Title: "One connection per request, 64 concurrently", Per: "request", args: []string{"-c64", "-H", "Connection: close"}, path: "/"},
		{Name: "large", Title: "Responses of 64 MiB, 4 connections", Per: "GB", args: []string{"-c4"}, path: "/large", bytes: true},
		{Name: "https", Title: "https: small responses, 64 persistent connections", Per: "request", args: []string{"-c64"}, count: 10_000, path: "/", tls: true},
		{Name: "https-64k", Title: "https: responses of 64 KiB, 16 persistent connections", Per: "request", args: []string{"-c16"}, count: 2000, path: "/64k", tls: true},
		{Name: "https-10m", Title: "https: responses of 10 MiB, 4 persistent connections", Per: "request", args: []string{"-c4"}, count: 30, path: "/10m", tls: true},
		{Name: "http2", Title: "HTTP/2 over TLS: small responses, 16 connections with 16 streams each", Per: "request", args: []string{"-c16", "-m16"}, count: 5000, path: "/", tls: true, http2: true},
	}
}

// foreign is the number of CPUs that other processes may use during a measurement. If they use more, the measurement is repeated, up to
// repeats times. If they use more than hopeless, repeating it would only take longer.
const (
	foreign  = 0.15
	repeats  = 2
	hopeless = 1
)

func (r *rig) fill(ctx context.Context, t *table, o options) error {
	t.Samples = map[string][]sample{}
	for range o.rounds {
		for _, i := range rand.Perm(len(r.proxies)) {
			p := r.proxies[i]
			var best sample
			for try := range repeats {
				s, err := r.load(ctx, t, p, o.seconds)
				if err != nil && try+1 < repeats {
					continue // a machine that is busy with other work may cause timeouts
				}
				if err != nil {
					return fmt.Errorf("%s: %w", p.name, err)
				}
				if best.Rate == 0 || s.Foreign < best.Foreign {
					best = s
				}
				if best.Foreign < foreign || s.Foreign > hopeless {
					break
				}
			}
			t.Samples[p.name] = append(t.Samples[p.name], best)
		}
	}
	return nil
}

var (
	rate      = regexp.MustCompile(`Requests/sec: +([0-9.]+)`)
	latency   = regexp.MustCompile(`99% +([0-9.]+)(us|ms|s)`)
	requests  = regexp.MustCompile(`([0-9]+) requests in `)
	read      = regexp.MustCompile(`requests in ([0-9.]+)s, ([0-9.]+)([KMG]B) read`)
	succeeded = regexp.MustCompile(`([0-9]+) succeeded, 0 failed`)
	failures  = regexp.MustCompile(`(?m)^ +(Socket errors|Non-2xx).*$`)
)

func (r *rig) load(ctx context.Context, t *table, p *proxy, seconds int) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seconds+120)*time.Second)
	defer cancel()
	args := append([]string{"-t1", "--latency", "-d" + strconv.Itoa(seconds)}, t.args...)
	url := fmt.Sprintf("http://127.0.0.1:%d%s", p.port, t.path)
	if t.tls {
		url = fmt.Sprintf("https://127.0.0.1:%d%s", p.secure, t.path)
	}
	tool := "wrk"
	if t.tls {
		tool, args = "h2load", append([]string{"-t1", "--groups=X25519", "-n" + strconv.Itoa(t.count*seconds)}, t.args...)
		if !t.http2 {
			args = append(args, "--h1")
		}
	}
	cmd := exec.CommandContext(ctx, tool, append(args, url)...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	all, back, own := busy(), used(r.back.Pid), used(p.process.Pid)
	begin := time.Now()
	if err := cmd.Run(); err != nil {
		return sample{}, fmt.Errorf("%s: %w: %s", tool, err, out.String())
	}
	took := time.Since(begin).Seconds()
	all, back, own = busy()-all, used(r.back.Pid)-back, used(p.process.Pid)-own
	client := (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	if bad := failures.Find(out.Bytes()); bad != nil {
		return sample{}, fmt.Errorf("%s reported%s", tool, bad)
	}
	n, at := number(requests, out.Bytes()), number(rate, out.Bytes())
	if t.tls {
		n = number(succeeded, out.Bytes())
		at = n / took
	}
	if m := read.FindSubmatch(out.Bytes()); m != nil && t.bytes {
		seconds, _ := strconv.ParseFloat(string(m[1]), 64)
		n, _ = strconv.ParseFloat(string(m[2]), 64)
		n *= map[string]float64{"KB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30}[string(m[3])] / 1e9
		at = n / seconds
	}
	if n == 0 || at == 0 {
		return sample{}, fmt.Errorf("the output of %s has no figures: %s", tool, out.String())
	}
	s := sample{Rate: at, CPU: own / n, Foreign: (all - back - own - client) / took}
	if m := latency.FindSubmatch(out.Bytes()); m != nil {
		v, _ := strconv.ParseFloat(string(m[1]), 64)
		s.P99 = v * map[string]float64{"us": 1e-6, "ms": 1e-3, "s": 1}[string(m[2])]
	}
	return s, nil
}

func number(r *regexp.Regexp, b []byte) float64 {
	m := r.FindSubmatch(b)
	if m == nil {
		return 0
	}
	v, _ := strconv.ParseFloat(string(m[1]), 64)
	return v
}

func (t *table) median(proxy string, of func(sample) float64) float64 {
	var v []float64
	for _, s := range t.Samples[proxy] {
		v = append(v, of(s))
	}
	return middle(v)
}

// middle returns the median; NaN without values.
func middle(v []float64) float64 {
	if len(v) == 0 {
		return math.NaN()
	}
	slices.Sort(v)
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// best returns the lowest CPU time of all proxies except Drover.
func best(proxies []*proxy, cpu func(string) float64) float64 {
	least := math.NaN()
	for _, p := range proxies {
		if v := cpu(p.name); !p.own && !(v >= least) {
			least = v
		}
	}
	return least
}

func (t *table) print(w io.Writer, proxies []*proxy) {
	fmt.Fprintf(w, "\n%s\n", t.Title)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	unit, small := "requests/s", 1e6
	cpu := "CPU us/" + t.Per
	if t.bytes {
		unit, small, cpu = "GB/s", 1, "CPU s/"+t.Per
	}
	fmt.Fprintf(tw, "\t%s\t%s\tbest other/this\tp99 ms\tforeign\t\n", unit, cpu)
	cpuOf := func(name string) float64 { return t.median(name, func(s sample) float64 { return s.CPU }) }
	least := best(proxies, cpuOf)
	for _, p := range proxies {
		if len(t.Samples[p.name]) == 0 {
			continue
		}
		fmt.Fprintf(tw, "%s\t%.5g\t%.3g\t%.2f\t%.2f\t%.2f\t\n", p.name,
			t.median(p.name, func(s sample) float64 { return s.Rate }), cpuOf(p.name)*small, least/cpuOf(p.name),
			t.median(p.name, func(s sample) float64 { return s.P99 })*1e3, t.median(p.name, func(s sample) float64 { return s.Foreign }))
	}
	tw.Flush()
	for _, samples := range t.Samples {
		if slices.ContainsFunc(samples, func(s sample) bool { return s.Foreign >= foreign }) {
			fmt.Fprintf(w, "Other processes used more than %g CPUs during some measurements: only the CPU times are roughly comparable.\n", foreign)
			return
		}
	}
}
