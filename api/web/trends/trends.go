// Package trends records the values of a daemon over the last day, in limited memory, for the charts of its web page.
package trends

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// Step is how often values are recorded. The last hour is kept at this resolution, the rest of the day at coarseStep.
	Step       = 10 * time.Second
	fineSteps  = int(time.Hour / Step)
	coarseStep = 2 * time.Minute
	perCoarse  = int(coarseStep / Step)
	coarseBins = int(24 * time.Hour / coarseStep)

	// MaxRows is the maximum number of services, or of routes, pools and real servers, with their own charts. Each needs about 3 KiB,
	// and up to 10 KiB if all its values keep changing.
	MaxRows = 1000

	// rateSteps is the number of steps over which the rate of a counter is calculated. The kernel updates its counters every two seconds, so
	// over a single step the rate of a constant load would vary by a fifth.
	rateSteps = 3

	// maxFill is the maximum number of missed steps that get the next values. Reading the state of large clusters takes longer than a step.
	maxFill = perCoarse

	// maxMarks is the maximum number of events in the charts.
	maxMarks = 500
)

// Kind is how the values of a column are combined.
type Kind int

// The kinds of columns.
const (
	Counter Kind = iota // never decreases; its rate per second is recorded
	Gauge               // the mean of a period is recorded
	Peak                // the maximum of a period is recorded
)

// Column describes one chart.
type Column struct {
	Name string `json:"name"`
	Unit string `json:"unit"` // "/s", "s", or "" for a number
	Kind Kind   `json:"-"`
}

// Row has the current values of one service, or of the whole daemon, in the order of the columns. NaN means that a value is unknown.
type Row struct {
	Values []float64
	// Basis identifies the source of the counters. When it changes, their difference is meaningless.
	Basis string
}

// Mark is an event that may explain a change in the charts.
type Mark struct {
	When time.Time `json:"when"`
	Kind string    `json:"kind"`
	Text string    `json:"text"`
}

// Recorder stores the values of one day. It is safe for concurrent use.
type Recorder struct {
	columns []Column
	start   time.Time

	mu       sync.Mutex // guards the following fields
	steps    int        // recorded so far, including gaps
	rows     map[string]*series
	counters map[string]*counters
	marks    []Mark
	lastMark uint64
}

// series has a ring of fine and one of coarse values for each column.
type series struct {
	fine, coarse []ring
	// latest has the latest value of each coarse ring at full precision, so that rounding errors do not accumulate in a mean.
	latest []float64
	seen   int // last step with a value
}

// counters has the latest values of one row's counters, oldest first.
type counters struct {
	basis string
	at    []time.Time
	read  [][]float64
	seen  int
}

// New returns an empty recorder.
func New(columns []Column, now time.Time) *Recorder {
	return &Recorder{columns: columns, start: now, rows: make(map[string]*series), counters: make(map[string]*counters)}
}

// Add records the values at a time, by row name; a row that is missing gets a gap. The row "" is the whole daemon; its rates are the sums
// of the other rows' rates, if there are any. If the step was already recorded, the values are ignored.
func (r *Recorder) Add(now time.Time, rows map[string]Row) {
	r.mu.Lock()
	defer r.mu.Unlock()
	step := int(now.Sub(r.start) / Step) // monotonic: adjusting the clock does not move values
	if step < r.steps {
		return
	}
	r.skip(step)
	var total []float64                                   // of the rows that have an earlier reading; NaN if one of their rates is unknown
	for _, name := range slices.Sorted(maps.Keys(rows)) { // if there are too many, the first ones have charts
		if name == "" {
			continue
		}
		isNew := r.counters[name] == nil
		values := r.rates(name, rows[name], now, step)
		r.keep(name, values, step)
		if !isNew {
			total = addValues(total, values)
		}
	}
	if whole, ok := rows[""]; ok {
		values := r.rates("", whole, now, step)
		for i := range values {
			switch {
			case r.columns[i].Kind != Counter || len(rows) == 1:
			case total == nil:
				values[i] = math.NaN()
			default:
				values[i] = total[i]
			}
		}
		r.keep("", values, step)
	}
	r.steps = step + 1
	r.forget(step)
}

// addValues adds values to sum, which may be nil, and returns it.
func addValues(sum, values []float64) []float64 {
	if sum == nil {
		return slices.Clone(values)
	}
	for i, v := range values {
		sum[i] += v
	}
	return sum
}

// skip clears the outdated values of the rings, for the steps up to and including the given one.
func (r *Recorder) skip(step int) {
	none := float32(math.NaN())
	for _, s := range r.rows {
		for i := range r.columns {
			for k := max(r.steps, step-fineSteps+1); k <= step; k++ {
				s.fine[i].set(k, none)
			}
			for k := max((r.steps+perCoarse-1)/perCoarse, step/perCoarse-coarseBins+1); k <= step/perCoarse; k++ {
				s.coarse[i].set(k, none)
			}
		}
	}
}

// rates replaces the counters of a row with their rates.
func (r *Recorder) rates(name string, row Row, now time.Time, step int) []float64 {
	c := r.counters[name]
	if c == nil || c.basis != row.Basis || r.fell(c, row.Values) {
		c = &counters{basis: row.Basis}
		r.counters[name] = c
	}
	c.seen = step
	c.at, c.read = append(c.at, now), append(c.read, row.Values)
	if len(c.at) > rateSteps+1 {
		c.at, c.read = c.at[1:], c.read[1:]
	}
	out := make([]float64, len(r.columns))
	copy(out, row.Values)
	for i := range out {
		if r.columns[i].Kind != Counter {
			continue
		}
		out[i] = math.NaN()
		if over := now.Sub(c.at[0]).Seconds(); over > 0 {
			out[i] = (row.Values[i] - c.read[0][i]) / over
		}
	}
	return out
}

// fell reports whether a counter has decreased, which means that it was reset.
func (r *Recorder) fell(c *counters, values []float64) bool {
	last := c.read[len(c.read)-1]
	for i := range values {
		if r.columns[i].Kind == Counter && values[i] < last[i] {
			return true
		}
	}
	return false
}

func (r *Recorder) keep(name string, values []float64, step int) {
	s := r.rows[name]
	if s == nil {
		if len(r.rows) >= MaxRows && name != "" {
			return
		}
		s = &series{fine: rings(len(values), fineSteps), coarse: rings(len(values), coarseBins), seen: step - 1}
		s.latest = make([]float64, len(values))
		r.rows[name] = s
	}
	first := step
	if step-s.seen <= maxFill+1 {
		first = max(s.seen+1, r.steps) // only the steps without a call of Add
	}
	for k := first; k <= step; k++ {
		s.add(r.columns, values, k)
	}
	s.seen = step
}

// add stores the values of one step.
func (s *series) add(columns []Column, values []float64, step int) {
	for i, v := range values {
		s.fine[i].set(step, float32(v))
		bin := step / perCoarse
		switch old := s.latest[i]; {
		case math.IsNaN(v):
			continue
		case math.IsNaN(float64(s.coarse[i].at(bin))): // the first value of the bin
		case columns[i].Kind == Peak:
			v = max(old, v)
		default: // mean of the known values
			n := float64(step % perCoarse)
			v = (old*n + v) / (n + 1)
		}
		s.latest[i] = v
		s.coarse[i].set(bin, float32(v))
	}
}

// forget removes services that have not existed for longer than the charts cover.
func (r *Recorder) forget(step int) {
	for name, s := range r.rows {
		if step-s.seen > coarseBins*perCoarse {
			delete(r.rows, name)
		}
	}
	for name, c := range r.counters {
		if step-c.seen > rateSteps {
			delete(r.counters, name)
		}
	}
}

// Mark records events with increasing numbers, and ignores those that were recorded before.
func (r *Recorder) Mark(number uint64, m Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if number <= r.lastMark {
		return
	}
	r.lastMark = number
	r.marks = append(r.marks, m)
	if len(r.marks) > maxMarks {
		r.marks = r.marks[1:]
	}
}
