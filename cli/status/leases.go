package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
)

// printLeases prints the length of each group's lease, the reason for it, and how long an outage would last if the active director failed now. Groups
// with identical texts share a line.
func printLeases(w io.Writer, st *api.Cluster) {
	printed := make(map[string]bool)
	for i := range st.Groups {
		if text := leaseText(st, &st.Groups[i]); text != "" && !printed[text] {
			printed[text] = true
			fmt.Fprintln(w, text)
		}
	}
}

func leaseText(st *api.Cluster, g *api.Group) string {
	gone := slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.Name == g.Active && m.State == "failed" })
	switch {
	case g.Active != "" && st.Mode == "priority" && g.BaseLease > 0 && (g.Cost == 0 || g.Blocked):
		return lengthText(st, g)
	case g.Active == "" || g.Lease == 0 && g.Cost == 0:
		return ""
	case gone && g.Cost > 0:
		return fmt.Sprintf("%s has failed: another director takes over at most %s after the last heartbeat", g.Active, output.Seconds(g.Cost))
	case st.Mode != "lease" && g.LeaseWhy != "" && g.BaseLease <= st.Lease: // only stalls have extended the wait
		return fmt.Sprintf("if %s failed now, its VIPs would be down for up to %s: %s", g.Active, output.Seconds(g.Cost), g.LeaseWhy)
	}
	text := lengthText(st, g)
	switch {
	case g.Cost == 0: // a warning explains it
		return text
	case len(g.VIPs) == 0 && slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.Routing != nil }):
		return text + fmt.Sprintf("; if %s failed now, all others would keep serving, and another one would take over its decisions after up to %s", g.Active, output.Seconds(g.Cost))
	}
	return text + fmt.Sprintf("; if %s failed now, its VIPs would be down for up to %s", g.Active, output.Seconds(g.Cost))
}

// lengthText returns the length of a group's lease, with its reason. In mode priority, that is how long a standby waits for the holder.
func lengthText(st *api.Cluster, g *api.Group) string {
	length := cmp.Or(g.Lease, g.BaseLease, st.Lease)
	text := "lease " + output.Seconds(length)
	switch {
	case length < g.BaseLease && g.Active == st.Node:
		return fmt.Sprintf("%s instead of %s: most voters have not stored the longer lease on their disks", text, output.Seconds(g.BaseLease))
	case g.LeaseWhy != "" && (g.Lease == 0 || length == g.BaseLease && length > st.Lease):
		return text + ": " + g.LeaseWhy
	case length <= st.Lease:
		return text + ", as configured"
	}
	why := g.LeaseWhy // as reported by the director that requests it
	if g.Active != st.Node || why == "" {
		why = g.Active + " requested it; drover status there shows the reason"
	}
	return fmt.Sprintf("%s instead of %s: %s", text, output.Seconds(max(st.Lease, g.BaseLease)), why)
}
