package incident

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/controller/pager/plannedwork"
	"github.com/drover-lb/drover/internal/problem"
)

// Kinds of problems by their part in an incident.
var (
	// ofServers and ofNodes mean that a host, or a program on it, has failed.
	ofServers = []*problem.Kind{problem.ServerDown, problem.PoolImpaired, problem.ServerUnreachable, problem.PortClosed}
	ofNodes   = []*problem.Kind{problem.StandbyUnavailable, problem.DistributorDown, problem.TrackerFails, problem.Routing,
		problem.DirectorBlind}
	// ofServices and ofVIPs usually follow from another problem.
	ofServices = []*problem.Kind{problem.ServiceDown, problem.PoolDown, problem.NoRedundancy, problem.ClientsFailing,
		problem.ClientsRefused, problem.ServersUnreachable, problem.ReturnPath, problem.BackupInUse}
	ofVIPs = []*problem.Kind{problem.VIPDown, problem.NoActive, problem.QuorumAtRisk, problem.FailoverAtRisk, problem.WithoutMajority,
		problem.PortDown, problem.NoListeners, problem.VIPUnreachable, problem.ClientsMissing}
)

// neverPlanned has the subjects of problems that look like planned work, although it has failed.
var neverPlanned = []string{problem.ByFailover, problem.ByReboot, problem.ByRestarts}

// maxKey limits a key, in bytes. PagerDuty accepts 255, including a slash and the label of the cluster, which may have 127.
const maxKey = 127

// finding is a problem with its place in an incident. For an outage, it is the first of all problems with the same loss.
type finding struct {
	problem.Problem
	id      string // identifies it across evaluations and directors
	key     string // of its incident, unless that is open or shared
	subject string // what has failed; "" for a consequence or an outage
	order   int    // outages first, then causes, then consequences
	planned bool
	overdue bool          // it is planned work, which pages after delay
	delay   time.Duration // for which it must last

	loss   loss
	others []problem.Problem // of the same outage
}

func (f *finding) problems() []problem.Problem {
	return append([]problem.Problem{f.Problem}, f.others...)
}

// isServer reports whether f is the lesser finding about a real server that has failed in one service or pool.
func (f *finding) isServer() bool { return f.Server != "" && f.Is(ofServers...) && !f.isOutage() }

// has reports whether any problem of a finding is of one of the kinds.
func (f *finding) has(kinds ...*problem.Kind) bool {
	return f.Is(kinds...) || slices.ContainsFunc(f.others, func(p problem.Problem) bool { return p.Is(kinds...) })
}

// findings returns the problems that can be part of an incident. A critical problem is an outage, and also a lesser finding, so that an
// incident which it has opened while it was degraded stays open.
func (s *Site) findings(hosts *hosts) []finding {
	var causes, consequences []finding
	seen := make(map[string]bool)
	for i := range s.Problems {
		p := &s.Problems[i]
		if p.Severity == problem.Notice || p.Is(problem.Handover) {
			continue
		}
		for _, f := range s.withOverdue(s.classify(p, hosts)) {
			switch {
			case seen[f.id]: // the most severe one is first
			case f.subject == "":
				consequences = append(consequences, f)
			default:
				causes = append(causes, f)
			}
			seen[f.id] = true
		}
	}
	all := slices.Concat(outagesOf(s.Problems), causes, consequences)
	for i := range all {
		all[i].order = i
	}
	return all
}

// classify returns the lesser finding for a problem; one for each voter that it misses.
func (s *Site) classify(p *problem.Problem, hosts *hosts) []finding {
	f := finding{Problem: *p, id: fmt.Sprint(p.Key()), key: p.Code}
	if !slices.Contains(neverPlanned, p.Subject) {
		f.planned = s.Work.Explains(p)
		if p.Kind().Routine && !hosts.absent(p.Node) {
			f.delay = restartTime
		}
	}
	switch {
	case p.Is(problem.QuorumAtRisk) && len(hosts.missing) > 0:
		return s.blameVoters(f, hosts)
	case f.isServer():
		server := s.Servers.Get(p.Server)
		f.id, f.subject, f.key = serverID(p)+" in "+objectOf(p), server.Node, hosts.key(server.Node, server.Address)
	case p.Is(ofNodes...) && p.Node != "", p.Subject == problem.ByRestarts:
		f.key, f.subject = hosts.key(p.Node, netip.Addr{}), p.Node
	case p.OfCertificate():
		f.key, f.subject = "certificate/"+p.Subject, p.Code
	case p.Is(ofServices...) && cmp.Or(p.Service, p.Pool) != "":
		f.key = objectOf(p)
	case p.Is(problem.NoActive) && isVacant(s.Cluster):
		f.key = problem.VIPDown.Code
	case p.Is(ofServices...), p.Is(ofVIPs...):
	default:
		f.subject = f.id
	}
	return []finding{f}
}

// serverID identifies the failure of a real server in all of its services and pools.
func serverID(p *problem.Problem) string { return "server " + p.Code + " " + p.Server }

// blameVoters attributes a missing vote to the hosts of the voters, since a witness has no problem of its own.
func (s *Site) blameVoters(f finding, hosts *hosts) (out []finding) {
	for _, m := range hosts.missing {
		x := f
		x.id, x.key, x.subject = "vote "+m.Name, hosts.key(m.Name, netip.Addr{}), m.Name
		x.planned = s.Work.Explains(new(problem.StandbyUnavailable.New(problem.Details{Node: m.Name})))
		if hosts.absent(m.Name) {
			x.delay = 0
		}
		if m.Role != cluster.Director.String() {
			x.Text, x.Cause = "voter "+m.Name+" is missing, so "+f.Text, m.Absence()+"; "+f.Cause
		}
		out = append(out, x)
	}
	return out
}

// withOverdue appends a finding for planned work that pages if it lasts.
func (s *Site) withOverdue(list []finding) []finding {
	f := list[0]
	if !f.planned {
		return list
	}
	if p, ok := s.Work.Overdue(&f.Problem); ok {
		f.Problem, f.id, f.planned, f.overdue, f.delay = p, "overdue "+f.id, false, true, plannedwork.MaxWithoutRedundancy
		list = append(list, f)
	}
	return list
}

// objectOf returns the service, the pool or the VIP of a problem, as in a key; "" if it has none.
func objectOf(p *problem.Problem) string {
	switch {
	case p.Service != "":
		return "service/" + p.Service
	case p.Pool != "":
		return "pool/" + p.Pool
	case p.VIP != "":
		return "vip/" + p.VIP
	}
	return ""
}

func limitKey(key string) string {
	if len(key) <= maxKey {
		return key
	}
	return fmt.Sprintf("%.8s/%x", key, sha256.Sum256([]byte(key)))
}
