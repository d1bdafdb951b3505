package status

import (
	"fmt"
	"io"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/internal/phrase"
)

// maxBriefRows limits the lines for the services and real servers of a healthy site.
const maxBriefRows = 10

// printServices prints the services with their real servers. Of a large site, it only prints those that an operator may need to see.
func (v *Director) printServices(w io.Writer, brief bool) error {
	list := *v.Services
	rows, most := countRows(list.Services), limitsFor(w, v.Wide).rows
	switch {
	case v.Wide:
	case len(list.Services) > api.MaxListed, brief && len(list.Services) > maxBriefRows, !brief && rows > most+most/2:
		return v.printAffected(w, most)
	case brief && rows > maxBriefRows:
		return printServiceCounts(w, &list, v.Paint)
	}
	return services.Print(w, &list, v.Wide, v.Paint, v.Now)
}

// printAffected prints some rows of the services that have a problem, first those that do not serve. It omits the real servers that work.
func (v *Director) printAffected(w io.Writer, rows int) error {
	affected, all := v.Services.Affected, len(v.Services.Services)
	if affected == nil {
		var collected verdict.Affected
		for i := range v.Services.Services {
			collected.Add(&v.Services.Services[i])
		}
		affected = collected.Result()
	}
	fmt.Fprintf(w, "%d of %d services have no problem; drover service list shows them\n", all-affected.Count, all)
	printShares(w, v.Services.Services)
	if affected.Count == 0 {
		return nil
	}
	var shown []api.Service
	omitted := 0
	for _, s := range affected.Services {
		if rows < 2 { // a service and one of its real servers
			break
		}
		out := serversOut(s.Servers)
		s.Servers = out[:min(len(out), rows-1)]
		shown, rows, omitted = append(shown, s), rows-1-len(s.Servers), omitted+len(out)-len(s.Servers)
	}
	err := services.Print(w, &api.Services{Services: shown}, v.Wide, v.Paint, v.Now)
	if more := affected.Count - len(shown); more > 0 {
		fmt.Fprintf(w, "... and %s with problems%s\n", phrase.Plural(more, "more service"), seeWide)
	} else if omitted > 0 {
		printOmitted(w, omitted, "real server")
	} else {
		fmt.Fprintln(w, "working real servers are omitted"+seeWide)
	}
	return err
}

// serversOut returns the real servers that do not serve, first those that have failed.
func serversOut(all []api.Server) []api.Server {
	var failed, others []api.Server
	for i := range all {
		switch c := api.ConditionOf(&all[i]); {
		case c.Faulty():
			failed = append(failed, all[i])
		case c != api.Serving && c != api.Idle:
			others = append(others, all[i])
		}
	}
	return slices.Concat(failed, others)
}

func countRows(list []api.Service) (rows int) {
	for i := range list {
		rows += 1 + list[i].CountServers().All
	}
	return rows
}

// printServiceCounts prints one line for each service, without its real servers.
func printServiceCounts(w io.Writer, list *api.Services, p output.Paint) error {
	var t output.Table
	t.Row("NAME", "ADDRESS", "SCHED", "STATE", "SERVERS", "ACTIVE", "INACTIVE")
	for i := range list.Services {
		s := &list.Services[i]
		n := s.CountServers()
		servers := fmt.Sprintf("%d of %d in", n.Serving, n.All)
		t.Row(s.Name, s.Service, s.Scheduler, p.State(s.State), servers, fmt.Sprint(s.Counts.Active), fmt.Sprint(s.Counts.Inactive))
	}
	if err := t.Write(w); err != nil {
		return err
	}
	printShares(w, list.Services)
	return nil
}

// printShares prints the shares of the first services with several pools, for a list that has no rows with them.
func printShares(w io.Writer, list []api.Service) {
	shown := 0
	for i := range list {
		if s := &list[i]; len(s.Shares) > 0 && shown < maxBriefRows {
			_, _ = fmt.Fprintf(w, "shares of %s: %s\n", s.Name, api.DescribeShares(s.Shares))
			shown++
		}
	}
}
