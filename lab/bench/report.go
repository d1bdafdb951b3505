package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Unit is the unit of a figure.
type Unit string

const (
	Seconds Unit = "s"
	Bytes   Unit = "bytes"
	Percent Unit = "%"
	Count   Unit = "count"
	Rate    Unit = "Mbit/s"
)

// Figure is the result of one or several measurements. It has no samples if the measurement does not apply.
type Figure struct {
	Unit    Unit      `json:"unit"`
	Samples []float64 `json:"samples"`
}

// Measured reports whether there are samples.
func (f Figure) Measured() bool { return len(f.Samples) > 0 }

// Median returns the median; NaN without samples.
func (f Figure) Median() float64 {
	n := len(f.Samples)
	if n == 0 {
		return math.NaN()
	}
	s := slices.Sorted(slices.Values(f.Samples))
	return (s[(n-1)/2] + s[n/2]) / 2
}

// String formats the median.
func (f Figure) String() string {
	m := f.Median()
	switch {
	case !f.Measured():
		return "-"
	case f.Unit == Seconds && m > 0 && m < 1e-3:
		return fmt.Sprintf("%.0f µs", m*1e6)
	case f.Unit == Seconds && m < 1:
		return fmt.Sprintf("%.1f ms", m*1e3)
	case f.Unit == Seconds:
		return fmt.Sprintf("%.2f s", m)
	case f.Unit == Bytes:
		return fmt.Sprintf("%.1f MiB", m/(1<<20))
	case f.Unit == Rate:
		return fmt.Sprintf("%.1f Mbit/s", m)
	case f.Unit == Percent:
		return fmt.Sprintf("%.2f %%", m)
	}
	return fmt.Sprintf("%g", m)
}

func (f *Figure) took(d time.Duration) {
	f.Unit = Seconds
	f.Samples = append(f.Samples, d.Seconds())
}

func (f *Figure) counted(u Unit, n float64) {
	f.Unit = u
	f.Samples = append(f.Samples, n)
}

// Target is the intended result of a row; the zero value means none. It applies to the median.
type Target struct {
	Ratio  float64  // minimum of the peer's figure divided by Drover's figure
	AtMost *float64 // maximum of Drover's figure
	Below  *float64 // exclusive maximum of Drover's figure
}

func (t Target) string(u Unit) string {
	bound := func(v float64) string { return Figure{Unit: u, Samples: []float64{v}}.String() }
	switch {
	case t.Ratio > 0:
		return fmt.Sprintf("ratio >= %g", t.Ratio)
	case t.AtMost != nil:
		return "<= " + bound(*t.AtMost)
	case t.Below != nil:
		return "< " + bound(*t.Below)
	}
	return ""
}

func atMost(v float64) Target { return Target{AtMost: &v} }
func below(v float64) Target  { return Target{Below: &v} }

// Row is one measurement.
type Row struct {
	What   string
	Drover Figure
	Peer   Figure // the same measurement for the peer of the section, if it supports it
	Target Target

	baseline Figure // see withBaseline
}

// withBaseline returns the row and, if a baseline was measured, rows for that and for the quotient, which has a target.
func (r *Row) withBaseline(quotient Target) []Row {
	if !r.baseline.Measured() || !r.Drover.Measured() {
		return []Row{*r}
	}
	return []Row{*r, {What: "  baseline", Drover: r.baseline}, quotientRow("  divided by the baseline", r.Drover, r.baseline, quotient)}
}

// quotientRow returns a row with the quotient of two medians.
func quotientRow(what string, a, b Figure, t Target) Row {
	r := Row{What: what, Target: t}
	if b.Median() > 0 {
		r.Drover.counted(Count, math.Round(100*a.Median()/b.Median())/100)
	}
	return r
}

// Ratio returns the peer's figure divided by Drover's figure; NaN if one is missing.
func (r *Row) Ratio() float64 { return r.Peer.Median() / r.Drover.Median() }

// Met reports whether the target is met; ok is false if there is no target.
func (r *Row) Met() (met, ok bool) {
	switch t := r.Target; {
	case t.Ratio > 0:
		return r.Ratio() >= t.Ratio, true
	case t.AtMost != nil:
		return r.Drover.Median() <= *t.AtMost, true
	case t.Below != nil:
		return r.Drover.Median() < *t.Below, true
	}
	return false, false
}

type jsonFigure struct {
	Unit    Unit      `json:"unit"`
	Median  float64   `json:"median"`
	Samples []float64 `json:"samples"`
}

type jsonRow struct {
	What   string      `json:"what"`
	Drover *jsonFigure `json:"drover"`
	Peer   *jsonFigure `json:"peer,omitempty"`
	Ratio  *float64    `json:"ratio,omitempty"`
	Target string      `json:"target,omitempty"`
	Met    *bool       `json:"met,omitempty"`

	// The target in a machine-readable form.
	MinRatio float64  `json:"min_ratio,omitempty"`
	AtMost   *float64 `json:"at_most,omitempty"`
	Below    *float64 `json:"below,omitempty"`
}

// MarshalJSON adds the values that are derived from the samples.
func (r Row) MarshalJSON() ([]byte, error) {
	figure := func(f Figure) *jsonFigure {
		if !f.Measured() {
			return nil
		}
		return &jsonFigure{f.Unit, f.Median(), f.Samples}
	}
	j := jsonRow{What: r.What, Drover: figure(r.Drover), Peer: figure(r.Peer), Target: r.Target.string(r.Drover.Unit),
		MinRatio: r.Target.Ratio, AtMost: r.Target.AtMost, Below: r.Target.Below}
	if v := r.Ratio(); !math.IsNaN(v) && !math.IsInf(v, 0) {
		j.Ratio = &v
	}
	if met, ok := r.Met(); ok {
		j.Met = &met
	}
	return json.Marshal(j)
}

// UnmarshalJSON parses the result of MarshalJSON.
func (r *Row) UnmarshalJSON(b []byte) error {
	var j jsonRow
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*r = Row{What: j.What, Target: Target{Ratio: j.MinRatio, AtMost: j.AtMost, Below: j.Below}}
	if j.Drover != nil {
		r.Drover = Figure{j.Drover.Unit, j.Drover.Samples}
	}
	if j.Peer != nil {
		r.Peer = Figure{j.Peer.Unit, j.Peer.Samples}
	}
	return nil
}

// Section is one table.
type Section struct {
	Name  string   `json:"name"` // one word, for --only
	Title string   `json:"title"`
	Peer  string   `json:"peer,omitempty"` // the program with which Drover is compared
	Notes []string `json:"notes,omitempty"`
	Rows  []Row    `json:"rows"`
	Error string   `json:"error,omitempty"` // why the measurement failed
}

// Report has all tables of one run.
type Report struct {
	Started  time.Time `json:"started"`
	Kernel   string    `json:"kernel"`
	Runs     int       `json:"runs"` // number of repetitions
	Load     string    `json:"load"` // load average of the machine at the start, as in /proc/loadavg
	Sections []Section `json:"sections"`
}

func (r *Report) add(s Section, err error) {
	if err != nil {
		s.Error = err.Error()
	}
	r.Sections = append(r.Sections, s)
}

// err returns an error that lists the failed sections.
func (r *Report) err() error {
	var errs []error
	for i := range r.Sections {
		if s := &r.Sections[i]; s.Error != "" {
			errs = append(errs, fmt.Errorf("%s: measurement failed: %s", s.Name, s.Error))
		}
	}
	return errors.Join(errs...)
}

// Print writes the tables as text.
func (r *Report) Print(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Drover on Linux %s; medians of %d runs. Ratio: the other program's figure divided by Drover's.\n", r.Kernel, r.Runs)
	fmt.Fprintf(&b, "Load average at the start: %s. Figures vary if the machine has other work.\n", r.Load)
	met, of := 0, 0
	for i := range r.Sections {
		s := &r.Sections[i]
		fmt.Fprintf(&b, "\n%s\n\n", s.Title)
		tw := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		head := []string{"", "drover", s.Peer, "ratio", "target", "met"}
		lines := [][]string{head}
		for i := range s.Rows {
			row := &s.Rows[i]
			ratio, yes := "-", ""
			if v := row.Ratio(); !math.IsNaN(v) && !math.IsInf(v, 0) {
				ratio = fmt.Sprintf("%.1f", v)
				if v < 2 {
					ratio = fmt.Sprintf("%.2f", v)
				}
			}
			if ok, has := row.Met(); has {
				of++
				if yes = "no"; ok {
					yes = "yes"
					met++
				}
			}
			lines = append(lines, []string{row.What, row.Drover.String(), row.Peer.String(), ratio, row.Target.string(row.Drover.Unit), yes})
		}
		for _, l := range lines {
			if s.Peer == "" { // no comparison
				l = slices.Delete(l, 2, 4)
			}
			fmt.Fprintln(tw, "  "+strings.Join(l, "\t"))
		}
		if err := tw.Flush(); err != nil {
			return err
		}
		for _, n := range s.Notes {
			fmt.Fprintf(&b, "  * %s\n", n)
		}
		if s.Error != "" {
			fmt.Fprintf(&b, "  FAILED: %s\n", s.Error)
		}
	}
	fmt.Fprintf(&b, "\n%d of %d targets met.\n", met, of)
	_, err := io.WriteString(w, b.String())
	return err
}
