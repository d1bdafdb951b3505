package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
)

const (
	// changeTries limits how often an edit is repeated because the specification was changed concurrently.
	changeTries = 8
	// changeWait is the delay before the first retry; it doubles each time, as a standby director may lag behind.
	changeWait = 50 * time.Millisecond
)

// change edits the specification: it reads the current version, applies the edits, and submits the result to the active director on condition that the
// version is still in force. If it is not, change tries again, unless the user named a version.
func change(ctx context.Context, c *cli.Context, d *api.Client, list ...edit.Change) error {
	return changeService(ctx, c, d, edit.Ref{}, list...)
}

// changeService is like [change] for edits that concern only one service, which is faster in a large specification. With the zero Ref, they
// may concern any service.
func changeService(ctx context.Context, c *cli.Context, d *api.Client, service edit.Ref, list ...edit.Change) error {
	given := c.String("if-version")
	wait := changeWait
	for try := 1; ; try++ {
		doc, err := api.GetSpecification.Call(ctx, d)
		switch {
		case err != nil:
			return err
		case !doc.Replicated:
			return fmt.Errorf("VIPs and services are defined in the director's own file: edit %s, which is reloaded when it changes", doc.Path)
		case given != "" && given != doc.Condition():
			return &admin.Error{Status: 409, Text: fmt.Sprintf("version %s is in force, not %s", doc.Condition(), given)}
		}
		r, err := edit.ApplyToService([]byte(doc.Content), service, list...)
		var invalid *edit.InvalidError
		if errors.As(err, &invalid) && try == 1 {
			return cli.Exit(err, 2)
		}
		if err != nil && try > 1 {
			return &admin.Error{Status: 409,
				Text: fmt.Sprintf("the specification was changed concurrently, and the edit does not apply to version %s: %v", doc.Version, err)}
		}
		if err != nil {
			return err
		}
		in := admin.Change{Content: string(r.Text), Who: connect.User(), What: whatFor(c), IfVersion: doc.Condition(), DryRun: c.Bool("dry-run"),
			AllowOutage: c.Bool("allow-outage"), AllowRejection: c.Bool("allow-rejection"), AllowAbsent: c.Bool("allow-absent")}
		out, err := api.ApplySpecification.Call(ctx, d, in)
		var refused *admin.Error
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
		return reportChange(c, out, false)
	}
}

// whatFor returns the message that the history records for a change: the user's own, or else the command.
func whatFor(c *cli.Context) string {
	typed, _ := c.App.Metadata["typed"].(string)
	return phrase.Line(cmp.Or(c.String("message"), typed), replica.MaxWhat)
}
