package trends

import (
	"encoding/json"
	"math"
	"time"
)

// View has the values of one row for the charts, oldest first. The last one belongs to the step that ends at Until.
type View struct {
	Until   time.Time  `json:"until"`
	Step    float64    `json:"step_seconds"`
	Columns []Column   `json:"columns"`
	Values  [][]Number `json:"values"` // by column
	Marks   []Mark     `json:"marks"`
}

// Number is a value of a chart, null in JSON if it is unknown.
type Number float32

// MarshalJSON implements [json.Marshaler]. Four digits are more than a chart shows.
func (n Number) MarshalJSON() ([]byte, error) {
	v := float64(n)
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return []byte("null"), nil
	}
	if v != 0 {
		unit := math.Pow(10, math.Floor(math.Log10(math.Abs(v)))-3)
		v = math.Round(v/unit) * unit
	}
	return json.Marshal(float32(v))
}

// View returns the last hour of a row, or the last day; ok is false if the row does not exist. The result is shorter if less has been
// recorded.
func (r *Recorder) View(name string, day bool, now time.Time) (v View, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.rows[name]
	if s == nil {
		return View{Columns: r.columns}, false
	}
	length, step, last, rings := fineSteps, Step, r.steps-1, s.fine
	if day {
		length, step, last, rings = coarseBins, coarseStep, (r.steps-1)/perCoarse, s.coarse
	}
	// The wall clock may have been adjusted since the start, so times are calculated backwards from now.
	v = View{Until: now.Add(r.start.Add(time.Duration(last+1) * step).Sub(now)), Step: step.Seconds(), Columns: r.columns}
	first := max(0, last-length+1)
	for _, ring := range rings {
		values := make([]Number, 0, last-first+1)
		for k := first; k <= last; k++ {
			values = append(values, Number(ring.at(k)))
		}
		v.Values = append(v.Values, values)
	}
	from := v.Until.Add(-time.Duration(last-first+1) * step)
	v.Marks = []Mark{}
	for _, m := range r.marks {
		if !m.When.Before(from) {
			v.Marks = append(v.Marks, m)
		}
	}
	return v, true
}

// Recent returns the last n values of the first column for each row with values, oldest first.
func (r *Recorder) Recent(n int) map[string][]Number {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string][]Number, len(r.rows))
	from := max(0, r.steps-min(n, fineSteps))
	for name, s := range r.rows {
		if name == "" || s.seen < from {
			continue
		}
		for k := from; k < r.steps; k++ {
			out[name] = append(out[name], Number(s.fine[0].at(k)))
		}
	}
	return out
}
