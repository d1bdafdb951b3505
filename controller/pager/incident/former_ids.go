package incident

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/internal/problem"
)

// idOf returns the ID of the finding that a watch observes. Release 0.10 gives the loss of a port the ID of the whole VIP, whose loss
// must still page; until it is adopted, such a watch represents an unknown port.
func idOf(w *watch) string {
	if w.Finding != "" {
		return w.Finding
	}
	kind := problem.Kind{Code: w.Code}
	p := kind.New(problem.Details{VIP: w.VIP})
	if p.Is(problem.PortDown, problem.NoListeners, problem.ClientsFailing) && parseLoss(w.ID) == (loss{objectOf(&p), true}) {
		return lossOfPort(&p).key()
	}
	return w.ID
}

// formerID returns the ID that release 0.10 gives a problem of a finding. Its watches have no other.
func (f *finding) formerID(p *problem.Problem) string {
	switch {
	case f.isOutage():
		return formerLoss(p).key()
	case f.isServer() && !f.overdue:
		return serverID(p)
	}
	return f.id
}

// formerLoss is [lossOf] of release 0.10.
func formerLoss(p *problem.Problem) loss {
	total := p.Total || p.AllClients || p.Is(problem.ServiceDown, problem.VIPDown, problem.PortDown, problem.NoListeners)
	return loss{cmp.Or(objectOf(p), lossOf(p).object), total}
}

// adopt links the watches of earlier releases to the findings that they mean, and reports whether it has changed any. These keep their IDs,
// so they also end correctly after a downgrade.
func (l *ledger) adopt(findings []finding) (changed bool) {
	var waiting []*incident
	watched := make(map[string]bool)
	for _, in := range l.open() {
		for i := range in.Problems {
			watched[in.Problems[i].Finding] = true
		}
		if slices.ContainsFunc(in.Problems, func(w watch) bool { return w.Finding == "" }) {
			in.Problems, waiting = slices.Clone(in.Problems), append(waiting, in)
		}
	}
	if len(waiting) == 0 {
		return false
	}
	byID := byFormerID(findings)
	link := func(fits func(*incident, *finding) bool) {
		for _, in := range waiting {
			for i := range in.Problems {
				w := &in.Problems[i]
				if w.Finding != "" {
					continue
				}
				candidates := slices.DeleteFunc(slices.Clone(byID[w.ID]), func(f *finding) bool { return !fits(in, f) })
				if f := meantBy(w, candidates); f != nil {
					w.Finding, watched[f.id], changed = f.id, true, true
				}
			}
		}
	}
	// The outages of several ports have one former ID. Each belongs to the incident that is named after it, or otherwise to any one.
	link(func(in *incident, f *finding) bool {
		return !watched[f.id] && f.id == keySuffix.ReplaceAllString(in.Key, "")
	})
	link(func(_ *incident, f *finding) bool { return !watched[f.id] || !f.loss.isPort() })
	return changed
}

func byFormerID(findings []finding) map[string][]*finding {
	out := make(map[string][]*finding)
	for i := range findings {
		f := &findings[i]
		for _, p := range f.problems() {
			id := f.formerID(&p)
			out[id] = append(out[id], f)
		}
	}
	return out
}

// meantBy returns the smallest finding with the code and the service or pool of a watch; nil if there is none.
func meantBy(w *watch, candidates []*finding) *finding {
	for _, f := range slices.Backward(candidates) {
		sameObject := w.Server == "" || (w.Service == f.Service && w.Pool == f.Pool)
		if sameObject && f.has(&problem.Kind{Code: w.Code}) {
			return f
		}
	}
	return nil
}

// withFormerReceipts completes an open incident that an earlier release has stored on a director. Its author has usually delivered it.
func withFormerReceipts(in incident, director string) incident {
	if in.IsOpen() && in.Author == director && len(in.Receipts) == 0 {
		for _, sink := range in.Delivered {
			in.Receipts = append(in.Receipts, receipt{Sink: sink, Director: director, Tried: in.Message, Accepted: in.Message, Open: true})
		}
	}
	return in
}
