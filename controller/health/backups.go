package health

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// entry is a real server in the kernel's table, as [Facts.Weight] returns it.
type entry struct {
	weight uint32
	in     bool
}

func hasBackups(svc *spec.Service) bool {
	return slices.ContainsFunc(svc.RealServers, func(r spec.RealServer) bool { return r.Backup })
}

// selectBackups takes the weights from the backup servers that are not needed. The table decides this instead of the engine, so that a
// backup server takes over in the same pass in which the drain of the last other server begins. listed is the service in the kernel, and
// may be nil.
func selectBackups(svc *spec.Service, results *Service, listed *plan.Service, entries []entry) {
	needed, chosen := needsBackups(svc, results, listed, entries), false
	for j := range svc.RealServers {
		e := &entries[j]
		switch {
		case !svc.RealServers[j].Backup || e.weight == 0:
		case needed && (!chosen || !svc.OneBackup):
			chosen = true
		default:
			// UDP flows last as long as their senders keep sending, so they only return to the other servers if this one is removed.
			e.weight, e.in = 0, e.in && svc.Transport() != ipvs.UDP
		}
	}
}

// needsBackups reports whether no other server gets clients. Backup servers do not start while another one has no result yet: after a
// start, they would get the clients only because their checks have ended first.
func needsBackups(svc *spec.Service, results *Service, listed *plan.Service, entries []entry) bool {
	pending, active := false, false
	for j := range svc.RealServers {
		switch r := &svc.RealServers[j]; {
		case r.Backup && listed != nil:
			d := listed.Find(r.DestKey)
			active = active || (d != nil && d.Weight > 0)
		case r.Backup:
		case entries[j].in && entries[j].weight > 0:
			return false
		default:
			pending = pending || (r.InForce() > 0 && results.Servers[r.DestKey].State == Unknown)
		}
	}
	return active || !pending
}

// serving reports whether a backup server, or with backup false another one, is up or spared, and has a weight.
func (p *pool) serving(inputs []Input, backup bool) bool {
	for i := range inputs {
		m := &p.members[i]
		if healthy := m.state == Up || m.Spared; healthy && inputs[i].Weight > 0 && inputs[i].Backup == backup {
			return true
		}
	}
	return false
}

// releaseInTurn releases the regular servers, and the backup servers only if that leaves none serving. It reports whether that is the case,
// and whether a backup server then serves.
func (p *pool) releaseInTurn(h *spec.Health, inputs []Input, now time.Time) (onlyBackups, onBackups bool) {
	p.release(h, inputs, now, false)
	if p.serving(inputs, false) {
		return false, false
	}
	p.release(h, inputs, now, true)
	return true, p.serving(inputs, true)
}

func (m *member) countsForQuorum(in *Input, kept, onlyBackups bool) bool {
	healthy := m.state == Up || kept
	return healthy && (!in.Backup || onlyBackups)
}
