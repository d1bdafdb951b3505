package incident

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/internal/problem"
)

// idOf returns the ID of the finding that a watch observes.
func idOf(w *watch) string { return cmp.Or(w.Finding, w.ID) }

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
	var byID map[string][]*finding
	for _, in := range l.incidents {
		for i, w := range in.Problems {
			if w.Finding != "" {
				continue
			}
			if byID == nil {
				byID = byFormerID(findings)
			}
			if f := meantBy(&w, byID[w.ID]); f != nil {
				in.Problems, changed = slices.Clone(in.Problems), true
				in.Problems[i].Finding = f.id
			}
		}
	}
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
