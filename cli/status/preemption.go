package status

import (
	"fmt"
	"io"
	"time"

	"github.com/drover-lb/drover/api"
)

// printPreemption prints why directors of higher priority do not preempt the active ones yet, and until when.
func printPreemption(w io.Writer, st *api.Cluster, now time.Time) {
	for _, g := range st.Groups {
		for i := range st.Members {
			m := &st.Members[i]
			for _, wait := range m.PreemptionWaits {
				if wait.Group != g.Name || g.Active == "" || g.Active == m.Name { // the announcement can be older than the last handover
					continue
				}
				end := "as long as"
				if !wait.Until.IsZero() {
					left := max(wait.Until.Sub(now), 0).Round(time.Second)
					end = fmt.Sprintf("until %s (up to %v more), because", wait.Until.In(now.Location()).Format(time.TimeOnly), left)
				}
				fmt.Fprintf(w, "group %s: %s waits to preempt %s %s %s\n", g.Name, m.Name, g.Active, end, wait.Text)
			}
		}
	}
}
