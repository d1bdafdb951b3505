package lab

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/lab/probe"
)

// A gap is only reported as not measured if the speed of the machine explains the entire excess.
func TestExcuse(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name    string
		took    []time.Duration // duration of each piece of work
		gap     time.Duration   // without a connection, from 1 s on
		failed  int
		excused bool
	}{
		{"a fast machine", times(60, enough), 500 * ms, 0, false},
		{"a slow one", times(60, 4*enough), 1200 * ms, 0, true},
		{"a slow one, and too long for it", times(60, 4*enough), 1800 * ms, 0, false},
		{"a slow one, and a failed connection", times(60, 4*enough), 1200 * ms, 1, false},
		{"a stall in the gap", append(append(times(21, enough), 600*ms), times(40, enough)...), 900 * ms, 0, true},
		{"a stall elsewhere", append(append(times(5, enough), 600*ms), times(50, enough)...), 900 * ms, 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := &process{series: probe.NewSeries()}
			r := &run{procs: map[string]*process{"c/web": p}, pace: paced(tc.took...), marks: map[string]time.Duration{}}
			add := func(at time.Duration, kind probe.Kind) {
				p.series.Add(probe.Event{Kind: kind, Start: at - ms, At: at})
			}
			for at := 10 * ms; at <= time.Second; at += 10 * ms {
				add(at, probe.OK)
			}
			end := time.Second + tc.gap
			for range tc.failed {
				add(end, probe.Fail)
			}
			for at := end; at < 4*time.Second; at += 10 * ms {
				add(at, probe.OK)
			}
			c := checkConnections{probe: "c/web", gap: bounds[time.Duration]{max: 400 * ms}}
			c.failed.max, c.ok.max = 0, 1000
			held, w := c.byPace(r, 4*time.Second)
			if got := held && r.pace.share(w) < fair; got != tc.excused {
				t.Errorf("excused %t, want %t: %s of %s", got, tc.excused, r.pace.passed(w.From, w.To), tc.gap)
			}
		})
	}
}

func TestReportOfUnmeasuredValues(t *testing.T) {
	var b strings.Builder
	a := &account{w: &b}
	rep := &Report{Passed: true, Machine: 0.34, Expectations: []Expectation{{Text: "a", Measured: "1", Held: true}, {Text: "b", Measured: "2", Unmeasured: true}}}
	for _, e := range rep.Expectations {
		a.expectation(e)
	}
	a.summary(rep)
	for _, want := range []string{"  ok    a: 1\n", "  slow  b: 2\n", "\npassed: 1 of 2 expectations held, 1 not measured, because the machine had 34 % of the required speed, "} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}

// The summary of a lab that has ended at a step explains why it failed although all expectations held.
func TestReportOfFailedStep(t *testing.T) {
	var b strings.Builder
	(&account{w: &b}).summary(&Report{Steps: []StepReport{{Text: "run", Error: "exit status 1"}}, Expectations: []Expectation{{Held: true}}})
	if want := "FAILED: 1 of 1 expectations held, but a step failed, "; !strings.Contains(b.String(), want) {
		t.Errorf("no %q in\n%s", want, b.String())
	}
}

func TestClientShare(t *testing.T) {
	for _, tc := range []struct {
		name, folder string
		want         float64
	}{
		{name: "four clients", folder: "two-groups", want: allClients / 4},
		{name: "queued requests", folder: "adaptive-weights"},
		{name: "measured faults", folder: "testdata/faults/drover"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, err := Load("../examples/" + tc.folder)
			if err != nil {
				t.Fatal(err)
			}
			if got := c.clientShare(); got != tc.want {
				t.Errorf("share %v, want %v", got, tc.want)
			}
		})
	}
}
