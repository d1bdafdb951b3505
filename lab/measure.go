package lab

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/lab/probe"
)

// Measure records the effect of a fault, for the report and for the distribution over many rounds.
type Measure struct {
	System, Fault string
	Since         string
	Connections   string // probe, or ""
	Streams       string // probe, or ""
	Address       netip.Addr
	claimants     []string
	Active        string        // host that must have Address when the fault occurs, otherwise nothing is recorded; or ""
	Median, P95   time.Duration // limits for the gap over many rounds; 0: none
	Below         string        // system whose median gap must be longer; "": none
	NoMoreFailed  string        // system whose share of failed connections must be at least as large; "": none
	Handshakes    bool          // measure the gap between TCP handshakes instead of responses
	MaxFailed     *int          // limit for connections in all rounds; nil: none
	MaxBroken     *int          // limit for streams in all rounds; nil: none
	MachineStall  time.Duration // record nothing if the machine stood still for longer in total; 0: always record

	// Misdirected measures the time until the last failed connection or, if Right is set, until the last time that a host other than those
	// answered for Address.
	Misdirected         bool
	Right               []string
	timeout             time.Duration // of Connections
	LastMedian, LastMax time.Duration // limits for this time over many rounds; 0: none
	// Reason is a command that shows the cause to operators. The group in its output is recorded.
	Reason *Command
}

type rawMeasure struct {
	System      conf.Value `yaml:"system"`
	Fault       conf.Value `yaml:"fault"`
	Since       conf.Value `yaml:"since"`
	Connections conf.Value `yaml:"connections"`
	Streams     conf.Value `yaml:"streams"`
	Address     conf.Value `yaml:"address"`
	Active      conf.Value `yaml:"active"`
	GapMedian   conf.Value `yaml:"gap_median"`
	GapP95      conf.Value `yaml:"gap_p95"`
	GapBelow    conf.Value `yaml:"gap_below"`
	Handshakes  conf.Value `yaml:"handshakes"`
	NoMore      conf.Value `yaml:"no_more_failed_than"`
	MaxFailed   conf.Value `yaml:"max_failed"`
	MaxBroken   conf.Value `yaml:"max_broken"`
	BoundsOf    conf.Value `yaml:"bounds_of"`
	Stall       conf.Value `yaml:"machine_stall"`

	Misdirected conf.Value          `yaml:"misdirected"`
	Hosts       conf.List           `yaml:"hosts"`
	LastMedian  conf.Value          `yaml:"last_median"`
	LastMax     conf.Value          `yaml:"last_max"`
	Reason      conf.At[rawCommand] `yaml:"reason"`
}

func (b *builder) measure(r *conf.Reader, v conf.At[rawMeasure]) Action {
	b.measures = true
	m := Measure{System: r.String(v.V.System, filepath.Base(b.Folder)), Since: b.since(r, v.V.Since)}
	if r.Required(v.V.Since, "since", v.Pos) {
		m.Fault = r.String(v.V.Fault, v.V.Since.Text)
	}
	if v.V.Connections.Set {
		m.Connections = b.probeRef(r, v.V.Connections, v.Pos, "connect", "udp")
	}
	if v.V.Streams.Set {
		m.Streams = b.probeRef(r, v.V.Streams, v.Pos, "stream")
	}
	if v.V.Address.Set {
		m.Address, m.claimants = b.watched(r, v.V.Address, v.Pos)
	}
	if !v.V.Connections.Set && !v.V.Streams.Set && !v.V.Address.Set {
		r.Errorf(v.Pos, "", "is empty: requires at least one of connections, streams, address")
	}
	if v.V.Active.Set {
		m.Active = b.knownHost(r, v.V.Active, "active", v.V.Active.Pos)
		if !v.V.Address.Set || v.V.Since.Text == "" {
			r.Errorf(v.V.Active.Pos, "active", "requires address and since: it is the host that has the address at that time")
		}
	}
	m.Median = r.Duration(v.V.GapMedian, "gap_median", time.Millisecond, maxTime, 0)
	m.P95 = r.Duration(v.V.GapP95, "gap_p95", time.Millisecond, maxTime, 0)
	m.Below = r.String(v.V.GapBelow, "")
	m.NoMoreFailed = r.String(v.V.NoMore, "")
	m.Handshakes = r.Bool(v.V.Handshakes, "handshakes", false)
	for _, g := range []struct {
		v    conf.Value
		name string
	}{{v.V.Handshakes, "handshakes"}, {v.V.GapMedian, "gap_median"}, {v.V.GapP95, "gap_p95"}, {v.V.GapBelow, "gap_below"}, {v.V.NoMore, "no_more_failed_than"}, {v.V.MaxFailed, "max_failed"}} {
		if g.v.Set && !v.V.Connections.Set {
			r.Errorf(g.v.Pos, g.name, "requires connections")
		}
	}
	if v.V.MaxBroken.Set && !v.V.Streams.Set {
		r.Errorf(v.V.MaxBroken.Pos, "max_broken", "requires streams")
	}
	m.MaxFailed, m.MaxBroken = optional(r, v.V.MaxFailed, "max_failed"), optional(r, v.V.MaxBroken, "max_broken")
	m.MachineStall = r.Duration(v.V.Stall, "machine_stall", time.Millisecond, maxTime, 0)
	b.misdirected(r, v, &m)
	if of := r.String(v.V.BoundsOf, m.System); of != m.System { // the file of this lab is a link to another system's
		m.Median, m.P95, m.Below, m.NoMoreFailed, m.MaxFailed, m.MaxBroken, m.LastMedian, m.LastMax = 0, 0, "", "", nil, nil, 0, 0
	}
	return m
}

// optional reads an optional number.
func optional(r *conf.Reader, v conf.Value, field string) *int {
	if !v.Set {
		return nil
	}
	n := int(r.Int(v, field, 0, math.MaxInt32, 0))
	return &n
}

func (b *builder) misdirected(r *conf.Reader, v conf.At[rawMeasure], m *Measure) {
	m.Misdirected = r.Bool(v.V.Misdirected, "misdirected", false)
	for _, h := range v.V.Hosts {
		m.Right = append(m.Right, b.knownHost(r, h, "hosts", h.Pos))
	}
	m.LastMedian = r.Duration(v.V.LastMedian, "last_median", time.Millisecond, maxTime, 0)
	m.LastMax = r.Duration(v.V.LastMax, "last_max", time.Millisecond, maxTime, 0)
	switch {
	case !m.Misdirected && (len(m.Right) > 0 || v.V.LastMedian.Set || v.V.LastMax.Set):
		r.Errorf(v.Pos, "misdirected", "is required with hosts, last_median and last_max")
	case m.Misdirected && v.V.Since.Text == "":
		r.Errorf(v.Pos, "since", "is required with misdirected: the time is measured from the fault")
	case m.Misdirected && len(m.Right) > 0 == v.V.Connections.Set:
		r.Errorf(v.Pos, "misdirected", "requires either connections, or an address and the hosts that must answer for it")
	case len(m.Right) > 0 && !v.V.Address.Set:
		r.Errorf(v.Pos, "hosts", "requires an address")
	}
	if p := b.process(m.Connections); p != nil && p.Probe != nil {
		m.timeout = p.Probe.Timeout
	}
	if v.V.Reason.Set {
		c := b.command(r.In("reason"), v.V.Reason).(Command)
		if c.Output == nil || c.Output.NumSubexp() < 1 {
			r.Errorf(v.V.Reason.Pos, "reason: output", "is required, with a group around the reason")
		}
		if len(c.SameAs) > 0 {
			r.Errorf(v.V.Reason.Pos, "reason: same_as", "is not supported here, because the output itself is recorded")
		}
		m.Reason = &c
	}
}

func (m Measure) describe() string { return fmt.Sprintf("measure %q of %s", m.Fault, m.System) }

// FaultReport is the effect of a fault.
type FaultReport struct {
	System      string             `json:"system"`
	Fault       string             `json:"fault"`
	Connections *ConnectionsReport `json:"connections,omitempty"`
	Streams     *StreamsReport     `json:"streams,omitempty"`
	Holders     *HoldersReport     `json:"holders,omitempty"`
	GapMedian   time.Duration      `json:"gap_median_bound,omitempty"` // over many rounds
	GapP95      time.Duration      `json:"gap_p95_bound,omitempty"`
	GapBelow    string             `json:"gap_below,omitempty"`           // system whose median gap must be longer, if it was measured as well
	NoMore      string             `json:"no_more_failed_than,omitempty"` // the same for the share of failed connections
	MaxFailed   *int               `json:"max_failed_bound,omitempty"`    // in all rounds
	MaxBroken   *int               `json:"max_broken_bound,omitempty"`
	Misdirected *MisdirectedReport `json:"misdirected,omitempty"`
	LastMedian  time.Duration      `json:"last_median_bound,omitempty"` // over many rounds
	LastMax     time.Duration      `json:"last_max_bound,omitempty"`
	Reason      string             `json:"reason,omitempty"` // as shown to operators
}

// settled is the time without misdirected connections or answers after which they count as stopped.
const settled = time.Second

// aftermath is how long connections may be affected after the machine stood still: TCP retransmits at increasing intervals.
const aftermath = 5 * time.Second

// MisdirectedReport has the time after a fault in which connections were still sent to a failed server, or requests for an address were
// still answered by the wrong host.
type MisdirectedReport struct {
	Count int           `json:"count"`
	Last  time.Duration `json:"last"` // start of the last one, relative to the fault; 0 if there was none
	Over  time.Duration `json:"over"` // observation time after the fault
	// Never is set if they continued until the end of Over, or until less than a second before it.
	Never bool `json:"never,omitempty"`
}

func (m MisdirectedReport) String() string {
	switch {
	case m.Never:
		return fmt.Sprintf("misdirected to the end, %s, %d of them", round(m.Over), m.Count)
	case m.Count == 0:
		return "none misdirected"
	}
	return fmt.Sprintf("the last of %d misdirected after %s", m.Count, round(m.Last))
}

// misdirectedOf evaluates n misdirected connections or answers in w, of which the last started at last. The result of those that started
// less than unknown before the end of w may not be known yet.
func misdirectedOf(n int, last time.Duration, w probe.Window, unknown time.Duration) (MisdirectedReport, error) {
	m := MisdirectedReport{Count: n, Over: w.To - w.From - unknown}
	if m.Over < settled {
		return m, fmt.Errorf("%s after the fault is too early: the results of the last %s are not known yet, and another %s without misdirected connections are required", round(w.To-w.From), unknown, settled)
	}
	if n > 0 {
		m.Last = last - w.From
		m.Never = m.Over-m.Last < settled
	}
	return m, nil
}

// ConnectionsReport summarises the new connections since the fault.
type ConnectionsReport struct {
	OK     int            `json:"ok"`
	Failed int            `json:"failed"`
	Errors map[string]int `json:"errors,omitempty"`
	Gap    time.Duration  `json:"gap"`      // longest time without a new connection
	GapAt  time.Duration  `json:"gap_from"` // start of the gap relative to the fault; negative if it started before
}

// StreamsReport summarises the established streams since the fault.
type StreamsReport struct {
	Survived int           `json:"survived"`
	Broken   int           `json:"broken"`
	Stall    time.Duration `json:"stall"`
}

func (f FaultReport) String() string {
	var parts []string
	if c := f.Connections; c != nil {
		parts = append(parts, fmt.Sprintf("gap %s after %s, %d connections failed%s of %d", round(c.Gap), round(c.GapAt), c.Failed, inBrackets(errorsOf(c.Errors)), c.OK+c.Failed))
	}
	if s := f.Streams; s != nil {
		parts = append(parts, fmt.Sprintf("%d of %d streams survived, longest stall %s", s.Survived, s.Survived+s.Broken, round(s.Stall)))
	}
	if h := f.Holders; h != nil {
		parts = append(parts, fmt.Sprintf("%s: %s", h.Address, *h))
	}
	if f.Misdirected != nil {
		parts = append(parts, f.Misdirected.String())
	}
	if f.Reason != "" {
		parts = append(parts, fmt.Sprintf("shown as %q", f.Reason))
	}
	return strings.Join(parts, "; ")
}

func (r *run) measure(ctx context.Context, m Measure) (string, error) {
	w := r.window(m.Since)
	if m.Active != "" {
		h, err := r.ledger.holding(m.Address, probe.Window{From: w.From, To: w.From})
		if err != nil {
			return "", err
		}
		if !slices.Contains(h.last, m.Active) {
			return fmt.Sprintf("not counted: %s did not have %s when the fault came", m.Active, m.Address), nil
		}
	}
	if m.MachineStall > 0 {
		r.pace.known(ctx, w.To)
		if d := r.pace.stalled(probe.Window{From: w.From - aftermath, To: w.To}); d > m.MachineStall {
			return fmt.Sprintf("not counted: the machine was paused for %s", round(d)), nil
		}
	}
	f := FaultReport{System: m.System, Fault: m.Fault, GapMedian: m.Median, GapP95: m.P95, GapBelow: m.Below, NoMore: m.NoMoreFailed, MaxFailed: m.MaxFailed, MaxBroken: m.MaxBroken, LastMedian: m.LastMedian, LastMax: m.LastMax}
	if m.Connections != "" {
		s := r.procs[m.Connections].series
		c := s.Connections(w)
		if m.Handshakes {
			c.Gap, c.GapFrom = s.Handshakes(w)
		}
		f.Connections = &ConnectionsReport{OK: c.OK, Failed: c.Failed, Errors: c.Errors, Gap: c.Gap, GapAt: c.GapFrom - w.From}
	}
	if m.Streams != "" {
		s := r.procs[m.Streams].series.Streams(w)
		f.Streams = &StreamsReport{Survived: s.Alive, Broken: s.Broken, Stall: s.Worst}
	}
	if m.Address.IsValid() {
		h, err := r.holders(m.Address, m.claimants, w)
		if err != nil {
			return "", err
		}
		f.Holders = &h
	}
	if m.Misdirected {
		x, err := r.misdirected(m, w)
		if err != nil {
			return "", err
		}
		f.Misdirected = &x
	}
	if m.Reason != nil {
		out, err := r.command(ctx, *m.Reason)
		if err != nil {
			return "", err
		}
		f.Reason = m.Reason.Output.FindStringSubmatch(out)[1]
	}
	r.report.Faults = append(r.report.Faults, f)
	return f.String(), nil
}

func (r *run) misdirected(m Measure, w probe.Window) (MisdirectedReport, error) {
	if m.Connections != "" {
		c := r.procs[m.Connections].series.Connections(w)
		return misdirectedOf(c.Failed, c.LastFailed, w, m.timeout)
	}
	n, last := 0, time.Duration(0)
	for _, ref := range m.claimants {
		k, at := r.procs[ref].series.Wrong(w, func(mac string) bool { return slices.Contains(m.Right, r.owner(mac)) })
		n, last = n+k, max(last, at)
	}
	return misdirectedOf(n, last, w, 0)
}
