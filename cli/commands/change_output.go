package commands

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
)

var (
	outageFlag    = &cli.BoolFlag{Name: "allow-outage", Usage: "make the change even if it violates min_servers, or removes what clients use"}
	rejectionFlag = &cli.BoolFlag{Name: "allow-rejection", Usage: "store it even if distributors or agents would reject it"}
	absentFlag    = &cli.BoolFlag{Name: "allow-absent", Usage: "accept the name of a member that has yet to join its pool"}
	dryRunFlag    = &cli.BoolFlag{Name: "dry-run", Usage: "print what would change, and change nothing"}
	// resultFlag is the format of the result of a change. longResultFlag is the same for commands in which -o means --ops.
	resultFlag     = cmdline.NewFormatFlag("text", "json")
	longResultFlag = cmdline.NewFormatFlag("text", "json").WithoutAlias()
)

// maxSummary limits the lines in the summary of a change.
const maxSummary = 12

// changeResult is the result of a change for programs.
type changeResult struct {
	// Modified is set if the change has made a new version, or if a dry run has found other values.
	Modified bool `json:"changed"`
	DryRun   bool `json:"dry_run,omitempty"`
	*admin.Changed
	Changes []string `json:"changes"` // as in [changeReport]: never null
}

// reportChange prints the result of a change in the requested format. With summary, the text includes the differences.
// It returns the error of a change that does not work.
func reportChange(c *cli.Context, out *admin.Changed, summary bool) error {
	if wantsJSON(c) {
		result := changeResult{Modified: !out.Unchanged, DryRun: out.Plan != nil || c.Bool("dry-run"), Changed: out,
			Changes: append([]string{}, out.Changes...)}
		if result.Modified && len(result.Changes) == 0 && !result.DryRun {
			result.Changes = []string{"~ the text of the specification"}
		}
		return cmp.Or(output.PrintJSON(c.App.Writer, result), changeError(out))
	}
	return cmp.Or(printChanged(c.App.Writer, out, summary), changeError(out))
}

func printChanged(w io.Writer, out *admin.Changed, summary bool) error {
	if out.Plan != nil {
		var text string
		if err := json.Unmarshal(out.Plan, &text); err != nil {
			return err
		}
		if _, err := io.WriteString(w, text); err != nil {
			return err
		}
		printRollback(w, out, "# ", "would be undone")
		if summary {
			printEndedDrains(w, out, "# ", "would end")
		}
		printTrouble(w, out, "# ", "would")
		return nil
	}
	if out.AlreadyUndone {
		fmt.Fprintln(w, "unchanged: a verification has already undone the latest change; drover rollback VERSION restores another version")
		printRollback(w, out, "  ", "")
		return nil
	}
	if out.Unchanged {
		fmt.Fprintf(w, "unchanged: version %s is the same\n", out.Version)
		printNodes(w, out)
		printTrouble(w, out, "  ", "does")
		return nil
	}
	fmt.Fprintf(w, "version %s is on %d of %d directors: %s\n", out.Version, len(out.Stored), len(out.Stored)+len(out.Missing),
		strings.Join(out.Stored, ", "))
	for _, node := range slices.Sorted(maps.Keys(out.Missing)) {
		fmt.Fprintf(w, "  %s will get it when it is back: %s\n", node, out.Missing[node])
	}
	printRollback(w, out, "  ", "undone")
	if summary {
		printSummary(w, out.Changes)
		printEndedDrains(w, out, "  ", "ended")
	}
	printNodes(w, out)
	printTrouble(w, out, "  ", "does")
	return nil
}

// printRollback prints which applied version a rollback undoes, or leaves in force.
func printRollback(w io.Writer, out *admin.Changed, indent, undone string) {
	describe := func(o *admin.Origin) string {
		age := output.Ago(time.Since(o.When))
		return fmt.Sprintf("version %s by %s, %s ago: %s", o.Version, cmp.Or(o.Who, "somebody"), age, cmp.Or(o.What, "-"))
	}
	if out.Undone != nil {
		fmt.Fprintf(w, "%s%s: %s\n%srestored: version %s\n", indent, undone, describe(out.Undone), indent, out.Restored)
	}
	if out.Applied != nil {
		fmt.Fprintf(w, "%sstays in force: %s\n", indent, describe(out.Applied))
	}
}

func printEndedDrains(w io.Writer, out *admin.Changed, indent, ended string) {
	if len(out.EndedDrains) > 0 {
		fmt.Fprintf(w, "%s%s the drain of %s\n", indent, ended, strings.Join(out.EndedDrains, ", "))
	}
}

// printNodes prints which version is in force on the distributors and agents that a change concerns.
func printNodes(w io.Writer, out *admin.Changed) {
	var running []string
	for _, n := range out.Nodes {
		switch {
		case n.State == admin.NodeRuns:
			running = append(running, n.Name)
		case n.State == admin.NodeUnknown:
		case n.Kind == admin.Agent:
			fmt.Fprintf(w, "  agent %s lacks the new VIPs of version %s\n", n.Name, out.Version)
		case n.Version == "":
			fmt.Fprintf(w, "  no version is in force on distributor %s\n", n.Name)
		default:
			fmt.Fprintf(w, "  version %s stays in force on distributor %s\n", n.Version, n.Name)
		}
	}
	if len(running) > 0 {
		fmt.Fprintf(w, "  version %s is in force on %s\n", out.Version, phrase.List(running, maxSummary))
	}
}

// printSummary prints the first differences.
func printSummary(w io.Writer, changes []string) {
	for _, line := range changes[:min(len(changes), maxSummary)] {
		fmt.Fprintf(w, "  %s\n", line)
	}
	if len(changes) > maxSummary {
		fmt.Fprintln(w, "  and more; drover rollback --dry-run lists them in reverse")
	}
}

// printTrouble prints which directors reject a specification or would reject it, the drains that it keeps, its shares, and its harm.
func printTrouble(w io.Writer, out *admin.Changed, indent, does string) {
	for _, node := range slices.Sorted(maps.Keys(out.Unfit)) {
		fmt.Fprintf(w, "%s%s %s not use it: %s\n", indent, node, does, out.Unfit[node])
	}
	if len(out.KeptDrains) > 0 {
		fmt.Fprintf(w, "%sstill drained: %s (drover server undrain or apply --end-drains ends it)\n", indent, strings.Join(out.KeptDrains, ", "))
	}
	for _, text := range out.Shares {
		_, _ = fmt.Fprintf(w, "%s%s\n", indent, text)
	}
	for _, text := range out.Outages {
		fmt.Fprintf(w, "%swarning: %s\n", indent, text)
	}
	for _, pool := range slices.Sorted(maps.Keys(out.Lacking)) {
		fmt.Fprintf(w, "%swarning: %s\n", indent, out.Lacking[pool])
	}
}
