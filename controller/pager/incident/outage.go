package incident

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/internal/problem"
)

// Prefixes of the keys of outages.
const (
	totalPrefix   = "outage/"
	partialPrefix = "partial-outage/"
)

// loss is what clients lose in an outage. The zero value belongs to a lesser problem.
type loss struct {
	object string // as from objectOf; otherwise a certificate, or the code of the problem
	total  bool   // all of its clients fail
}

func (l loss) key() string {
	if l.total {
		return totalPrefix + l.object
	}
	return partialPrefix + l.object
}

func lossOf(p *problem.Problem) loss {
	l := loss{object: objectOf(p)}
	l.total = p.Total || p.AllClients || p.Is(problem.ServiceDown, problem.VIPDown, problem.PortDown, problem.NoListeners)
	if l.object == "" && p.OfCertificate() {
		l.object = "certificate/" + p.Subject
	}
	l.object = cmp.Or(l.object, p.Code)
	return l
}

func (f *finding) isOutage() bool { return f.loss != loss{} }

// outagesOf returns one finding for each loss. Those that name best what clients lose are first.
func outagesOf(problems []problem.Problem) (out []finding) {
	index := make(map[loss]int)
	for i := range problems {
		p := &problems[i]
		if p.Severity != problem.Critical {
			continue
		}
		l := lossOf(p)
		if j, known := index[l]; known {
			out[j].others = append(out[j].others, *p)
			continue
		}
		index[l] = len(out)
		out = append(out, finding{Problem: *p, id: l.key(), key: l.key(), loss: l})
	}
	slices.SortStableFunc(out, func(a, b finding) int { return a.vagueness() - b.vagueness() })
	return out
}

// vagueness ranks outages: the loss of a VIP includes its services, and a critical cause may not name any clients.
func (f *finding) vagueness() int {
	switch {
	case objectOf(&f.Problem) == "":
		return 3
	case !f.loss.total:
		return 2
	case f.Service != "" || f.Pool != "":
		return 1
	}
	return 0
}
