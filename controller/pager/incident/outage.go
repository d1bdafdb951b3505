package incident

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/problem"
)

// Prefixes of the keys of outages.
const (
	totalPrefix   = "outage/"
	partialPrefix = "partial-outage/"
)

// Prefixes of the objects of losses that are a whole part of something: a port of a VIP, and the new clients of a service.
const (
	portPrefix       = "port/"
	newClientsPrefix = "new-clients/"
)

// loss is what clients lose in an outage. Losses of different sizes differ, so that a larger one always pages.
// The zero value belongs to a lesser problem.
type loss struct {
	object string // as from objectOf; otherwise a part of that, a certificate, or the code of the problem
	total  bool   // all of its clients fail
}

func (l loss) key() string {
	if l.total {
		return totalPrefix + l.object
	}
	return partialPrefix + l.object
}

// parseLoss is the inverse of [loss.key]. It returns the zero value for another text.
func parseLoss(key string) loss {
	if object, ok := strings.CutPrefix(key, totalPrefix); ok {
		return loss{object, true}
	}
	if object, ok := strings.CutPrefix(key, partialPrefix); ok {
		return loss{object, false}
	}
	return loss{}
}

func (l loss) isPort() bool { return strings.HasPrefix(l.object, portPrefix) }

func (l loss) isPart() bool { return l.isPort() || strings.HasPrefix(l.object, newClientsPrefix) }

func lossOf(p *problem.Problem) loss {
	object := objectOf(p)
	switch {
	case p.AllClients, p.Is(problem.ServiceDown):
		return loss{object, true}
	case p.Is(problem.ClientsRefused):
		return loss{newClientsPrefix + p.Service, true}
	case p.WholePort, p.Is(problem.NoListeners) && p.VIP != "":
		return lossOfPort(p)
	case object == "" && p.OfCertificate():
		object = "certificate/" + p.Subject
	}
	return loss{cmp.Or(object, p.Code), p.Total || p.Is(problem.VIPDown, problem.NoListeners)}
}

// lossOfPort returns the loss of all clients at the port of a problem. A distributor that is down names no port.
func lossOfPort(p *problem.Problem) loss {
	if p.Port == 0 {
		return loss{portPrefix + p.VIP, true}
	}
	return loss{portPrefix + net.JoinHostPort(p.VIP, strconv.Itoa(int(p.Port))), true}
}

// wider returns the larger losses of the same service, pool or VIP that include an outage.
func (f *finding) wider() []loss {
	switch {
	case f.loss.isPart():
		return []loss{{objectOf(&f.Problem), true}}
	case f.loss.total, !f.isOutage():
		return nil
	}
	out := []loss{{f.loss.object, true}, {newClientsPrefix + f.Service, true}}
	if f.Port != 0 && !slices.ContainsFunc(f.others, func(p problem.Problem) bool { return p.Port != f.Port }) {
		out = append(out, lossOfPort(&f.Problem))
	}
	return out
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

// vagueness ranks outages: the loss of a VIP includes its services and ports, and a critical cause may not name any clients.
func (f *finding) vagueness() int {
	switch {
	case objectOf(&f.Problem) == "":
		return 5
	case !f.loss.total:
		return 4
	case f.loss.isPart():
		return 2 + int(min(f.Port, 1))
	case f.Service != "" || f.Pool != "":
		return 1
	}
	return 0
}
