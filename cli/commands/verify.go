package commands

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

// verificationInterval is how often a command asks for the outcome of a verification.
const verificationInterval = 200 * time.Millisecond

var verifyFlag = &cli.DurationFlag{Name: "verify", DefaultText: "no verification",
	Usage: "watch clients for `DURATION`, and undo the change if they are worse off"}

// prepareVerification returns the seconds of --verify. It makes the command stay with one director, which alone knows the outcome.
func prepareVerification(ctx context.Context, c *cli.Context, d *api.Client) (float64, error) {
	duration := c.Duration("verify")
	switch {
	case !c.IsSet("verify"):
		return 0, nil
	case duration < time.Second || duration > admin.MaxVerify:
		return 0, cmdline.UsageErrorf(c, "--verify (%v) must be between 1s and %v", duration, admin.MaxVerify)
	case c.String("source") != "":
		return 0, cmdline.UsageErrorf(c, "--verify does not apply to a source")
	}
	d.Pin()
	_, err := api.GetDaemon.Call(ctx, d) // selects the director
	return duration.Seconds(), err
}

// awaitVerification returns the outcome of a verification. The director completes it even if the command ends.
func awaitVerification(ctx context.Context, d *api.Client, version string) *admin.Verification {
	for {
		request, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
		list, err := api.GetVerifications.Call(request, d)
		cancel()
		i := slices.IndexFunc(list, func(v admin.Verification) bool { return v.Version == version })
		why := "the director has restarted"
		switch {
		case ctx.Err() != nil:
			why = "the command was interrupted, and the director continues the verification"
		case err != nil:
			why = err.Error()
		case i >= 0 && list[i].Outcome != admin.Verifying:
			return &list[i]
		case i >= 0:
			time.Sleep(verificationInterval)
			continue
		}
		return &admin.Verification{Version: version, Outcome: admin.Unverified,
			Text: fmt.Sprintf("it is unknown whether version %s works: %s; drover history and drover events show the outcome", version, why)}
	}
}

// changeError returns the error for a change that was stored, but does not work; nil if there is none.
func changeError(out *admin.Changed) error {
	if v := out.Verification; v != nil && v.Outcome != admin.Kept {
		status := 1
		if v.Outcome == admin.Unverified {
			status = cmdline.ExitUnknown
		}
		return cli.Exit(v.Text, status)
	}
	if out.Plan == nil && slices.ContainsFunc(out.Nodes, func(n admin.Node) bool { return n.State == admin.NodeRejects }) {
		return cli.Exit("version "+out.Version+" is stored, but not all nodes run it; drover rollback undoes it", cmdline.ExitRejected)
	}
	return nil
}
