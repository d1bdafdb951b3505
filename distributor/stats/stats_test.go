package stats

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestBucketsHaveNoGaps(t *testing.T) {
	for us := uint64(0); us < 1<<20; us++ {
		b := bucket(us)
		if us >= upper(b) || b > 0 && us < upper(b-1) {
			t.Fatalf("%d µs are in bucket %d, which ends at %d", us, b, upper(b))
		}
	}
	if b := bucket(1 << 60); b != buckets-1 {
		t.Errorf("a long time is in bucket %d instead of the last one", b)
	}
}

func TestQuantiles(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var r Requests
	var all []time.Duration
	for range 10_000 {
		d := time.Duration(rng.ExpFloat64() * float64(3*time.Millisecond))
		all = append(all, d)
		r.Answered(200, d)
	}
	slices.Sort(all)
	var got Times
	got.add(r.durations.Load())
	for _, q := range []float64{0.5, 0.9, 0.99} {
		want := all[int(q*float64(len(all)))]
		if g := got.Quantile(q); g < want*98/100 || g > want*126/100 {
			t.Errorf("quantile %v: got %s, want %s", q, g, want)
		}
	}
	if rest := got.Since(&got); rest.Count != 0 || rest.Quantile(0.5) != 0 {
		t.Errorf("got %+v although nothing was counted since the last reading", rest)
	}
}

func TestLoopsAddUp(t *testing.T) {
	f := &distconf.File{Listeners: []distconf.Listener{{Name: "8080"}}, Routes: []distconf.Route{{Name: "a"}, {Name: "b"}}, Pools: []distconf.Pool{{Name: "app"}}}
	loops := []*Loop{new(Loop), new(Loop)}
	s := Of(loops...)
	for i, d := range []time.Duration{time.Millisecond, time.Second} {
		l := loops[i]
		site := l.Use(f)
		site.Listeners[0].Accepted.Add(2)
		site.Routes[0].Answered(204, d)
		site.Routes[i].Answered(0, d)
		site.Pools[0].Answered(204, d)
		l.Refused[OfRoute(route.AmbiguousPath)].Add(1)
		l.Spliced.Add(1 << 20)
	}
	// A reload drops b and keeps the counters of a.
	loops[0].Use(&distconf.File{Routes: []distconf.Route{{Name: "c"}, {Name: "a"}}}).Routes[1].Answered(503, time.Minute)
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(s)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		for _, m := range f.GetMetric() {
			line := strings.TrimPrefix(f.GetName(), "drover_distributor_")
			for _, l := range m.GetLabel() {
				line += " " + l.GetValue()
			}
			if h := m.GetHistogram(); h != nil {
				line += fmt.Sprint(" ", h.GetSampleCount(), " ", h.GetSampleSum())
			}
			if v := m.GetCounter().GetValue() + m.GetGauge().GetValue(); v != 0 {
				line += fmt.Sprint(" ", v)
			} else if m.GetHistogram() == nil {
				continue
			}
			got = append(got, line)
		}
	}
	want := []string{"bytes_total spliced 2.097152e+06", "connections_total 8080 2", "pool_duration_seconds app 1 1", "refused_total ambiguous_path 2",
		"request_duration_seconds a 4 61.002", "request_duration_seconds b 1 1", "requests_total 2xx a 2", "requests_total 5xx a 1", "requests_total none a 1", "requests_total none b 1"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if n := s.Read().Refused["ambiguous_path"]; n != 2 {
		t.Errorf("%d requests rejected because of an ambiguous path, want 2", n)
	}
}

func TestCountingDoesNotAllocate(t *testing.T) {
	s := new(Loop).Use(&distconf.File{Routes: []distconf.Route{{Name: "a"}}})
	s.Routes[0].Answered(200, time.Millisecond)
	if n := testing.AllocsPerRun(100, func() { s.Routes[0].Answered(200, time.Millisecond) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
