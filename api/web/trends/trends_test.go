package trends

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"time"
)

var columns = []Column{{"connections", "/s", Counter}, {"active", "", Gauge}, {"out", "", Peak}}

// The kernel adds to its counters every two seconds only: a steady load must still give a steady rate.
func TestSteadyLoadGivesSteadyRate(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	for i := range 300 {
		late := time.Duration(i%7) * 300 * time.Millisecond // of a busy director
		at := start.Add(time.Duration(i)*Step + late)
		count := math.Floor(at.Sub(start).Seconds()/2) * 2 * 100 // 100 per second
		r.Add(at, map[string]Row{"": {Values: []float64{0, 5, 0}}, "web": {Values: []float64{count, 5, 0}}})
	}
	for _, name := range []string{"", "web"} {
		v, ok := r.View(name, false, start.Add(300*Step))
		if !ok || len(v.Values[0]) != 300 {
			t.Fatalf("%q: %v, %d values", name, ok, len(v.Values[0]))
		}
		for i, x := range v.Values[0][rateSteps+1:] {
			if x < 88 || x > 112 {
				t.Errorf("%q: value %d is %v, not about 100", name, i, x)
			}
		}
	}
}

func TestCounterResets(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	for i, x := range []struct {
		count float64
		basis string
	}{{1000, "d1"}, {2000, "d1"}, {0, "d1"}, {1000, "d1"}, {900000, "d1,d2"}, {901000, "d1,d2"}} {
		r.Add(start.Add(time.Duration(i)*Step), map[string]Row{"": {Values: []float64{x.count, 0, 0}, Basis: x.basis}})
	}
	v, _ := r.View("", false, start.Add(6*Step))
	if got, want := fmt.Sprint(v.Values[0]), "[NaN 100 NaN 100 NaN 100]"; got != want {
		t.Errorf("rates %s, want %s", got, want)
	}
}

func TestPeaksAndMeansOfADay(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	steps := 3 * coarseBins * perCoarse / 2 // a day and a half
	for i := range steps {
		if i%perCoarse == 7 && i/perCoarse%3 == 0 {
			continue // a director that could not answer
		}
		out := 0.0
		if i == steps-perCoarse-5 { // ten seconds of trouble
			out = 2
		}
		r.Add(start.Add(time.Duration(i)*Step), map[string]Row{"": {Values: []float64{0, float64(10 + i%2*10), out}}})
	}
	v, _ := r.View("", true, start.Add(time.Duration(steps)*Step))
	if len(v.Values[2]) != coarseBins || v.Step != 120 {
		t.Fatalf("%d values of %v s", len(v.Values[2]), v.Step)
	}
	if got := v.Values[2][coarseBins-2]; got != 2 {
		t.Errorf("ten seconds with two servers out are shown as %v", got)
	}
	for i, x := range v.Values[1] {
		if x < 13 || x > 17 {
			t.Errorf("mean %d is %v, not about 15", i, x)
		}
	}
	if fine, _ := r.View("", false, start); len(fine.Values[1]) != fineSteps {
		t.Errorf("%d fine values", len(fine.Values[1]))
	}
}

// Reading the state of thousands of services takes longer than a step.
func TestSlowReadingLeavesNoGaps(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	for i := range 50 {
		r.Add(start.Add(time.Duration(3*i)*Step), map[string]Row{"": {Values: []float64{float64(3 * i * 1000), 1, 0}}})
	}
	v, _ := r.View("", false, start.Add(150*Step))
	for i, x := range v.Values[0][1:] {
		if x != 100 {
			t.Errorf("value %d is %v, not 100", i+1, x)
		}
	}
}

// A director that is stopped for a while has a gap there, not the values of an hour ago.
func TestGapIsEmpty(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	at := func(step int) time.Time { return start.Add(time.Duration(step) * Step) }
	for i := range fineSteps {
		r.Add(at(i), map[string]Row{"": {Values: []float64{0, 1, 0}}})
	}
	r.Add(at(fineSteps+100), map[string]Row{"": {Values: []float64{0, 1, 0}}})
	v, _ := r.View("", false, at(fineSteps+101))
	for i, x := range v.Values[1] {
		inGap := i >= fineSteps-101 && i < fineSteps-1
		if known := !math.IsNaN(float64(x)); known == inGap {
			t.Errorf("value %d of %d: %v", i, len(v.Values[1]), x)
		}
	}
}

func TestBounds(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	rows := map[string]Row{"": {Values: []float64{0, 0, 0}}}
	for i := range 5000 {
		rows[fmt.Sprint("s", i)] = Row{Values: []float64{0, 0, 0}}
	}
	r.Add(start, rows)
	if len(r.rows) > MaxRows+1 {
		t.Errorf("%d services have charts", len(r.rows))
	}
	if _, ok := r.View("", false, start); !ok {
		t.Error("the whole daemon has none")
	}
	for i := range 3 * maxMarks {
		r.Mark(uint64(i/2+1), Mark{When: start, Text: fmt.Sprint(i)})
	}
	if v, _ := r.View("", false, start); len(v.Marks) != maxMarks || v.Marks[0].Text == v.Marks[1].Text {
		t.Errorf("%d marks", len(v.Marks))
	}
}

func TestNumbersAreShort(t *testing.T) {
	b, err := json.Marshal([]Number{0, 1.0 / 3, 123456, Number(math.NaN()), 0.000123456})
	if want := "[0,0.3333,123500,null,0.0001235]"; err != nil || string(b) != want {
		t.Errorf("%s, %v, want %s", b, err, want)
	}
}

// A rate that is unknown is a gap in the total too, and not a dip. A new service does not interrupt the total.
func TestTotalHasGapsInsteadOfDips(t *testing.T) {
	start := time.Now()
	r := New(columns, start)
	for i, counts := range []map[string]float64{
		{"web": 5000, "shop": 0}, // the daemon has started, and the kernel has kept its counters
		{"web": 6000, "shop": 100},
		{"web": 7000, "shop": 200, "new": 0},
		{"web": 0, "shop": 300, "new": 0}, // a reset
		{"web": 1000, "shop": 400, "new": 0},
		nil, // the daemon cannot read its table
		{"web": 3000, "shop": 600, "new": 0},
	} {
		rows := make(map[string]Row)
		for name, n := range counts {
			rows[name], rows[""] = Row{Values: []float64{n, 0, 0}}, Row{Values: []float64{0, 0, 0}}
		}
		r.Add(start.Add(time.Duration(i)*Step), rows)
	}
	v, _ := r.View("", false, start.Add(7*Step))
	if got := v.Values[0]; fmt.Sprintf("%.0f", got[:6]) != "[NaN 110 110 NaN 110 NaN]" || got[6] < 109 {
		t.Errorf("rates %v", got)
	}
}
