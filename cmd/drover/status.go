package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/drover/internal/status"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

// statusEvery is the interval of drover status --watch.
const statusEvery = 2 * time.Second

func statusCommand() *cli.Command {
	return &cli.Command{
		Name: "status", Usage: "show whether clients are served, with the VIPs, services and all problems",
		UsageText: "drover status [--check | --watch] [-o FORMAT] [--director ADDRESS]",
		Description: "The first line ends with the verdict: healthy, degraded or critical. The VIPs, all problems and the services follow. " +
			"-o wide adds all services and real servers with their traffic, and the nodes, leases and votes of a cluster. On a host " +
			"without a director, it shows the real server's agent and the distributor.\n\n" +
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
			show := cmdline.Action(0, 0, statusAction)
			if !c.Bool("watch") {
				return show(c)
			}
			return output.Watch(c, statusEvery, show)
		},
	}
}

// fetchSite queries a director for its state. all has the fields of the complete responses.
func fetchSite(ctx context.Context, d *api.Client) (v *status.Director, all map[string]json.RawMessage, err error) {
	all = make(map[string]json.RawMessage)
	v = &status.Director{Cluster: new(api.Cluster), Local: new(status.Local), Services: new(api.Services), Now: time.Now()}
	for _, ask := range []struct {
		path string
		out  any
	}{{"/v1/cluster", v.Cluster}, {"/v1/status", v.Local}, {"/v1/services", v.Services}} {
		var raw json.RawMessage
		err := d.Do(ctx, "GET", ask.path, nil, &raw)
		if ask.path == "/v1/cluster" && isStandalone(err) { // a standalone director of an earlier version
			v.Cluster.Mode = api.Standalone
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		var fields map[string]json.RawMessage
		if err := cmp.Or(json.Unmarshal(raw, ask.out), json.Unmarshal(raw, &fields)); err != nil {
			return nil, nil, err
		}
		for key, value := range fields {
			if _, known := all[key]; !known || key == "drains" && v.Cluster.Mode == api.Standalone && ask.path == "/v1/status" {
				all[key] = value
			}
		}
	}
	return v, all, nil
}

// onlyOtherDaemons reports whether err means that this host has no director, so that the status is that of its other daemons.
func onlyOtherDaemons(c *cli.Context, err error) bool {
	var none *api.ErrNoDirector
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

// statusAction prints the same for a standalone director and a cluster.
func statusAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	v, all, err := fetchSite(ctx, d)
	if onlyOtherDaemons(c, err) {
		ok, hostErr := status.PrintHost(ctx, c)
		if hostErr = cmp.Or(hostErr, stoppedDaemons()); ok || hostErr != nil {
			return hostErr
		}
	}
	if err != nil {
		return err
	}
	v.Paint = output.PaintFor(c)
	if v.Wide = c.String("output") == output.AsWide; v.Wide || c.String("output") == "text" {
		if isDistributor(all) {
			return printDistributor(ctx, c, d)
		}
		return v.Print(c.App.Writer)
	}
	if v.Cluster.Mode == api.Standalone { // a standalone director has the sinks and the sessions under separate keys
		for key, path := range map[string]string{"notify": "/v1/notify", "routing": "/v1/routing"} {
			var raw json.RawMessage
			if err := d.Do(ctx, "GET", path, nil, &raw); err != nil && !isStandalone(err) {
				return err
			} else if len(raw) > 0 && string(raw) != "null" {
				all[key] = raw
			}
		}
	}
	if all["verdict"], err = json.Marshal(v.Verdict()); err != nil {
		return err
	}
	_, err = output.PrintAs(c.App.Writer, c.String("output"), all)
	return err
}

// isStandalone reports whether err comes from a director of an earlier version that lacks a route, such as the cluster status if it is
// standalone.
func isStandalone(err error) bool {
	var refused *api.Error
	return errors.As(err, &refused) && refused.Status == http.StatusNotFound
}
