package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

var (
	outageFlag = &cli.BoolFlag{Name: "allow-outage", Usage: "make the change even if it violates min_servers"}
	dryRunFlag = &cli.BoolFlag{Name: "dry-run", Usage: "print what would change, and change nothing"}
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
	*api.Changed
	Changes []string `json:"changes"` // as in [changeReport]: never null
}

// reportChange prints the result of a change in the requested format. With summary, the text includes the differences.
func reportChange(c *cli.Context, out *api.Changed, summary bool) error {
	if wantsJSON(c) {
		result := changeResult{Modified: !out.Unchanged, DryRun: out.Plan != nil, Changed: out, Changes: append([]string{}, out.Changes...)}
		if result.Modified && len(result.Changes) == 0 && !result.DryRun {
			result.Changes = []string{"~ the text of the specification"}
		}
		return output.PrintJSON(c.App.Writer, result)
	}
	return printChanged(c.App.Writer, out, summary)
}

func printChanged(w io.Writer, out *api.Changed, summary bool) error {
	if out.Plan != nil {
		var text string
		if err := json.Unmarshal(out.Plan, &text); err != nil {
			return err
		}
		if _, err := io.WriteString(w, text); err != nil {
			return err
		}
		printTrouble(w, out, "# ", "would")
		return nil
	}
	if out.Unchanged {
		fmt.Fprintf(w, "unchanged: version %s is the same\n", out.Version)
		printTrouble(w, out, "  ", "does")
		return nil
	}
	fmt.Fprintf(w, "version %s is on %d of %d directors: %s\n", out.Version, len(out.Stored), len(out.Stored)+len(out.Missing),
		strings.Join(out.Stored, ", "))
	for _, node := range slices.Sorted(maps.Keys(out.Missing)) {
		fmt.Fprintf(w, "  %s will get it when it is back: %s\n", node, out.Missing[node])
	}
	if summary {
		printSummary(w, out.Changes)
	}
	printTrouble(w, out, "  ", "does")
	return nil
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

// printTrouble prints which directors reject a specification or would reject it, the drains that it keeps, and the harm that it does.
func printTrouble(w io.Writer, out *api.Changed, indent, does string) {
	for _, node := range slices.Sorted(maps.Keys(out.Unfit)) {
		fmt.Fprintf(w, "%s%s %s not use it: %s\n", indent, node, does, out.Unfit[node])
	}
	if len(out.KeptDrains) > 0 {
		fmt.Fprintf(w, "%sstill drained: %s (drover server undrain or apply --end-drains ends it)\n", indent, strings.Join(out.KeptDrains, ", "))
	}
	for _, text := range out.Outages {
		fmt.Fprintf(w, "%swarning: %s\n", indent, text)
	}
	for _, pool := range slices.Sorted(maps.Keys(out.Lacking)) {
		fmt.Fprintf(w, "%swarning: %s\n", indent, out.Lacking[pool])
	}
}
