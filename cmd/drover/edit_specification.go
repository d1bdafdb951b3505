package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/controller/spec/edit"
)

const (
	// changeTries limits how often an edit is repeated because the specification was changed concurrently.
	changeTries = 6
	// changeWait is the delay before the first retry; it doubles each time, as a standby director may lag behind.
	changeWait = 50 * time.Millisecond
)

// change edits the specification: it reads the current version, applies the edits, and submits the result to the active director on condition that the
// version is still in force. If it is not, change tries again, unless the user named a version.
func change(ctx context.Context, c *cli.Context, d *api.Client, list ...edit.Change) error {
	given := c.String("if-version")
	wait := changeWait
	for try := 1; ; try++ {
		doc, err := d.Document(ctx)
		switch {
		case err != nil:
			return err
		case !doc.Replicated:
			return fmt.Errorf("VIPs and services are defined in the director's own file: edit %s, which is reloaded when it changes", doc.Path)
		case given != "" && given != doc.Condition():
			return &api.Error{Status: 409, Text: fmt.Sprintf("version %s is in force, not %s", doc.Condition(), given)}
		}
		r, err := edit.Apply([]byte(doc.Content), list...)
		var invalid *edit.InvalidError
		if errors.As(err, &invalid) && try == 1 {
			return cli.Exit(err, 2)
		}
		if err != nil && try > 1 {
			return &api.Error{Status: 409, Text: fmt.Sprintf("the specification was changed concurrently, and the edit does not apply to version %s: %v", doc.Version, err)}
		}
		if err != nil {
			return err
		}
		var out api.Changed
		in := api.Change{Content: string(r.Text), Who: cmdline.User(), What: whatFor(c), IfVersion: doc.Condition(), DryRun: c.Bool("dry-run")}
		err = d.Do(ctx, "PUT", "/v1/spec", in, &out)
		var refused *api.Error
		if errors.As(err, &refused) && refused.Conflict() && given == "" && try < changeTries {
			select {
			case <-time.After(wait):
				wait *= 2
				continue
			case <-ctx.Done():
				return err
			}
		}
		if err != nil {
			return err
		}
		for _, w := range r.Warnings {
			fmt.Fprintf(c.App.ErrWriter, "warning: %s\n", w)
		}
		if r.Rewritten {
			fmt.Fprintln(c.App.ErrWriter, "note: the document was rewritten without its comments, because the edit affects its anchors or aliases (drover history has the old one)")
		}
		return printChanged(c.App.Writer, &out)
	}
}

// whatFor returns the message that the history records for a change: the user's own, or else the command.
func whatFor(c *cli.Context) string {
	typed, _ := c.App.Metadata["typed"].(string)
	return cmp.Or(c.String("message"), typed)
}

func printChanged(w io.Writer, out *api.Changed) error {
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
	fmt.Fprintf(w, "version %s is on %d of %d directors: %s\n", out.Version, len(out.Stored), len(out.Stored)+len(out.Missing), strings.Join(out.Stored, ", "))
	for _, node := range slices.Sorted(maps.Keys(out.Missing)) {
		fmt.Fprintf(w, "  %s will get it when it is back: %s\n", node, out.Missing[node])
	}
	printTrouble(w, out, "  ", "does")
	return nil
}

// printTrouble prints which directors reject a specification, or would reject it, and which of its pools have no members.
func printTrouble(w io.Writer, out *api.Changed, indent, does string) {
	for _, node := range slices.Sorted(maps.Keys(out.Unfit)) {
		fmt.Fprintf(w, "%s%s %s not use it: %s\n", indent, node, does, out.Unfit[node])
	}
	for _, pool := range slices.Sorted(maps.Keys(out.Lacking)) {
		fmt.Fprintf(w, "%swarning: %s\n", indent, out.Lacking[pool])
	}
}
