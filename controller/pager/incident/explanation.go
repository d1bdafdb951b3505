package incident

import (
	"slices"

	"github.com/drover-lb/drover/internal/problem"
)

// maxUnindexed limits the problems without a service or pool among which an explanation is sought.
const maxUnindexed = 100

// reported has the problems that a message covers, to find the one that explains another.
type reported struct {
	byObject  map[string][]*entry // outages, and the last failed real server, by their services, pools and VIPs
	byKey     map[string][]*entry // lesser problems
	unindexed []*entry            // outages of VIPs, causes, and problems of nodes
	hosts     *hosts
}

func newReported(h *hosts) *reported {
	return &reported{byObject: make(map[string][]*entry), byKey: make(map[string][]*entry), hosts: h}
}

// objects returns the keys of the service or pool and the VIP that a problem affects.
func (f *finding) objects() (out []string) {
	if f.VIP != "" {
		out = append(out, "vip/"+f.VIP)
	}
	if object := objectOf(&f.Problem); object != "" {
		out = append(out, object)
	}
	return out
}

func (r *reported) add(x *entry) {
	if !x.isOutage() {
		r.byKey[x.key] = append(r.byKey[x.key], x)
	}
	for _, object := range x.objects() {
		list := r.byObject[object]
		if x.isServer() {
			list = slices.DeleteFunc(list, (*entry).isServer)
		}
		r.byObject[object] = append(list, x)
	}
	if !x.isServer() {
		r.unindexed = append(r.unindexed[max(0, len(r.unindexed)-maxUnindexed):], x)
	}
}

// explanation returns the reported problem that makes a message about e needless, an outage if possible; nil if there is none.
func (r *reported) explanation(e *entry) (found *entry) {
	var candidates []*entry
	for _, object := range e.objects() {
		candidates = append(candidates, r.byObject[object]...)
	}
	for _, x := range append(candidates, r.unindexed...) {
		switch {
		case x.isOutage() && e.isOutage():
			if x.includesOutage(e) {
				return x
			}
		case x.isOutage():
			if !e.first.After(x.last) && x.outageExplains(e, r.hosts) {
				return x
			}
		case !e.isOutage() && x.lesserExplains(e):
			found = x
		}
	}
	return found
}

// incidentOf returns the open incident of the failure to which a lesser problem belongs; nil if there is none. That has the same key, and
// the same subject or about the same beginning: the programs of a host are found to have failed seconds apart.
func (r *reported) incidentOf(e *entry) *incident {
	for _, x := range r.byKey[e.key] {
		sameSubject := e.subject != "" && e.subject == x.subject && !r.isPartOfOutage(x)
		together := x.present && e.beganWith(x)
		if x.incident != nil && (sameSubject || together) {
			return x.incident
		}
	}
	return nil
}

// isPartOfOutage reports whether a lesser problem is a real server of a service or pool that has none left. Its incident then says nothing
// about the rest of the host.
func (r *reported) isPartOfOutage(e *entry) bool {
	isOut := func(x *entry) bool { return x.isOutage() && x.has(problem.ServiceDown, problem.PoolDown) }
	return e.isServer() && slices.ContainsFunc(r.byObject[objectOf(&e.Problem)], isOut)
}

// beganWith reports whether two problems have begun close enough to have one cause.
func (e *entry) beganWith(x *entry) bool { return e.first.Sub(x.first).Abs() <= togetherTime }

// includesOutage reports whether the clients that fail in another outage are among those of this one.
func (e *entry) includesOutage(other *entry) bool {
	switch {
	case slices.Contains(other.wider(), e.loss):
		return true
	case !e.present, e.loss == other.loss:
		return false
	case e.loss.isPort():
		return e.extendsTo(other)
	case e.loss == loss{"vip/" + other.VIP, true}:
		return !other.has(problem.ServiceDown)
	case other.loss.total || !e.beganWith(other):
		return false
	}
	return e.mayCause(&other.finding) || other.mayCause(&e.finding)
}

// extendsTo reports whether the loss of a port is the same failure as another outage at its VIP.
func (e *entry) extendsTo(other *entry) bool {
	switch smaller := other.loss.isPort() || !other.loss.total; {
	case !smaller, e.VIP != other.VIP:
		return false
	case e.Is(problem.NoListeners): // its ports are unknown
		return e.beganWith(other) || !other.has(problem.PortDown)
	}
	return e.Total && e.beganWith(other)
}

// outageExplains reports whether a lesser problem is a cause, a part or a consequence of an outage.
func (e *entry) outageExplains(lesser *entry, h *hosts) bool {
	shared, together := e.sharesObject(&lesser.finding), e.beganWith(lesser)
	ofDirectors := together && e.has(problem.VIPDown, problem.PortDown, problem.NoListeners, problem.TwoActive)
	switch {
	case lesser.overdue:
		return false
	case lesser.isServer() && shared:
		return together || e.has(problem.ServiceDown, problem.PoolDown)
	case lesser.isServer():
		onLostHost := ofDirectors && h.hasLostVoter(lesser.key)
		return onLostHost || (together && e.causesFailureOf(lesser))
	case lesser.subject == "" && shared:
		return true
	case lesser.concernsElection():
		return ofDirectors
	}
	return together && lesser.mayCause(&e.finding)
}

// concernsElection reports whether a lesser problem can be why a VIP has no working director.
func (f *finding) concernsElection() bool {
	return f.Is(problem.StandbyUnavailable, problem.TrackerFails, problem.DistributorDown, problem.QuorumAtRisk, problem.FailoverAtRisk,
		problem.NoActive, problem.WithoutMajority)
}

// lesserExplains reports whether a lesser problem can be the cause of another one.
func (e *entry) lesserExplains(other *entry) bool {
	switch {
	case other.overdue:
		return false
	case e.isServer() && other.Is(problem.NoRedundancy):
		return e.sharesObject(&other.finding)
	case !e.beganWith(other):
		return false
	case other.subject != "":
		return e.causesFailureOf(other)
	case e.concernsElection():
		return other.Is(ofVIPs...)
	case e.subject == "", e.isServer():
		return e.sharesObject(&other.finding)
	}
	return e.mayCause(&other.finding)
}

// mayCause reports whether f is a cause that can affect the service, pool or VIP of another problem.
func (f *finding) mayCause(other *finding) bool {
	switch {
	case !f.IsCause():
		return false
	case f.OfCertificate():
		return other.has(problem.ClientsFailing)
	case f.Is(problem.Storage, problem.NameConflict, problem.VIPStatic):
		return other.has(ofVIPs...)
	}
	return (f.Service == "" && f.Pool == "") || f.sharesObject(other)
}

// causesFailureOf reports whether f can be why a real server or a node has failed.
func (f *finding) causesFailureOf(other *entry) bool {
	switch {
	case !f.IsCause():
		return false
	case other.isServer():
		return f.Node == other.subject || f.sharesObject(&other.finding)
	}
	return other.Is(ofNodes...) && other.Node == f.Node
}

// sharesObject reports whether two problems are about the same service or pool, or about the same VIP unless their services differ.
func (f *finding) sharesObject(other *finding) bool {
	mine, theirs := objectOf(&f.Problem), objectOf(&other.Problem)
	return slices.Contains(f.objects(), theirs) || slices.Contains(other.objects(), mine)
}
