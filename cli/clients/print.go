package clients

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/phrase"
)

// WriteBans writes a table of bans.
func WriteBans(w io.Writer, bans []api.Ban, now time.Time) error {
	if len(bans) == 0 {
		_, err := fmt.Fprintln(w, "No client is banned.")
		return err
	}
	t := output.NewTabs(w)
	fmt.Fprintln(t, "CLIENTS\tSERVICE\tENDS\tAGE\tBY\tREASON")
	for i := range bans {
		b := &bans[i]
		clients := iprange.Text(b.Prefix)
		if b.List != "" {
			clients = fmt.Sprintf("list %s (%d)", b.List, b.Prefixes)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", clients, cmp.Or(b.Service, "all"), ends(b, now), output.Ago(now.Sub(b.Since)), b.By,
			cmp.Or(b.Reason, "-"))
	}
	return t.Flush()
}

func ends(b *api.Ban, now time.Time) string {
	if b.Until.IsZero() {
		return "never"
	}
	return "in " + output.Ago(b.Until.Sub(now))
}

// WriteTop writes the busiest clients of the services whose names contain one of names, or without names of all.
func WriteTop(w io.Writer, top *api.TopClients, names []string) error {
	t, shown := output.NewTabs(w), 0
	for i := range top.Services {
		s := &top.Services[i]
		if len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(s.Name, name) }) {
			continue
		}
		if shown == 0 {
			fmt.Fprintln(t, "SERVICE / CLIENTS\tCONNECTIONS\tSHARE\tHALF-OPEN")
		}
		shown++
		row := func(name string, e api.Entries) {
			fmt.Fprintf(t, "%s\t%d\t%s\t%s\n", name, e.Connections, percent(e.Connections, s.Connections), percent(e.HalfOpen, e.Connections))
		}
		row(s.Name, s.Entries)
		for _, x := range slices.Concat(s.Networks, s.Addresses) {
			row("  "+iprange.Text(x.Prefix), x.Entries)
		}
	}
	if shown == 0 {
		fmt.Fprintln(t, "No client has a connection.")
	}
	if top.Sampled {
		fmt.Fprintln(t, "The connection table is too large to read in time, so these numbers are estimated from a sample.")
	}
	return t.Flush()
}

func percent(part, whole int64) string {
	return fmt.Sprintf("%.0f%%", 100*float64(part)/float64(max(whole, 1)))
}

// Missing returns an error that names the directors whose tables a result lacks; nil if there are none.
func Missing(r *api.Reading) error {
	var texts []string
	for _, name := range output.SortedKeys(r.Failed) {
		texts = append(texts, name+": "+r.Failed[name])
	}
	if texts == nil {
		return nil
	}
	return fmt.Errorf("the result lacks the clients of %s: %s", phrase.Plural(len(texts), "director"), strings.Join(texts, "; "))
}
