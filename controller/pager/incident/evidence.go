package incident

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// maxWithoutEvidence is how long an incident waits for a served client or a returned echo.
const maxWithoutEvidence = 24 * time.Hour

// isSymptom reports whether only clients or echoes show a problem, so that it disappears without them, and with a restart.
func isSymptom(p *problem.Problem) bool {
	ofServer := p.Is(problem.ServerUnreachable) && p.VIP != "" && p.Severity == problem.Critical
	return ofServer || p.Is(problem.ClientsFailing, problem.NeverServed, problem.VIPUnreachable, problem.ReturnPath, problem.ClientsMissing)
}

// watchOf returns what any director needs to observe the end of a finding. poolSizes has the largest PoolSize of the open incidents, by
// service and pool.
func (v *inventory) watchOf(f *finding, poolSizes map[string]int) watch {
	w := watch{ID: f.formerID(&f.Problem), Finding: f.id, Code: f.Code, Severity: f.Severity, Subject: f.subject, VIP: f.VIP,
		Service: f.Service, Pool: f.Pool, Symptoms: symptomsOf(f, nil)}
	if f.loss.isPort() {
		w.Port = f.Port
	}
	switch {
	case f.isServer():
		w.Server = f.Server
		if !v.isMember(&w) && f.Subject != problem.ByReboot {
			break
		}
		c, _ := v.capacity(&w)
		if f.Subject == problem.ByReboot {
			c.Size++
		}
		w.PoolSize = max(1, c.Size, poolSizes[objectOf(&f.Problem)]) // servers that have failed earlier may have left
	case v.isReportedBy(f):
		w.Reporter = f.Node
	}
	return w
}

// symptomsOf returns known with the codes of the symptoms in a finding.
func symptomsOf(f *finding, known []string) []string {
	for _, p := range f.problems() {
		if isSymptom(&p) {
			known = union(known, []string{p.Code})
		}
	}
	return known
}

// isReportedBy reports whether a problem disappears with its node, although that repairs nothing.
func (v *inventory) isReportedBy(f *finding) bool {
	if f.overdue { // only a running director announces its maintenance
		return f.Is(problem.StandbyUnavailable)
	}
	aboutAbsence := f.Is(problem.StandbyUnavailable, problem.DistributorDown) || f.Is(ofVIPs...) || f.Is(ofServices...)
	endsWithFailover := f.isOutage() && !f.OfCertificate()
	return !aboutAbsence && !endsWithFailover && v.hosts.alive(f.Node)
}

// outcome is the evidence about a problem that is absent, or whose real server has been replaced.
type outcome struct {
	ended    bool
	text     string // why it has ended; may be ""
	replaced bool
}

func ended(format string, args ...any) outcome {
	return outcome{ended: true, text: fmt.Sprintf(format, args...)}
}

// outcomeOf returns the evidence about a problem that the verdict no longer has.
func (v *inventory) outcomeOf(w *watch, e *entry) outcome {
	o := v.observe(w, e)
	limit, name := maxWithoutEvidence, ""
	if w.Server != "" || w.Reporter != "" {
		limit, name = v.ForgetAfter, " (forget_after)"
	}
	if !o.ended && !w.Unobserved.IsZero() && v.Time.Sub(w.Unobserved) >= limit {
		return ended("no repair was observed within %s%s", limit, name)
	}
	return o
}

func (v *inventory) observe(w *watch, e *entry) outcome {
	c, exists := Capacity{Serves: true}, true
	if w.Service != "" || w.Pool != "" {
		c, exists = v.capacity(w)
	}
	o := outcome{ended: true}
	switch {
	case w.Deleted:
		return ended("%s was deleted", cmp.Or(w.Server, w.Reporter))
	case !exists:
		return ended("%s has left the specification", cmp.Or(w.Service, w.Pool))
	case w.VIP != "" && !slices.ContainsFunc(v.Spec.VIPs, func(x spec.VIP) bool { return x.Prefix.Addr().String() == w.VIP }):
		return ended("%s has left the specification", w.VIP)
	case w.Server != "":
		o = v.observeServer(w)
	case w.Reporter != "":
		o = v.observeReporter(w.Reporter)
	case !c.Serves && (e.isOutage() || e.Is(ofServices...)): // an outage hides the lesser problems of its service
		return outcome{}
	case c.HasFaulty && e.Is(problem.NoRedundancy):
		return outcome{}
	}
	for _, code := range w.Symptoms {
		if !slices.Contains(e.disproved, code) && !v.disproves(code, w) {
			return outcome{}
		}
		e.disproved = union(e.disproved, []string{code})
	}
	return o
}

func (v *inventory) observeServer(w *watch) outcome {
	state := v.presenceOf(w)
	if state == serving {
		return ended("%s serves again", w.Server)
	}
	if o := v.replacement(w); o.ended {
		return o
	}
	if state == notServing || (w.PoolSize > 0 && !v.hosts.alive(w.Server)) { // a pool forgets the members that have left
		return outcome{}
	}
	return ended("%s has left the specification", w.Server)
}

// replacement returns an end if other members have taken the place of one whose agent is gone.
func (v *inventory) replacement(w *watch) outcome {
	if w.PoolSize == 0 || v.hosts.alive(w.Server) {
		return outcome{}
	}
	c, _ := v.capacity(w)
	if c.Working < w.PoolSize {
		return outcome{}
	}
	o := ended("%s was replaced: %s has %s again", w.Server, cmp.Or(w.Service, w.Pool), phrase.Plural(c.Working, "working real server"))
	o.replaced = true
	return o
}

func (v *inventory) observeReporter(name string) outcome {
	switch m := v.hosts.members[name]; {
	case v.hosts.alive(name):
		return outcome{ended: true}
	case m != nil && m.Role == cluster.Director.String() && !slices.Contains(v.Cluster.Directors, name):
		return ended("%s has left the cluster", name)
	}
	return outcome{}
}

// disproves reports whether a client or an echo shows that a symptom has ended.
func (v *inventory) disproves(code string, w *watch) bool {
	vip, err := netip.ParseAddr(w.VIP)
	if err != nil { // a distributor has seen requests fail
		return w.Pool == "" || slices.ContainsFunc(v.distributors, func(m *api.Member) bool {
			rates := m.Distributor.Requests
			hasRequests := rates[w.Pool] > 0 || len(rates) == gossip.MaxRates
			fails := slices.ContainsFunc(m.Distributor.PoolStates, func(p gossip.PoolState) bool { return p.Name == w.Pool && p.Failing })
			return m.State == cluster.Alive.String() && hasRequests && !fails
		})
	}
	clients := v.Clients()
	switch code {
	case problem.VIPUnreachable.Code, problem.ClientsMissing.Code:
		return clients.Reachable[vip] || clients.HasServed(vip, w.Service, code == problem.VIPUnreachable.Code)
	case problem.ReturnPath.Code:
		return clients.Replying[vip] || clients.HasServed(vip, w.Service, true)
	}
	if w.Port != 0 {
		return clients.HasServedPort(netip.AddrPortFrom(vip, w.Port))
	}
	return clients.HasServed(vip, w.Service, false)
}

// awaitedBy returns the evidence that the end of an incident needs; "" unless all of its problems are unobserved.
func awaitedBy(in *incident) string {
	if len(in.Problems) == 0 || slices.ContainsFunc(in.Problems, func(w watch) bool { return w.Unobserved.IsZero() }) {
		return ""
	}
	switch w := &in.Problems[0]; {
	case w.Code == problem.NoRedundancy.Code:
		return cmp.Or(w.Service, w.Pool) + " has redundancy again"
	case w.Server != "":
		return fmt.Sprintf("%s serves again, is replaced, or is deleted with drover server delete %[1]s", w.Server)
	case w.Reporter != "":
		return fmt.Sprintf("%s runs again, or is deleted with drover server delete %[1]s", w.Reporter)
	}
	return "clients are served"
}
