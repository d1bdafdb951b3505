//go:build soak && kernel

package verdicttest

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

var edits = flag.Int("edits", 200, "the number of random edits in TestVerifiedEdits; 0: each fixed edit once")

// flow is a request that clients send at random times.
type flow struct {
	to, host, path string
	udp            bool
	every          time.Duration // on average
	idle           int           // connections that it also keeps open
}

var flows = []flow{
	{to: "10.0.0.100:80", host: "site", path: "/", every: time.Second / 3, idle: 3},
	{to: "10.0.0.100:80", host: "site", path: "/", every: time.Second / 3, udp: true},
	{to: "10.0.0.100:81", host: "site", path: "/", every: time.Second / 3, idle: 2},
	{to: "10.0.0.100:443", host: "site", path: "/", every: time.Second},
	{to: "10.0.0.101:80", host: "site", path: "/", every: time.Second / 2, idle: 1},
	{to: "10.0.0.100:8000", host: "site", path: "/", every: time.Second / 5, idle: 2},
	{to: "10.0.0.100:8000", host: "alias", path: "/", every: time.Second},
	{to: "10.0.0.100:8000", host: "site", path: "/api/users", every: time.Second},
}

// scanner always gets 404. It comes and goes, each time with a new address.
var scanner = flow{to: "10.0.0.100:8000", host: "site", path: "/admin", every: time.Second / 5}

func (s *site) connect(f *flow, client int) *os.File {
	return s.dial(s.clientAddress(client), netip.MustParseAddrPort(f.to), f.udp)
}

func (f *flow) served(c *os.File) bool {
	return exchange(c, "GET "+f.path+" HTTP/1.1\r\nHost: "+f.host+"\r\n\r\n")
}

// serveApplication responds to three paths. On port 500, only the health check succeeds.
func (s *site) serveApplication(host string, port int) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; port == 500 && path != "/health" || r.URL.RawQuery == "error" {
			w.WriteHeader(http.StatusInternalServerError)
		} else if !slices.Contains([]string{"/", "/users", "/health"}, path) {
			w.WriteHeader(http.StatusNotFound)
		}
	})}
	s.t.Cleanup(func() { _ = server.Close() })
	s.must(s.world.Machine(host).Do(func() error {
		l, err := net.Listen("tcp", fmt.Sprint(":", port))
		if err == nil {
			go func() { _ = server.Serve(l) }()
		}
		return err
	}))
}

func startEditedSite(t *testing.T) *site {
	s := newSite(t, kind{service: pooled, udp: true, clients: 1})
	s.quiet.Store(true)
	for _, h := range slices.Concat(directors, servers) {
		ports := []int{80}
		if slices.Contains(servers, h) {
			ports = append(ports, 81, 82, 83, 88, 90, 443, 500)
			s.must(s.world.Machine(h).Do(func() error { return s.serveUDP(netip.AddrPortFrom(s.address(h), 80)) }))
		}
		for _, port := range ports {
			s.serveApplication(h, port)
		}
	}
	s.applyFirst(edited)
	for _, h := range servers[:2] {
		s.start(h, "distributor", fmt.Sprintf("distributor: {threads: 1, acme_storage: %[3]s/%[1]s-data/acme.json}\n"+
			"cluster: {name: edge-%[1]s, address: '%s:7948', key_file: %s/key, join: [10.0.0.5]}", h, s.address(h), s.dir))
	}
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for i, f := range append(slices.Clone(flows), scanner) {
		all.Go(func() {
			r := rand.New(rand.NewPCG(*seed, uint64(i+1)))
			for began := time.Now(); t.Context().Err() == nil; time.Sleep(time.Duration(r.ExpFloat64() * float64(f.every))) {
				client, fate := r.IntN(20), r.Float64()
				if period := int(time.Since(began) / (17 * time.Second)); f == scanner && period%2 == 0 {
					continue
				} else if f == scanner {
					client = 256 + period/2%256
				}
				all.Go(func() { s.visit(f, client, fate) })
			}
		})
	}
	return s
}

// visit sends a request. Depending on fate, from 0 to 1, its client gives up or the application fails, which no edit is blamed for.
func (s *site) visit(f flow, client int, fate float64) {
	start, c := time.Now(), s.connect(&f, client)
	defer c.Close()
	switch {
	case f == scanner:
		f.served(c)
	case fate < 0.03:
		_ = c.SetDeadline(start.Add(clientTimeout))
		_, _ = c.WriteString("GET " + f.path)
	case fate < 0.09:
		f.path += "?error"
		f.served(c)
	default:
		s.add(result{start, f.served(c)})
	}
}

// reset restores the specification, and waits until clients are served. It returns a function that counts broken idle connections.
func (s *site) reset() (broken func() int) {
	s.drover("apply --force --allow-outage --allow-rejection -f " + s.write("site.yaml", edited))
	for began := time.Now(); ; time.Sleep(time.Second / 2) {
		failed, all := s.failures(time.Second)
		states, text := s.verdicts()
		if all > 0 && failed == 0 && among(states, admin.Healthy, admin.Degraded) {
			break
		}
		if time.Since(began) > 2*patience {
			s.t.Fatalf("after the restore, %d of %d requests fail, and%s", failed, all, text)
		}
	}
	idle := make(map[*os.File]*flow)
	for i := range flows {
		for range flows[i].idle {
			c := s.connect(&flows[i], i)
			s.t.Cleanup(func() { _ = c.Close() })
			if flows[i].served(c) {
				idle[c] = &flows[i]
			}
		}
	}
	return func() (n int) {
		for c, f := range idle {
			if n == 0 && !f.served(c) {
				n++
			}
			_ = c.Close()
		}
		return n
	}
}

// keepBusy sends requests on one connection until the returned function is called.
func (s *site) keepBusy(f *flow) (stop func()) {
	c := s.connect(f, 0)
	var stopped atomic.Bool
	go func() {
		defer c.Close()
		for ok := true; ok && !stopped.Load(); time.Sleep(5 * time.Millisecond) {
			start := time.Now()
			ok = f.served(c)
			s.add(result{start, ok})
		}
	}()
	return func() { stopped.Store(true) }
}

// failedSince waits for the requests in progress, and counts those that have failed.
func (s *site) failedSince(t time.Time) int {
	period := time.Since(t)
	time.Sleep(clientTimeout + clientInterval)
	failed, _ := s.failures(period)
	return failed
}

// undoneWithoutClients are the problems that undo a change even if no client fails.
var undoneWithoutClients = []string{"check_unproven", "old_path", "pool_down", "service_down", "configuration_rejected"}

// tryEdit applies an edit with --verify. It returns what has happened, and whether that is right for what clients get.
func (s *site) tryEdit(director, text string) (what, why string, right bool) {
	broken := s.reset()
	apply := fmt.Sprintf("$drover apply --director %s -f %s", s.socket(director), s.write("edit.yaml", text))
	began := time.Now()
	printed, err := s.try(director, apply+" --verify 8s -o json")
	var out admin.Changed
	_ = json.NewDecoder(strings.NewReader(printed[max(strings.Index(printed, "{\n"), 0):])).Decode(&out) // a refusal is not JSON
	switch v := out.Verification; {
	case err == nil:
		failed, lost := s.failedSince(time.Now().Add(-3*time.Second)), broken()
		return "kept", fmt.Sprintf("%d requests fail, %d connections broke: %s", failed, lost, cmp.Or(v, new(admin.Verification)).Text),
			failed+lost == 0
	case v != nil:
		failed, lost := s.failedSince(began), broken()
		byRule := slices.ContainsFunc(v.Evidence, func(p problem.Problem) bool { return slices.Contains(undoneWithoutClients, p.Code) })
		if failed+lost == 0 && byRule {
			return "undone without failed clients", v.Text, v.Outcome == admin.Restored
		}
		return "undone", fmt.Sprintf("%d requests failed, %d connections broke: %s", failed, lost, v.Text),
			v.Outcome == admin.Restored && failed+lost > 0
	}
	for range 3 { // if agents restore the connections, it is a race whether a packet arrives first
		stop := s.keepBusy(&flows[0])
		if _, err := s.try(director, apply); err != nil {
			stop()
			return "also refused without --verify", printed, broken() == 0
		}
		time.Sleep(2 * time.Second) // each client sends a request
		stop()
		if s.failedSince(began)+broken() > 0 {
			return "refused", printed, true
		}
		broken, began = s.reset(), time.Now()
	}
	broken()
	return "refused", printed, false
}

// Clients decide whether an edit is harmful. A refused one is therefore also applied without --verify.
func TestVerifiedEdits(t *testing.T) {
	t.Logf("seed %d", *seed)
	s, r, counts := startEditedSite(t), rand.New(rand.NewPCG(*seed, 0)), make(map[string]int)
	wrong, all := 0, 0
	for i := 0; i < *edits || *edits == 0 && i < len(rewrites); i++ {
		text, description := randomEdit(r)
		if *edits == 0 {
			text, description = rewrite(i)
		}
		if !strings.Contains(description, *only) {
			continue
		}
		what, why, right := s.tryEdit(directors[i%2], text)
		if !right {
			what = "WRONGLY " + what
			wrong++
		}
		all++
		counts[what]++
		t.Logf("%d: %s: %s: %s", i, description, what, strings.TrimSpace(why))
	}
	t.Log(counts)
	if 50*wrong > 2*all {
		t.Errorf("%d of %d decisions are wrong; chance only explains two in 50", wrong, all)
	}
}
