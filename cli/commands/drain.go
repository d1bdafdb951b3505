package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains/drain"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

const (
	// drainTimeout limits one request for a drain, which may wait for many others. Daemons respond before it ends.
	drainTimeout = 30 * time.Second
	// busyTimeout limits how long a drain without --wait is repeated while the daemon is busy with others.
	busyTimeout = 10 * time.Minute
	// maxEffects limits the lines that name the affected services.
	maxEffects = 50
)

var (
	drainMessageFlag = &cli.StringFlag{Name: "message", Aliases: []string{"m"}, Usage: "record `TEXT` as the reason"}
	selfFlag         = &cli.BoolFlag{Name: "self", Usage: "the real server on this host; it needs no token, but a running agent"}
	undrainWaitFlag  = &cli.DurationFlag{Name: "wait", Usage: "wait up to `TIME` until the server is back in service; otherwise exit status 1"}
)

// drainEditFlags returns editFlags with -m, which means masquerading only in the commands that have ipvsadm's options.
func drainEditFlags() []cli.Flag {
	flags := slices.Clone(editFlags)
	flags[slices.Index(flags, cmdline.Option(flags, "message"))] = drainMessageFlag
	return slices.DeleteFunc(flags, func(f cli.Flag) bool { return f == rejectionFlag }) // no node can hold up a drain
}

// drainAction returns the action of drover server drain or, with end, undrain.
func drainAction(end bool) cli.ActionFunc {
	return connect.BalancerAction(0, 2, func(brief context.Context, c *cli.Context, d *api.Client) error {
		q, err := parseDrain(c, end)
		if err == nil && c.Bool("self") {
			q.Server, err = agentName(brief, d)
		}
		if err != nil {
			return err
		}
		ctx, cancel := cmdline.ContextWithTimeout(c, cmp.Or(c.Duration("wait"), busyTimeout))
		defer cancel()
		err = startDrain(ctx, c, d, q)
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == admin.Unsupported && len(q.Operations()) > 1 {
			return cmdline.UsageErrorf(c, "%v", err)
		}
		if err != nil || !c.IsSet("wait") {
			return err
		}
		return awaitDrain(ctx, c, d, q)
	})
}

// parseDrain returns the request on the command line. The service's own settings apply to the options that are not given.
func parseDrain(c *cli.Context, end bool) (*admin.Drain, error) {
	target := serverOf
	if c.Bool("self") {
		target = selfOf
	}
	ref, one, server, err := target(c)
	if err != nil {
		return nil, err
	}
	q := &admin.Drain{End: end, ServerDrain: admin.ServerDrain{Service: ref.Name, Server: server.Name, Then: c.String("then"),
		IfVersion: c.String("if-version"), DryRun: c.Bool("dry-run"), AllowOutage: c.Bool("allow-outage"),
		AllowAbsent: c.Bool("allow-absent"), Who: connect.User(), What: whatFor(c)}}
	if ref.Key != (ipvs.Key{}) {
		q.Service = ref.Key.String()
	}
	if server.Addr.IsValid() {
		q.Server = server.String()
	}
	if c.IsSet("deadline") {
		q.Deadline = new(c.Duration("deadline").Seconds())
	}
	if one && q.Service == "" {
		return nil, cmdline.UsageErrorf(c, "SERVICE is empty")
	}
	q.Weight, _, err = number(c, "weight", admin.MaxWeight)
	if err != nil {
		return nil, err
	}
	return q, checkDrainOptions(c, q)
}

// checkDrainOptions rejects invalid options in the terms of the command line.
func checkDrainOptions(c *cli.Context, q *admin.Drain) error {
	switch deadline, wait := c.Duration("deadline"), c.Duration("wait"); {
	case deadline < 0 || deadline > admin.MaxDeadline:
		return cmdline.UsageErrorf(c, "deadline (%s) must be between 0s (no deadline) and %s", deadline, admin.MaxDeadline)
	case c.IsSet("then") && q.Then != admin.ThenKeep && q.Then != admin.ThenRemove:
		return cmdline.UsageErrorf(c, "then (%q) must be %s or %s", q.Then, admin.ThenKeep, admin.ThenRemove)
	case c.IsSet("weight") && q.Weight == 0:
		return cmdline.UsageErrorf(c, "weight must not be 0: a drained server has weight 0 already")
	case c.IsSet("wait") && (wait < time.Second || wait > admin.MaxDeadline):
		return cmdline.UsageErrorf(c, "wait (%s) must be between 1s and %s", wait, admin.MaxDeadline)
	case q.AllowAbsent && q.Service == "":
		return cmdline.UsageErrorf(c, "--allow-absent needs SERVICE, and the name of the member")
	case c.IsSet("wait") && q.DryRun:
		return cmdline.UsageErrorf(c, "--wait and --dry-run exclude each other: there is nothing to wait for")
	}
	return nil
}

// startDrain sends the request, and prints its result.
func startDrain(ctx context.Context, c *cli.Context, d *api.Client, q *admin.Drain) error {
	var out *admin.Changed
	err := repeatForDrain(ctx, c, func() (err error) {
		out, err = sendDrain(c, d, q)
		return err
	})
	if err != nil {
		return err
	}
	return reportDrain(c, out)
}

// repeatForDrain repeats a request until ctx ends: while the daemon is busy, after a failover and, with --wait, while min_servers forbids
// the drain. Parallel deployments thus drain their servers one after another.
func repeatForDrain(ctx context.Context, c *cli.Context, request func() error) error {
	for waiting := false; ; {
		err := request()
		refused, ok := errors.AsType[*admin.Error](err)
		if !ok || !mayRepeatDrain(c, refused) {
			return err
		}
		if refused.Status == http.StatusPreconditionFailed && !waiting {
			waiting = true
			_, _ = fmt.Fprintln(c.App.ErrWriter, "waiting until min_servers permits the drain")
		}
		select {
		case <-time.After(admin.DrainPoll + rand.N(admin.DrainPoll)):
		case <-ctx.Done():
			return fmt.Errorf("the %s has not started: %w", c.Command.Name, err)
		}
	}
}

func mayRepeatDrain(c *cli.Context, e *admin.Error) bool {
	return e.Repeatable() || (c.IsSet("wait") && e.Status == http.StatusPreconditionFailed)
}

// sendDrain sends the request once. It has a time limit of its own, because the end of --wait would leave its outcome unknown.
func sendDrain(c *cli.Context, d *api.Client, q *admin.Drain) (*admin.Changed, error) {
	ctx, cancel := cmdline.ContextWithTimeout(c, drainTimeout)
	defer cancel()
	return d.Drain(ctx, q)
}

// reportDrain prints the result of a drain or an undrain.
func reportDrain(c *cli.Context, out *admin.Changed) error {
	if wantsJSON(c) {
		return reportChange(c, out, false)
	}
	for _, text := range out.Warnings {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "warning:", text)
	}
	var text strings.Builder
	prefix, suffix := "", ""
	if out.Version != "" || out.Plan != nil { // a standalone distributor has neither
		if err := reportChange(c, out, false); err != nil {
			return err
		}
		prefix = "  "
	}
	if out.Plan != nil {
		prefix = "# "
	}
	if c.Bool("dry-run") {
		suffix = " (dry run)"
	}
	for _, effect := range out.Effects[:min(len(out.Effects), maxEffects)] {
		text.WriteString(prefix + effect + suffix + "\n")
	}
	if more := len(out.Effects) - maxEffects; more > 0 {
		fmt.Fprintf(&text, "%sand %d more; -o json lists them\n", prefix, more)
	}
	_, err := io.WriteString(c.App.Writer, text.String())
	return err
}

// awaitDrain waits until a real server is drained or back in service, and prints each change in its progress. It tolerates a daemon that
// restarts in the meantime.
func awaitDrain(ctx context.Context, c *cli.Context, d *api.Client, q *admin.Drain) error {
	start, last, hinted := time.Now(), "", false
	var unavailable error // of the latest request
	err := admin.AwaitDrain(ctx, q.End, func() (*admin.DrainProgress, error) {
		attempt, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
		defer cancel()
		p, err := d.DrainProgress(attempt, q.Target())
		if e, ok := errors.AsType[*admin.Error](err); ok && e.Status < http.StatusInternalServerError && !e.Repeatable() {
			return nil, err
		}
		if ctx.Err() == nil {
			unavailable = err
		}
		if err != nil {
			return &admin.DrainProgress{State: admin.Draining}, nil
		}
		if p.Text != "" && p.Text != last {
			line := p.Text
			if hinted {
				line = strings.ReplaceAll(line, drain.UDPHint, "")
			}
			_, _ = fmt.Fprintln(textWriter(c), line)
			last, hinted = p.Text, hinted || strings.Contains(line, drain.UDPHint)
		}
		return p, nil
	})
	if ctx.Err() == nil || !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	waited := c.Duration("wait")
	if c.Context.Err() != nil { // interrupted
		waited = time.Since(start).Round(100 * time.Millisecond)
	}
	state := cmp.Or(unavailable, errors.New(cmp.Or(last, "no progress is reported")))
	subject := quoting.Shell(q.Server)
	if c.Bool("self") {
		subject = "--self"
	}
	if q.End {
		return fmt.Errorf("not in service after %s: %w; drover explain %s shows why", waited, state, subject)
	}
	return fmt.Errorf("not drained after %s: %w; the drain continues, and drover explain %s shows its progress", waited, state, subject)
}

// selfOf is like serverOf for a command with --self, whose server is only known to the agent.
func selfOf(c *cli.Context) (ref edit.Ref, ok bool, server edit.ServerRef, err error) {
	if c.NArg() > 1 || c.IsSet("real-server") {
		return ref, false, server, cmdline.UsageErrorf(c, "--self selects the server: name at most a service")
	}
	ref, ok, _, err = refOf(c, c.Args().Slice(), 1)
	return ref, ok, server, err
}

// agentName returns the name of an agent in its cluster.
func agentName(ctx context.Context, d *api.Client) (string, error) {
	st, err := api.GetAgentStatus.Call(ctx, d)
	return st.Name, err
}
