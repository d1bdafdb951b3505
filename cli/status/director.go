// Package status prints the state of a cluster, of a standalone director, and of a host without a director.
package status

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

// Director is the data for drover status.
type Director struct {
	Cluster  *api.Cluster
	Local    *directorstatus.Status
	Services *api.Services
	Result   admin.Verdict // of the director
	Paint    output.Paint
	Now      time.Time
	Wide     bool // list all services with their traffic, and all details of the cluster
}

func (v *Director) site() *verdict.Site {
	return &verdict.Site{Cluster: v.Cluster, Local: v.Local, Services: v.Services, Now: v.Now}
}

// Print prints the verdict, all problems, the VIPs and the services. The details of the cluster follow if its election has a problem.
func (v *Director) Print(w io.Writer) error {
	st, result := v.Cluster, v.Result
	brief := result.State == admin.Healthy && !v.Wide
	fmt.Fprintln(w, v.Headline())
	v.printDrainedInPools(w)
	printProblems(w, &result, v.Wide)
	if err := cmp.Or(v.printIncidents(w), v.printVIPs(w)); err != nil {
		return err
	}
	if len(v.Services.Services) > 0 {
		fmt.Fprintln(w)
		if err := v.printServices(w, brief); err != nil {
			return err
		}
	}
	t, most := output.NewTabs(w), limitsFor(w, v.Wide)
	printDrains(t, st.Drains, most.rows, v.Now)
	printRouting(t, st, v.Now)
	printShortcuts(t, st.Shortcuts)
	if st.Mode == api.Standalone {
		if err := t.Flush(); err != nil {
			return err
		}
		_, err := fmt.Fprintf(w, "\nspec %s, read %s ago%s; drover-director %s\n", v.Local.File.Path, output.Ago(v.Now.Sub(v.Local.File.Loaded)), edited(st), v.Local.Version)
		return err
	}
	if output.SizeOf(w).Columns > 0 && !v.Wide && result.State != admin.Undetermined {
		return v.printForTerminal(t, brief)
	}
	if !brief {
		printDistributors(t, st, v.Now)
		printServers(t, st, most.rows, v.Now)
	}
	election := result.State == admin.Undetermined || st.Spec.Hash == "" || slices.ContainsFunc(result.Problems, verdict.ConcernsElection)
	if brief || !v.Wide && !election {
		v.printOverview(t)
		printLeases(t, st)
		printPreemption(t, st, v.Now)
		return t.Flush()
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	printSummary(w, st)
	printPreemption(w, st, v.Now)
	printGroups(t, st, v.Now)
	printDirectors(t, st, v.Now)
	return t.Flush()
}

// printForTerminal ends a status on a terminal, where the details of the cluster would push the problems off the screen.
func (v *Director) printForTerminal(t output.Tabs, healthy bool) error {
	v.printOverview(t)
	if healthy {
		printLeases(t, v.Cluster)
	}
	printPreemption(t, v.Cluster, v.Now)
	if slices.ContainsFunc(v.Result.Problems, verdict.ConcernsElection) {
		fmt.Fprintln(t, "drover status -o wide shows the nodes, leases and votes")
	}
	return t.Flush()
}

func printDrains(t io.Writer, drains []api.DrainedServer, most int, now time.Time) {
	if len(drains) == 0 {
		return
	}
	fmt.Fprintf(t, "\nDRAIN\tSERVICE\tSTATE\tSINCE\tTHEN\tPROGRESS\n")
	for _, d := range drains[:min(len(drains), most)] {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", strings.TrimSuffix(d.Server, ":0"), d.Service, d.State,
			output.Ago(now.Sub(d.Since)), d.Then, d.Text)
	}
	printOmitted(t, len(drains)-most, "drain")
}

// printOverview prints the state of a cluster, without the details of the election.
func (v *Director) printOverview(t io.Writer) {
	st := v.Cluster
	fmt.Fprintf(t, "\n%s", nodeCounts(st))
	if st.Spec.Version != "" {
		fmt.Fprintf(t, "; spec version %s", st.Spec.Version)
	}
	fmt.Fprintf(t, "\nGROUP\tACTIVE\tSTANDBY\n")
	for _, g := range st.Groups {
		var standby []string
		for _, m := range st.Members {
			if m.Role == "director" && m.State == "alive" && m.Name != g.Active {
				standby = append(standby, m.Name)
			}
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", g.Name, cmp.Or(g.Active, "none"), cmp.Or(strings.Join(standby, ", "), "-"))
	}
}

func (v *Director) printVIPs(w io.Writer) error {
	rows := v.site().VIPs()
	if len(rows) == 0 {
		return nil
	}
	hasService := make(map[netip.Addr]bool)
	for i := range v.Services.Services {
		hasService[v.Services.Services[i].VIP()] = true
	}
	most := limitsFor(w, v.Wide).rows
	omitted := len(rows) - most
	if omitted > 0 {
		fails := func(r verdict.VIP) bool { return !r.Served() || r.Outage != "" }
		working := slices.DeleteFunc(slices.Clone(rows), fails)
		rows = append(slices.DeleteFunc(rows, func(r verdict.VIP) bool { return !fails(r) }), working...)[:most]
	}
	t := output.Table{}
	t.Row("VIP", "DIRECTOR", "INTERFACE", "STATE", "SINCE", "REMARK")
	for _, r := range rows {
		vip, _ := netip.ParseAddr(r.Address)
		if !hasService[vip] && r.Served() && r.Remark == "" { // without a service, the holder is all that matters
			if g, _ := services.FindGroup(v.Cluster, r.Address); g != nil {
				r.Remark = strings.Join(services.WhyActive(v.Cluster, g), "; ")
			}
		}
		color, since := "31", "-"
		switch {
		case r.Served() && r.Outage != "":
			r.State, r.Remark = "failing", r.Outage
		case r.Served():
			color = "32"
		}
		if !r.Since.IsZero() {
			since = output.Ago(v.Now.Sub(r.Since))
		}
		t.Row(r.Address, cmp.Or(r.Director, "-"), cmp.Or(r.Interface, "-"), v.Paint.With(color, r.State), since, cmp.Or(r.Remark, "-"))
	}
	fmt.Fprintln(w)
	err := t.Write(w)
	printOmitted(w, omitted, "VIP")
	return err
}

// Headline summarises the state in one line that ends with the verdict.
func (v *Director) Headline() string {
	result := v.Result
	return result.Counts + "; " + v.Paint.With(verdict.Color(result.State), verdict.Text(&result))
}

// edited returns the version of a specification that was edited.
func edited(st *api.Cluster) string {
	if st.Spec.Version == "" {
		return ""
	}
	return ", version " + st.Spec.Version
}

// nodeCounts returns how many nodes and voters of the cluster are alive.
func nodeCounts(st *api.Cluster) string {
	alive, voting, voters := 0, 0, 0
	for _, m := range st.Members {
		if m.Voter {
			voters++
		}
		if m.State == "alive" {
			alive++
			if m.Voter {
				voting++
			}
		}
	}
	return fmt.Sprintf("cluster %s, seen from %s: %d of %d nodes alive, %d of %d voters", st.Label, st.Node, alive, len(st.Members), voting,
		voters)
}

// printSummary prints the state of the cluster as a whole.
func printSummary(w io.Writer, st *api.Cluster) {
	lease := st.Lease
	if len(st.Groups) > 0 {
		lease = max(lease, st.Groups[0].BaseLease)
	}
	fmt.Fprintf(w, "%s; mode %s, lease %s\n", nodeCounts(st), st.Mode, output.Seconds(lease))
	if st.ID != "" {
		fmt.Fprintf(w, "cluster ID %s\n", st.ID)
	}
	source := st.Spec.Source
	if st.Spec.Version != "" {
		source += " version " + st.Spec.Version
		if st.Spec.Acked != "" && st.Spec.Acked != st.Spec.Version {
			source += " (acknowledged: " + st.Spec.Acked + ")"
		}
	}
	if st.Spec.Hash == "" {
		fmt.Fprintf(w, "spec %s: %s has none in force, and keeps its IPVS table unchanged\n", source, st.Node)
	} else {
		fmt.Fprintf(w, "spec %s, %.12s\n", source, st.Spec.Hash)
	}
	fmt.Fprintf(w, "lease enforced by %s\n", st.Fence)
	printLeases(w, st)
}

// printGroups prints the active director of each group of VIPs, and the votes.
func printGroups(t io.Writer, st *api.Cluster, now time.Time) {
	fmt.Fprintf(t, "\nGROUP\tACTIVE\t%s IS\tSINCE\tEPOCH\tMARGIN\tWHY\n", strings.ToUpper(st.Node))
	for _, g := range st.Groups {
		why := g.Why
		if !g.Eligible {
			why = g.WhyStandby(st.Node)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%s\t%s\n", g.Name, cmp.Or(g.Active, "none"), g.Role, output.Ago(now.Sub(g.Since)), g.Epoch, output.Left(g.Margin), why)
	}
	header := "\nVOTER\tGROUP\tVOTES FOR\tLEFT\tREMARK\n" // mode priority has no votes
	for _, g := range st.Groups {
		for _, v := range g.Votes {
			fmt.Fprint(t, header)
			header = ""
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", v.Voter, g.Name, cmp.Or(v.For, "-"), output.Left(v.Left), cmp.Or(v.Reason, "-"))
		}
	}
}

func printDirectors(t io.Writer, st *api.Cluster, now time.Time) {
	fmt.Fprintf(t, "\nDIRECTOR\tSTATE\tSINCE\tACTIVE FOR\tSPEC\tSYNC\tCONNECTIONS\tVERSION\n")
	for _, m := range st.Members {
		if m.Role != "director" {
			continue
		}
		spec, sync, conns := "-", "-", "-"
		if m.Spec != nil {
			spec = cmp.Or(m.Spec.Version, fmt.Sprintf("%.12s", m.Spec.Hash))
		}
		if m.Sync != nil {
			if sync = cmp.Or(strings.Join(m.Sync.Roles, "+"), "off"); m.Sync.Error != "" {
				sync += ": " + m.Sync.Error
			}
		}
		if m.Conns != nil {
			conns = fmt.Sprintf("%d active, %d inactive", m.Conns.Active, m.Conns.Inactive)
			if m.Behind || m.Incomplete != nil {
				conns += ", behind"
			}
			if m.Incomplete != nil {
				conns += " (" + m.Incomplete.Text() + ")"
			}
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, m.State, output.Ago(now.Sub(m.Since)), cmp.Or(strings.Join(m.Active, ", "), "-"), spec, sync, conns, cmp.Or(m.Version, "-"))
	}
}

// printRouting prints the state of the BGP sessions for anycast VIPs, and whether all directors have the same IPVS table.
func printRouting(t io.Writer, st *api.Cluster, now time.Time) {
	var all []*gossip.Routing
	for _, m := range st.Members {
		if m.Routing != nil {
			all = append(all, m.Routing)
		}
	}
	if len(all) == 0 {
		return
	}
	most := api.CommonTable(all)
	fmt.Fprintf(t, "\nALL ACTIVE\tVIPS\tTABLE\tROUTER\tSESSION\tSINCE\tBFD\tREMARK\n")
	for _, m := range st.Members {
		r := m.Routing
		if r == nil {
			continue
		}
		table := "same"
		if r.Table != most {
			table = "differs"
		}
		first := func(remark string) string {
			if why := r.OwnProblem(); why != "" {
				remark = strings.TrimPrefix(remark+"; not preferred ("+why+")", "; ")
			}
			if r.Error != "" {
				remark = strings.TrimPrefix(remark+"; "+r.Error, "; ")
			}
			return cmp.Or(remark, "-")
		}
		if len(r.Routers) == 0 {
			fmt.Fprintf(t, "%s\t%s\t%s\t-\t-\t-\t-\t%s\n", m.Name, cmp.Or(joined(r.VIPs), "none"), table, first(""))
		}
		for i, x := range r.Routers {
			remark := cmp.Or(x.Why, "-")
			if i == 0 {
				remark = first(x.Why)
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, cmp.Or(joined(r.VIPsOf(x.Address)), "none"), table, x.Address, x.State, output.Ago(now.Sub(x.Since)), cmp.Or(x.BFD, "off"), remark)
		}
	}
}

func printDistributors(t io.Writer, st *api.Cluster, now time.Time) {
	first := true
	for _, m := range st.Members {
		d := m.Distributor
		if d == nil {
			continue
		}
		if first {
			fmt.Fprintf(t, "\nDISTRIBUTOR\tSTATE\tSINCE\tSPEC\tPOOLS\tROUTES\tTROUBLE\n")
			first = false
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%d\t%s\n", m.Name, m.State, output.Ago(now.Sub(m.Since)), cmp.Or(d.Version, "(own file)"), d.Pools, d.Routes, cmp.Or(d.Error, "-"))
	}
}

// printServers prints the real servers and the witnesses. Of more than most, it only prints some that are out.
func printServers(t io.Writer, st *api.Cluster, most int, now time.Time) {
	list := slices.DeleteFunc(slices.Clone(st.Members), func(m api.Member) bool { return m.Role == "director" || m.Distributor != nil })
	all := len(list)
	if all > most {
		list = slices.DeleteFunc(list, func(m api.Member) bool { return outBecause(&m) == "" })
		list = list[:min(len(list), most/2)]
	}
	if len(list) == 0 {
		return
	}
	defer printOmitted(t, all-len(list), "server")
	fmt.Fprintf(t, "\nSERVER\tSTATE\tSINCE\tPOOL\tWEIGHT\tREADY\tOUT BECAUSE\n")
	for i := range list {
		m := &list[i]
		pool, weight, ready := "-", "-", "-"
		if a := m.Agent; m.Role == "witness" {
			pool = "(witness)"
		} else if a != nil {
			n := 0
			for _, v := range a.VIPs {
				if v.Ready {
					n++
				}
			}
			pool = cmp.Or(strings.Join(a.AllPools(), ","), "(static)")
			weight, ready = fmt.Sprint(a.Weight), fmt.Sprintf("%d of %s", n, phrase.Plural(len(a.VIPs), "VIP"))
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, m.State, output.Ago(now.Sub(m.Since)), pool, weight, ready, cmp.Or(outBecause(m), "-"))
	}
}

// outBecause returns why a real server gets no new connections; "" if it can get some.
func outBecause(m *api.Member) string {
	a := m.Agent
	switch {
	case m.State != "alive":
		return m.Absence()
	case m.Role == "witness":
		return ""
	case a == nil:
		return "its agent has announced nothing"
	case a.Draining:
		return "its agent is being stopped"
	}
	for _, v := range a.VIPs {
		if !v.Ready {
			return v.Problem("it")
		}
	}
	if len(a.Down) > 0 {
		return a.Down[slices.Min(slices.Collect(maps.Keys(a.Down)))]
	}
	return ""
}

// joined formats a list of addresses for a table.
func joined(list []netip.Addr) string {
	out := make([]string, len(list))
	for i, a := range list {
		out[i] = a.String()
	}
	const maxListed = 8 // the longest cell sets the width of its column
	return phrase.List(out, maxListed)
}
