// Package verdict decides whether clients are served, and whether they would still be after one more failure. The status headline, drover
// status --check, the web page, the metrics and the notifications all use it.
//
// The functions are pure, and their inputs are responses of the API, so that the command line can also evaluate a daemon of an earlier
// version.
package verdict

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// Site is everything that a director knows about its site.
type Site struct {
	Cluster  *api.Cluster
	Local    *directorstatus.Status
	Services *api.Services
	Now      time.Time
	// Tally replaces Services unless it is nil.
	Tally *Tally
}

// age returns the time since t, in whole seconds.
func (s *Site) age(t time.Time) time.Duration { return s.Now.Sub(t).Round(time.Second) }

// Of returns the verdict on a site.
func Of(s *Site) admin.Verdict {
	if s.Tally == nil {
		s = new(*s)
		s.Tally = new(Tally)
		for i := range s.Services.Services {
			s.Tally.Add(&s.Services.Services[i])
		}
	}
	var r report
	vips := s.VIPs()
	s.checkVIPs(&r, vips)
	s.checkElection(&r)
	s.checkRouters(&r)
	s.checkServices(&r)
	s.checkDistributors(&r)
	s.checkDirector(&r)
	s.checkTrackers(&r)
	checkHooks(&r, s.Cluster.Node, s.Cluster.Hooks)
	s.checkHostFiles(&r)
	s.checkReported(&r)
	if len(vips) == 0 && len(s.Tally.endpoints) == 0 && len(s.Pools()) == 0 && s.Cluster.SpecUnknown == "" {
		r.add(problem.Empty, problem.Details{Text: "there are no VIPs and no services",
			Fix: "define them with drover apply -f FILE, or in the director's file"})
	}
	v := r.verdict(s.counts(vips))
	switch {
	case !s.Local.Ready:
		v.State, v.Summary = admin.Undetermined, "starting"
	case s.Cluster.SpecUnknown != "":
		v.State, v.Summary = admin.Undetermined, s.Cluster.SpecUnknown
	}
	return v
}

// Unavailable returns the verdict on a daemon whose state cannot be determined.
func Unavailable(err error) admin.Verdict {
	return admin.Verdict{State: admin.Undetermined, Summary: phrase.Cause(err), Problems: []problem.Problem{}}
}

// Text returns the state of a verdict with its summary, such as "degraded: 1 real server out".
func Text(v *admin.Verdict) string {
	if v.Summary == "" {
		return v.State
	}
	return v.State + ": " + v.Summary
}

// CountProblems counts the problems that affect a verdict, by code and severity.
func CountProblems(v *admin.Verdict) map[[2]string]float64 {
	out := make(map[[2]string]float64)
	for i := range v.Problems {
		if p := &v.Problems[i]; p.Severity != admin.Notice {
			out[[2]string{p.Code, string(p.Severity)}]++
		}
	}
	return out
}

// Color returns the ANSI colour of a state.
func Color(state string) string {
	switch state {
	case admin.Healthy:
		return "32"
	case admin.Critical:
		return "31"
	}
	return "33"
}

// Sentence returns a problem with its cause.
func Sentence(p *problem.Problem) string {
	if p.Cause == "" {
		return p.Text
	}
	return p.Text + ": " + p.Cause
}

// InTables reports whether a problem only repeats the state of a real server, and needs no fix.
func InTables(p *problem.Problem) bool {
	return p.Is(problem.Remark) && p.Server != ""
}

// ConcernsElection reports whether epochs, leases and votes can explain a problem.
func ConcernsElection(p problem.Problem) bool {
	return p.Is(problem.VIPDown, problem.TwoActive, problem.NoActive, problem.Handover, problem.StandbyUnavailable, problem.QuorumAtRisk,
		problem.FailoverAtRisk, problem.WithoutMajority)
}

// counts describes how much of the site works.
func (s *Site) counts(vips []VIP) string {
	held, up, serving, servers := 0, s.Tally.up, s.Tally.servers.in(), len(s.Tally.servers)
	for i := range vips {
		if vips[i].Served() && vips[i].Outage == "" {
			held++
		}
	}
	text, pools := fmt.Sprintf("%d of %s served", held, phrase.Plural(len(vips), "VIP")), s.Pools()
	if n := len(s.Tally.endpoints); n > 0 {
		text += fmt.Sprintf(", %d of %s in, %d of %s in", up, phrase.Plural(n, "service"), serving, phrase.Plural(servers, "real server"))
	}
	if len(pools) > 0 {
		text += fmt.Sprintf(", %d of %s in", poolsInService(pools), phrase.Plural(len(pools), "pool"))
	}
	return text
}

// report collects problems.
type report struct {
	problems []problem.Problem
	kinds    []*problem.Kind        // of each problem
	servers  map[[2]string]repeated // see addOnce
	merged   []problem.Problem      // likewise
}

// repeated is a problem that a real server can have in several services or pools.
type repeated struct {
	index int    // in report.problems
	text  string // for the first one
	more  int
}

func (r *report) add(k *problem.Kind, p problem.Details) {
	r.problems, r.kinds = append(r.problems, k.New(p)), append(r.kinds, k)
}

// addOnce is like add, but a real server with the same problem in several services or pools counts once.
func (r *report) addOnce(k *problem.Kind, p problem.Details) {
	key := [2]string{string(cmp.Or(p.Severity, k.Severity)) + k.Phrase, p.Server}
	if x, known := r.servers[key]; known && p.Server != "" {
		if first := &r.problems[x.index]; first.Service != p.Service || first.Pool != p.Pool {
			x.more++
			r.merged = append(r.merged, k.New(p))
			others := "other service"
			if p.Service == "" {
				others = "other pool"
			}
			first.Text, r.servers[key] = fmt.Sprintf("%s (also in %s)", x.text, phrase.Plural(x.more, others)), x
		}
		return
	}
	if r.servers == nil {
		r.servers = make(map[[2]string]repeated)
	}
	r.servers[key] = repeated{index: len(r.problems), text: p.Text}
	r.add(k, p)
}

// verdict returns the state that follows from the most severe problems, and summarises them.
func (r *report) verdict(counts string) admin.Verdict {
	v := admin.Verdict{State: admin.Healthy, Counts: counts, Problems: append([]problem.Problem{}, r.problems...), Merged: r.merged}
	problem.Sort(v.Problems)
	for i := range v.Problems {
		v.Problems[i].Summary = "" // the verdict has one for all
	}
	if len(v.Problems) == 0 || v.Problems[0].Severity == admin.Notice {
		return v
	}
	v.State = string(v.Problems[0].Severity)
	var order []problem.Kind
	number := make(map[problem.Kind]int)
	for i, of := range r.kinds {
		k := problem.Kind{Severity: r.problems[i].Severity, Noun: of.Noun, Phrase: of.Phrase}
		if number[k]++; number[k] == 1 && string(k.Severity) == v.State {
			order = append(order, k)
		}
	}
	parts := make([]string, len(order))
	for i, k := range order {
		parts[i] = k.Summarize(number[k])
	}
	v.Summary = strings.Join(parts, ", ")
	return v
}
