package commands

import (
	"cmp"
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

// promoteAlone lets the director serve without a majority, and prints what it serves.
func promoteAlone(ctx context.Context, c *cli.Context, d *api.Client) error {
	switch {
	case !c.Bool("alone") || !c.IsSet("for"):
		return cmdline.UsageErrorf(c, "--alone and --for need each other, as in: drover promote --alone --for 1h")
	case c.Bool("force"):
		return cmdline.UsageErrorf(c, "--alone never overrides a newer version, so it cannot be combined with --force")
	}
	if err := checkResultFormat(c); err != nil {
		return err
	}
	request := api.Alone{Seconds: c.Duration("for").Seconds(), Group: c.String("group"), Node: c.Args().First(), By: connect.User()}
	out, err := api.PromoteAlone.Call(ctx, d, request)
	if err != nil {
		return err
	}
	report := newChangeReport(out.Version)
	for _, g := range out.Groups {
		if g.Name != cmp.Or(request.Group, g.Name) || g.Active != out.Node {
			continue
		}
		version, limit := "its own file", "for up to "+c.Duration("for").String()
		if out.Version != "" {
			version = "version " + out.Version
		}
		if g.Keeps {
			limit = "for as long as its file has without_majority: keep"
		}
		text := fmt.Sprintf("%s: %s has a lease; without a majority, it will keep serving %s %s", g.Name, out.Node, version, limit)
		if g.Alone {
			text = fmt.Sprintf("%s: %s serves %s without a majority %s, and accepts no changes", g.Name, out.Node, version, limit)
		}
		if g.Outdated {
			text += "; a newer version exists, and applies when a director that has it returns"
		}
		report.add("%s", text)
		fmt.Fprintln(textWriter(c), text)
	}
	for _, why := range out.Skipped {
		fmt.Fprintln(c.App.ErrWriter, "warning: not promoted for", why)
	}
	if wantsJSON(c) {
		return output.PrintJSON(c.App.Writer, report)
	}
	return nil
}
