package probe

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Series has the events of a probe. It is safe for concurrent use.
type Series struct {
	mu     sync.Mutex
	events []Event
	ready  chan struct{}
}

func NewSeries() *Series { return &Series{ready: make(chan struct{})} }

// Add adds the next event.
func (s *Series) Add(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Kind == Ready {
		select {
		case <-s.ready:
		default:
			close(s.ready)
		}
	}
	s.events = append(s.events, e)
}

// Ready is closed when the probe has reported that it is ready, since the last Rearm.
func (s *Series) Ready() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ready
}

// Rearm prepares for the readiness of a restarted probe.
func (s *Series) Rearm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = make(chan struct{})
}

// Events returns a copy of all events.
func (s *Series) Events() []Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.events)
}

// each calls fn with every event in order; fn must not call s.
func (s *Series) each(fn func(Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.events {
		fn(e)
	}
}

// Fewer returns the largest factor by which the client has reduced its rate, or 0.
func (s *Series) Fewer() (factor int) {
	s.each(func(e Event) { factor = max(factor, e.Fewer) })
	return factor
}

// Window is the period for a result.
type Window struct{ From, To time.Duration }

// Connections summarises the connections, or datagrams, in a window.
type Connections struct {
	OK, Failed int
	Errors     map[string]int // by type of failure
	ByServer   map[string]int
	// Gap is the longest time in the window without a completed new connection, and GapFrom its start. The time for which the client itself
	// was delayed before the connection that ended the gap is subtracted.
	Gap, GapFrom time.Duration
	// Worst is the longest duration of a successful connection.
	Worst time.Duration
	// LastFailed is the start of the last failed connection; 0 if there is none.
	LastFailed time.Duration
}

// Connections returns the result for attempts that started in w. Attempts that were already running when a change was made may have been
// served by the previous state, so they are not included.
//
// The gap is measured between completions, and from the last completion to the end of the window. At the start, it counts from the last
// completion before the window, if there is one, so that a window that starts during an outage includes all of it.
func (s *Series) Connections(w Window) Connections {
	out := Connections{Errors: map[string]int{}, ByServer: map[string]int{}}
	answers := gap{Window: w}
	s.each(func(e Event) {
		answers.add(e, e.At)
		switch e.Kind {
		case OK:
			if e.At > w.To || e.Start < w.From {
				return
			}
			out.OK++
			out.ByServer[e.Server]++
			out.Worst = max(out.Worst, e.At-e.Start)
		case Fail:
			if e.Start >= w.From && e.Start <= w.To {
				out.Failed++
				out.Errors[e.Error]++
				out.LastFailed = max(out.LastFailed, e.Start)
			}
		}
	})
	out.Gap, out.GapFrom = answers.longest()
	return out
}

// Handshakes returns the same gap as Connections, but for TCP handshakes. These are completed by the kernels, so the time to wake programs
// is not included.
func (s *Series) Handshakes(w Window) (longest, from time.Duration) {
	g := gap{Window: w}
	s.each(func(e Event) { g.add(e, cmp.Or(e.Open, e.At)) })
	return g.longest()
}

// GapWhileRunning returns the longest gap of Connections until end, without the times in which the probe was not running.
func (s *Series) GapWhileRunning(end time.Duration) (longest time.Duration) {
	var g *gap // of the running process
	finish := func(at time.Duration) {
		if g == nil {
			return
		}
		g.To = min(g.To, at)
		g.done = slices.DeleteFunc(g.done, func(c completion) bool { return c.at > g.To })
		d, _ := g.longest()
		longest, g = max(longest, d), nil
	}
	s.each(func(e Event) {
		switch {
		case e.Kind == Ready:
			g = &gap{Window: Window{e.At, end}}
		case e.Kind == Stopped:
			finish(e.At)
		case g != nil:
			g.add(e, e.At)
		}
	})
	finish(end)
	return longest
}

// gap calculates the longest time in a window without a completion.
type gap struct {
	Window
	ready, before time.Duration // time of the first attempt, and of the last completion before the window
	done          []completion
}

type completion struct{ at, late time.Duration }

// add processes an event; at is its completion for this gap.
func (g *gap) add(e Event, at time.Duration) {
	switch {
	case e.Kind == Ready:
		g.ready = at
	case e.Kind != OK:
	case at < g.From:
		g.before = max(g.before, at)
	case at <= g.To:
		g.done = append(g.done, completion{at, e.Late})
	}
}

func (g *gap) longest() (longest, from time.Duration) {
	slices.SortFunc(g.done, func(a, b completion) int { return cmp.Compare(a.at, b.at) })
	last := cmp.Or(g.before, max(g.From, g.ready))
	for _, c := range append(g.done, completion{at: g.To}) {
		if d := c.at - last - c.late; d > longest {
			longest, from = d, last
		}
		last = c.at
	}
	return longest, from
}

// Latencies returns the duration of completed attempts that started in w, sorted in ascending order. For failed attempts, it is the time
// that the client has waited.
func (s *Series) Latencies(w Window) []time.Duration {
	var out []time.Duration
	s.each(func(e Event) {
		if (e.Kind == OK || e.Kind == Fail) && e.Start >= w.From && e.Start <= w.To {
			out = append(out, e.At-e.Start)
		}
	})
	slices.Sort(out)
	return out
}

// Share returns the fraction of successful connections that server handled, 0 to 1.
func (c Connections) Share(server string) float64 {
	if c.OK == 0 {
		return 0
	}
	return float64(c.ByServer[server]) / float64(c.OK)
}

// Servers returns the servers that handled connections, sorted.
func (c Connections) Servers() []string {
	out := make([]string, 0, len(c.ByServer))
	for s := range c.ByServer {
		out = append(out, s)
	}
	slices.Sort(out)
	return out
}

// Streams summarises long-lived streams.
type Streams struct {
	Alive  int // not broken at the end of the window
	Broken int // broken in the window
	Errors map[string]int
	// Worst is the longest pause of a stream in the window, including current ones, and WorstFrom its start.
	Worst, WorstFrom time.Duration
}

// Streams returns the result for a window.
func (s *Series) Streams(w Window) Streams {
	out := Streams{Errors: map[string]int{}}
	pause := func(at, d time.Duration) {
		if d > out.Worst {
			out.Worst, out.WorstFrom = d, at-d
		}
	}
	s.each(func(e Event) {
		if e.At < w.From || e.At > w.To {
			return
		}
		switch e.Kind {
		case Stall:
			pause(e.At, e.At-e.Start)
		case Broken:
			out.Alive-- // until the next tick
			out.Broken++
			out.Errors[e.Error]++
		case Tick:
			out.Alive = e.Alive
			pause(e.At, e.Silent)
		}
	})
	out.Alive = max(out.Alive, 0)
	return out
}

// Claims summarises which hosts answered for an address.
type Claims struct {
	Requests int
	ByMAC    map[string]int // number of requests during which a host claimed the address, with or without a request
	Several  int            // number of requests with several answers
	Nobody   int
	Changes  int      // number of times that the address moved to another host
	Last     []string // hosts that claimed it at the last request
	// Overlap is the time in which several hosts answered: each request counts until the next one.
	Overlap     time.Duration
	OverlapFrom time.Duration // start of the first overlap
	// Silence is the longest time from an answered request to the next one, or to the end of the window.
	Silence time.Duration
	// Coarsest is the longest time between two requests: shorter events may have been missed.
	Coarsest time.Duration
}

// Claims returns the result for requests in w. Like the gap of connections, the silence counts from the last answer before the window, if
// there is one.
func (s *Series) Claims(w Window) Claims {
	out := Claims{ByMAC: map[string]int{}}
	answered := time.Duration(-1)
	by := "" // holder at the last answered request
	s.each(func(e Event) {
		if e.Kind == Ready {
			if answered < 0 {
				answered = max(e.At, w.From)
			}
			return
		}
		if e.Kind != Answers || e.Start > w.To {
			return
		}
		if e.Start < w.From {
			if len(e.Answered) > 0 {
				answered = e.Start
				if !slices.Contains(e.Answered, by) {
					by = e.Answered[0]
				}
			}
			return
		}
		out.Coarsest = max(out.Coarsest, min(e.At, w.To)-e.Start)
		if len(e.Answered) > 0 {
			if answered >= 0 {
				out.Silence = max(out.Silence, e.Start-answered)
			}
			answered = e.Start
			if !slices.Contains(e.Answered, by) {
				if by != "" {
					out.Changes++
				}
				by = e.Answered[0]
			}
		}
		if e.At > w.To {
			return
		}
		out.Requests++
		for _, m := range e.MACs {
			out.ByMAC[m]++
		}
		if len(e.MACs) == 0 {
			out.Nobody++
		}
		if len(e.Answered) > 1 {
			if out.Several++; out.Several == 1 {
				out.OverlapFrom = e.Start
			}
			out.Overlap += e.At - e.Start
		}
		out.Last = e.MACs
	})
	if answered >= 0 {
		out.Silence = max(out.Silence, w.To-answered)
	}
	return out
}

// Wrong returns the number of requests in w during which a host that right does not accept claimed the address, and the time of the last
// one; 0 if there is none. right must not call s.
func (s *Series) Wrong(w Window, right func(mac string) bool) (n int, last time.Duration) {
	s.each(func(e Event) {
		if e.Kind != Answers || e.Start < w.From || e.Start > w.To || e.At > w.To {
			return
		}
		if slices.ContainsFunc(e.MACs, func(m string) bool { return !right(m) }) {
			n, last = n+1, max(last, e.Start)
		}
	})
	return n, last
}

// Most formats counts such as "3 timeout, 1 refused", most frequent first.
func Most(counts map[string]int, format func(string, int) string) string {
	keys := make([]string, 0, len(counts))
	for k := range counts {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) })
	parts := make([]string, len(keys))
	for i, k := range keys {
		parts[i] = format(k, counts[k])
	}
	return strings.Join(parts, ", ")
}
