package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// statusEvery is the interval of drover status --watch.
const statusEvery = 2 * time.Second

func statusCommand() *cli.Command {
	return &cli.Command{
		Name: "status", Usage: "show whether clients are served, with the VIPs, services and any problems",
		UsageText: "drover status [--check | --watch] [-o FORMAT] [--director ADDRESS]",
		Description: "The first line ends with the verdict: healthy, degraded or critical. The problems with their fixes, the VIPs and the " +
			"services follow, shortened to one screen. -o wide shows all of them, with the traffic, and the nodes, leases and votes of a " +
			"cluster. On a host without a director, it shows the real server as its agent and the directors see it, and the " +
			"distributor.\n\n" +
			"Exit status with --check: 0 healthy, 1 degraded, 2 critical, 3 unknown. Without it, the verdict does not affect the exit status.",
		Flags: []cli.Flag{cmdline.DirectorFlag,
			&cli.BoolFlag{Name: "check", Usage: "print only the verdict, and exit like a monitoring plugin"},
			cmdline.NewFormatFlag("text", "wide", "json", "yaml"),
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "refresh every 2 seconds until Ctrl-C"},
		},
		OnUsageError: func(c *cli.Context, err error, sub bool) error {
			if err = cmdline.UsageError(c, err, sub); slices.Contains(cmdline.Arguments(c), "--check") {
				return cli.Exit(err, exitUnknown) // status 2 would mean critical
			}
			return err
		},
		Action: func(c *cli.Context) error {
			if c.Bool("check") {
				return checkStatus(c)
			}
			show := connect.Action(0, 0, statusAction)
			if !c.Bool("watch") {
				return show(c)
			}
			return output.Watch(c, statusEvery, show)
		},
	}
}

// statusReport is the state of the daemon that the command is connected to, or of the daemons on a host without a director.
type statusReport struct {
	director *status.Director // only for people; nil if host is set
	host     *status.Host
	verdict  *admin.Verdict
	fields   map[string]json.RawMessage // of the complete responses
}

// fetchStatus queries the daemon. If there is none at the default socket, it queries the other daemons of this host.
func fetchStatus(ctx context.Context, c *cli.Context, d *api.Client) (*statusReport, error) {
	about, err := api.GetDaemon.Call(ctx, d)
	if onlyOtherDaemons(c, err) {
		return fetchOtherDaemons(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	host := new(status.Host)
	switch about.Kind {
	case admin.Distributor:
		err = host.FetchDistributor(ctx, d)
	case admin.Agent:
		err = host.FetchAgent(ctx, d)
	default:
		return fetchDirector(ctx, c, d)
	}
	if err != nil {
		return nil, err
	}
	return reportOfHost(host), nil
}

// fetchOtherDaemons queries the daemons of a host without a director. It returns noDirector if there are none.
func fetchOtherDaemons(ctx context.Context, noDirector error) (*statusReport, error) {
	host, ok, err := status.FetchHost(ctx, api.AgentSocket, distconf.DefaultSocket)
	if !ok || err != nil {
		return nil, cmp.Or(err, stoppedDaemons(), noDirector)
	}
	return reportOfHost(host), stoppedDaemons()
}

func reportOfHost(host *status.Host) *statusReport {
	return &statusReport{host: host, verdict: host.Verdict(), fields: make(map[string]json.RawMessage)}
}

// fetchDirector returns the report of a director, with either the values for people or the fields for programs.
func fetchDirector(ctx context.Context, c *cli.Context, d *api.Client) (r *statusReport, err error) {
	r = &statusReport{fields: make(map[string]json.RawMessage)}
	if forPeople(c) {
		err = r.fetchValues(ctx, d, c.String("output") == output.AsWide)
	} else {
		err = r.fetchFields(ctx, d)
	}
	if err == nil && r.verdict == nil {
		r.verdict, err = api.GetVerdict.Call(ctx, d)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// fetchValues requests what the output for people shows. Only the wide one needs all real servers.
func (r *statusReport) fetchValues(ctx context.Context, d *api.Client, wide bool) (err error) {
	v := &status.Director{Now: time.Now()}
	v.Cluster, err = api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return err
	}
	v.Local, err = api.GetDirectorStatus.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return err
	}
	v.Services, err = d.QueryServices(ctx, api.ServiceQuery{Brief: !wide, Counts: !wide, ActiveOnly: !wide})
	if err != nil {
		return err
	}
	r.director, r.verdict = v, v.Services.Verdict
	return nil
}

// fetchFields requests the complete responses of a director, and does not decode their fields.
func (r *statusReport) fetchFields(ctx context.Context, d *api.Client) error {
	if err := r.addResponse(ctx, d, api.GetCluster.Raw()); err != nil {
		return err
	}
	standalone := string(r.fields["mode"]) == strconv.Quote(api.Standalone)
	if standalone { // it reports its drains in its status
		delete(r.fields, "drains")
	}
	for _, route := range []api.Route[json.RawMessage]{api.GetDirectorStatus.Raw(), api.GetServices.Raw()} {
		if err := r.addResponse(ctx, d, route); err != nil {
			return err
		}
	}
	if !standalone {
		return nil
	}
	// A standalone director has the sinks and the sessions under separate keys.
	for name, route := range map[string]api.Route[json.RawMessage]{"notify": api.GetSinks.Raw(), "routing": api.GetRouting.Raw()} {
		raw, err := route.Call(ctx, d)
		if err != nil {
			return err
		}
		if len(raw) > 0 && string(raw) != "null" {
			r.fields[name] = raw
		}
	}
	return nil
}

func (r *statusReport) addResponse(ctx context.Context, d *api.Client, route api.Route[json.RawMessage]) error {
	fields, err := api.Route[map[string]json.RawMessage](route).Call(ctx, d)
	r.merge(fields)
	return err
}

func forPeople(c *cli.Context) bool {
	return c.String("output") == "text" || c.String("output") == output.AsWide
}

// addFields adds the fields of v that the report does not have yet.
func (r *statusReport) addFields(v any) error {
	var fields map[string]json.RawMessage
	b, err := json.Marshal(v)
	if err := cmp.Or(err, json.Unmarshal(b, &fields)); err != nil {
		return err
	}
	r.merge(fields)
	return nil
}

func (r *statusReport) merge(fields map[string]json.RawMessage) {
	for name, value := range fields {
		if _, exists := r.fields[name]; !exists {
			r.fields[name] = value
		}
	}
}

// completeFields adds what only the output for programs has.
func (r *statusReport) completeFields(ctx context.Context, d *api.Client) error {
	parts := []any{map[string]any{"verdict": r.verdict}}
	switch {
	case r.host != nil && r.host.Distributor != nil: // scripts read its state both at the top level and below "distributor"
		parts = append(parts, r.host, r.host.Distributor)
		if raw, err := api.GetServices.Raw().Call(ctx, d); err == nil { // d has no daemon if the command has found the distributor itself
			parts = append(parts, raw)
		}
	case r.host != nil:
		parts = append(parts, r.host)
	}
	for _, part := range parts {
		if err := r.addFields(part); err != nil {
			return err
		}
	}
	return nil
}

func (r *statusReport) print(ctx context.Context, c *cli.Context, d *api.Client) error {
	if !forPeople(c) {
		if err := r.completeFields(ctx, d); err != nil {
			return err
		}
		_, err := output.PrintAs(c.App.Writer, c.String("output"), r.fields)
		return err
	}
	paint, wide, size := output.PaintFor(c), c.String("output") == output.AsWide, output.SizeOf(c.App.Writer)
	if wide {
		size = output.Size{}
	}
	return output.FitScreen(c.App.Writer, size, status.More, func(w io.Writer) error {
		if r.host != nil {
			return r.host.Print(w, paint, wide, time.Now())
		}
		r.director.Result, r.director.Paint, r.director.Wide = *r.verdict, paint, wide
		return r.director.Print(w)
	})
}

// onlyOtherDaemons reports whether err means that this host has no director, so that the status is that of its other daemons.
func onlyOtherDaemons(c *cli.Context, err error) bool {
	var none *apiconn.NoResponseError
	return errors.As(err, &none) && !c.IsSet("director") && !errors.Is(err, fs.ErrPermission)
}

// stoppedDaemons returns an error if daemons are configured on this host, but do not run.
func stoppedDaemons() error {
	stopped := status.Stopped("/etc/drover")
	if len(stopped) == 0 {
		return nil
	}
	text := fmt.Sprintf("configured on this host, but not running: %s (systemctl start %s)", strings.Join(stopped, ", "),
		strings.Join(stopped, " "))
	return cli.Exit(text, cmdline.ExitNoDirector)
}

// statusAction prints the state of the daemons that run, even if others are stopped.
func statusAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	r, err := fetchStatus(ctx, c, d)
	if r == nil {
		return err
	}
	return cmp.Or(r.print(ctx, c, d), err)
}
