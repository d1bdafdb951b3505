package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

// maxDrainedNames limits the drained real servers that the status names for a pool of distributors.
const maxDrainedNames = 5

// printIncidents lists the open incidents. Unless the output is wide, it only mentions those that a healthy verdict does not suggest.
func (v *Director) printIncidents(w io.Writer) error {
	list := v.Cluster.Incidents
	if !v.Wide {
		if v.Result.State == admin.Healthy && slices.ContainsFunc(list, func(in api.Incident) bool { return len(in.Delivered) > 0 }) {
			fmt.Fprintf(w, "the pager still has %s%s\n", phrase.Plural(len(list), "open incident"), seeWide)
		}
		return nil
	}
	if len(list) == 0 {
		return nil
	}
	var t output.Table
	t.Row("INCIDENT", "SEVERITY", "SINCE", "SENT TO", "PROBLEM")
	for _, in := range list {
		text := in.Title
		if in.Awaits != "" {
			text += "; it ends when " + in.Awaits
		}
		t.Row(in.Key, string(in.Severity), output.Ago(v.Now.Sub(in.Since)), cmp.Or(strings.Join(in.Delivered, ", "), "-"), text)
	}
	fmt.Fprintln(w)
	return t.Write(w)
}

// printDrainedInPools names the drained real servers of the pools of distributors, which have no table.
func (v *Director) printDrainedInPools(w io.Writer) {
	most, shown := limitsFor(w, v.Wide).rows, 0
	for i := range v.Services.Pools {
		pool := &v.Services.Pools[i]
		var names []string
		for j := range pool.Servers {
			if d := &pool.Servers[j]; d.State == admin.Drained || d.State == admin.Draining {
				names = append(names, d.Name)
			}
		}
		if len(names) == 0 {
			continue
		}
		shown++
		if shown <= most {
			fmt.Fprintf(w, "drained in pool %s: %s\n", pool.Name, phrase.List(names, maxDrainedNames))
		}
	}
	printOmitted(w, shown-most, "pool")
}
