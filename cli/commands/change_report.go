package commands

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

// changeReport has the JSON fields that every command prints after a change. Commands embed it, and add their details.
type changeReport struct {
	Changed bool     `json:"changed"`
	Version string   `json:"version"` // of the specification in force; "" if there is none, or if no director is involved
	Changes []string `json:"changes"` // for people; never null
}

func newChangeReport(version string) changeReport {
	return changeReport{Version: version, Changes: []string{}}
}

// add records a change.
func (r *changeReport) add(format string, args ...any) {
	r.Changed, r.Changes = true, append(r.Changes, fmt.Sprintf(format, args...))
}

func wantsJSON(c *cli.Context) bool { return c.String("output") == output.AsJSON }

// textWriter returns the destination of questions and progress: standard error if standard output is reserved for JSON.
func textWriter(c *cli.Context) io.Writer {
	if wantsJSON(c) {
		return c.App.ErrWriter
	}
	return c.App.Writer
}

// checkResultFormat validates resultFlag for commands that do not use [connect.Action].
func checkResultFormat(c *cli.Context) error {
	if format := c.String("output"); format != "text" && format != output.AsJSON {
		return cmdline.UsageErrorf(c, "output %q is not one of: text, json", format)
	}
	return nil
}

// clusterBefore returns the state to compare with after a change. Text output needs none, so the state is then empty. It is read first,
// so that a failure cannot hide a change that has been made.
func clusterBefore(ctx context.Context, c *cli.Context, d *api.Client) (*api.Cluster, error) {
	if c.String("output") == "text" {
		return new(api.Cluster), nil
	}
	return api.GetCluster.Call(ctx, d, api.WithoutTables)
}
