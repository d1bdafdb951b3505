package top

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

func TestTopRows(t *testing.T) {
	line := func(rows []tableRow) string {
		var out []string
		for _, r := range rows {
			out = append(out, fmt.Sprintf("%s:%g/%g/%g", r.name, r.rates.conns, r.rates.packets, r.rates.bytes))
		}
		return strings.Join(out, " ")
	}
	a, b := aSample(0), aSample(4)
	for _, tc := range []struct {
		order   sortKey
		servers bool
		want    string
	}{
		{byName, true, "dns:5/50/5000 ns1:5/50/5000 web:40/400/40000 web1:10/100/10000 web2:30/300/30000 web3:0/0/0"},
		{byConns, true, "web:40/400/40000 web2:30/300/30000 web1:10/100/10000 web3:0/0/0 dns:5/50/5000 ns1:5/50/5000"},
		{byPackets, false, "web:40/400/40000 dns:5/50/5000"},
		{byBytes, false, "web:40/400/40000 dns:5/50/5000"},
		{byActive, true, "web:40/400/40000 web1:10/100/10000 web2:30/300/30000 web3:0/0/0 dns:5/50/5000 ns1:5/50/5000"},
	} {
		if got := line(compareSamples(a, b, tc.order, tc.servers)); got != tc.want {
			t.Errorf("%c, servers %t: got  %s\nwant %s", tc.order, tc.servers, got, tc.want)
		}
	}
	const still = "dns:0/0/0 web:0/0/0"
	if got := line(compareSamples(nil, b, byName, false)); got != still {
		t.Errorf("the first look: %s", got)
	}
	if got := line(compareSamples(b, a, byName, false)); got != still {
		t.Errorf("counters that were set back: %s", got)
	}
	if got := line(compareSamples(b, b, byName, false)); got != still {
		t.Errorf("no time between: %s", got)
	}
	if got := line(compareSamples(&sample{services: &api.Services{When: now}}, b, byName, false)); got != still {
		t.Errorf("services that are new: %s", got)
	}
}

// The kernel updates its counters every two seconds, and samples are taken in between.
func TestTopRatesBetweenCounterUpdates(t *testing.T) {
	for _, interval := range []time.Duration{100 * time.Millisecond, 500 * time.Millisecond, time.Second, 3 * time.Second, 5 * time.Second, 30 * time.Second} {
		s := &Screen{order: byName}
		for at := 300 * time.Millisecond; at < 3*time.Minute; at += interval {
			x := aSample(uint64(at / counterUpdate * 2))
			x.services.When = now.Add(at)
			s.take(x)
			before := s.before()
			if at > interval+2*counterUpdate && before == nil {
				t.Fatalf("every %s: no rates after %s", interval, at)
			}
			if before == nil {
				continue
			}
			if got := compareSamples(before, x, byName, false)[1].rates.conns; at > maxHistory && (got < 38 || got > 42) {
				t.Errorf("every %s: %.1f connections per second after %s, want 40", interval, got, at)
			}
		}
	}
}

// The output fills a terminal of any size without exceeding it, whatever keys are pressed.
func TestTopFits(t *testing.T) {
	for _, painted := range []bool{false, true} {
		s := &Screen{servers: true, order: byName, Paint: output.Paint{On: painted}}
		for _, x := range []*sample{nil, aSample(0), aSample(2)} {
			if x != nil {
				s.take(x)
			}
			for w := 1; w < 140; w += 3 {
				for h := 1; h < 20; h++ {
					s.width, s.height = w, h
					s.key([]string{"j", "k", "c", "n", "s", " ", "\x1b[F"}[(w+h)%7])
					lines := s.lines()
					if len(lines) != h {
						t.Fatalf("%dx%d: %d lines", w, h, len(lines))
					}
					for _, l := range lines {
						if output.Width(l) > w {
							t.Fatalf("%dx%d: %q has %d columns", w, h, l, output.Width(l))
						}
					}
				}
			}
		}
	}
}

func TestTopScreens(t *testing.T) {
	local := time.Local
	time.Local = time.UTC
	t.Cleanup(func() { time.Local = local })
	s := &Screen{order: byConns, servers: true}
	s.take(aSample(0))
	s.take(aSample(4))
	for _, size := range [][2]int{{120, 14}, {80, 14}, {40, 9}} {
		s.width, s.height = size[0], size[1]
		var out []string
		for _, l := range s.lines() {
			out = append(out, strings.TrimRight(l, " "))
		}
		golden.Check(t, fmt.Sprintf("top-%d.golden", size[0]), strings.Join(out, "\n")+"\n")
	}
	s.trouble = "no director answers"
	if l := s.lines(); !slices.Contains(l, "no director answers") {
		t.Errorf("no word of the trouble:\n%s", strings.Join(l, "\n"))
	}
	for _, k := range []string{"q", "\x03", "\x1b"} {
		if !s.key(k) {
			t.Errorf("%q does not end it", k)
		}
	}
}

func TestSplitKeys(t *testing.T) {
	for in, want := range map[string][]string{
		"": nil, "q": {"q"}, "cq": {"c", "q"}, "\x1b": {"\x1b"}, "\x1b[A": {"\x1b[A"}, "\x1b[Bq\x1b[6~": {"\x1b[B", "q", "\x1b[6~"}, "\x1bOA": {"\x1b[A"}, "\x1b[": {"\x1b["}, "\x1b[6": {"\x1b[6"},
	} {
		if got := splitKeys(in); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}

// aSample is a site after that many seconds of traffic: web has 10 connections per second at its first server and 30 at the second, and dns has 5.
var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func aSample(seconds uint64) *sample {
	traffic := func(perSecond uint64) api.Traffic {
		n := 1000 + seconds*perSecond
		return api.Traffic{Connections: n, InPackets: 10 * n, InBytes: 1000 * n}
	}
	s := &sample{services: &api.Services{Node: "d2", When: now.Add(time.Duration(seconds) * time.Second), Version: "7.3", Counted: []string{"d1", "d2"}, Services: []api.Service{
		{Name: "dns", Service: "UDP 192.0.2.10:53", State: admin.In, Active: "d1", Traffic: traffic(5),
			Counts: api.Counts{Active: 0, Inactive: 12345}, Servers: []api.Server{
				{Name: "ns1", Server: "10.0.0.21:53", State: admin.In, Traffic: traffic(5)}}},
		{Name: "web", Service: "TCP 192.0.2.10:80", State: admin.In, Active: "d1", Traffic: traffic(40),
			Counts: api.Counts{Active: 70, Inactive: 3}, Servers: []api.Server{
				{Name: "web1", Server: "10.0.0.11:80", State: admin.In, Traffic: traffic(10), Counts: api.Counts{Active: 50}},
				{Name: "web2", Server: "10.0.0.12:80", State: admin.In, Traffic: traffic(30), Counts: api.Counts{Active: 20, Inactive: 3}},
				{Name: "web3", Server: "10.0.0.13:80", State: api.Out, Reasons: []api.Reason{{Text: "web3 has left the cluster"}}}}},
	}}}
	s.cluster = &api.Cluster{Node: "d2", Groups: []api.Group{{Name: "default", Active: "d1", Role: "standby"}}}
	return s
}

// shown returns the screen below its heading, without the padding of columns.
func shown(s *Screen) string {
	lines := s.lines()
	var out []string
	for _, l := range lines[len(s.head()) : len(lines)-1] {
		if l = regexp.MustCompile(`  +`).ReplaceAllString(strings.TrimRight(l, " "), "|"); l != "" {
			out = append(out, l)
		}
	}
	return strings.Join(out, "\n")
}

func TestTopOfDistributors(t *testing.T) {
	s := &Screen{order: byAsked, servers: true, width: 110, height: 30}
	x := aSample(4)
	x.services.Services = x.services.Services[:1]
	x.cluster.Members = []api.Member{
		{Name: "l1", State: "alive", Distributor: &gossip.Distributing{Requests: map[string]float64{"app": 120, "static": 1400}}},
		{Name: "l2", State: "failed", Distributor: &gossip.Distributing{Error: "no certificate"}},
		{Name: "web1", State: "alive"},
	}
	s.take(x)
	const want = `NAME|ADDRESS|STATE|*REQ/S|CONN/S|PKT/S|BYTE/S|ACTIVE|INACTIVE|REMARK
l1|distributor|alive|1520
|static|pool|1400
|app|pool|120
dns|UDP 192.0.2.10:53|in|-|-|-|0|12K|d1
|ns1|10.0.0.21:53|in|-|-|-|0|0
l2|distributor|failed|0|no certificate`
	if got := shown(s); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
