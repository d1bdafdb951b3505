package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/ipvs"
)

// planTimeout limits the time to read the kernel's table, including loading its module.
const planTimeout = 30 * time.Second

func planCommand() *cli.Command {
	return &cli.Command{
		Name:  "plan",
		Usage: "show how a director's file would change this host's IPVS table",
		UsageText: "drover plan -f FILE [--ownership all|listed] [-o text|json]\n" +
			"drover plan --takeover -f FILE [--config FILE] [--accept NAME]... [-o text|json]",
		Description: "Prints the changes in the syntax of ipvsadm, in the order in which the director would make them, and changes nothing. Comments list changes " +
			"outside the table, such as checks and VIPs.\n\nIf a director is running, the plan takes into account which real servers are down or " +
			"drained.\n\nWith --takeover, it shows whether a director would serve what keepalived, ldirectord or a script serves on " +
			"this host now. " +
			"It runs the checks and trackers with the users, the sandbox and the retries of the director, but no hook. Then it compares " +
			"the " +
			"resulting table, the VIPs and the routes with this host's.\n\n" +
			"Exit status: 0 with or without changes, 1 if the table cannot be read or a takeover has a difference that is not accepted, " +
			"2 if the file is invalid.",
		Flags: []cli.Flag{
			&cli.PathFlag{Name: "file", Aliases: []string{"f"}, Usage: "the director's `FILE`, or a specification"},
			cmdline.NewFormatFlag("text", "json"),
			&cli.StringFlag{Name: "ownership", Usage: "`WHICH` services to delete if the file lacks them: all, or listed for those that Drover added or adopted (default: the setting in the file)"},
			&cli.PathFlag{Name: "state-dir", Value: "/run/drover", Usage: "the director's state `DIR`, which records the services that it added"},
			&cli.BoolFlag{Name: "takeover",
				Usage: "run the checks and trackers, and fail for any difference from what this host serves now"},
			&cli.PathFlag{Name: "config",
				Usage: "with --takeover and a specification: the director's `FILE` (default: director.yaml next to it, or in /etc/drover)"},
			&cli.StringSliceFlag{Name: "accept", Usage: "with --takeover: accept the difference with this `NAME`; may be repeated"},
		},
		Action: runPlan,
	}
}

func runPlan(c *cli.Context) error {
	if c.Args().Present() {
		return cli.Exit(fmt.Sprintf("unexpected argument %q", c.Args().First()), 2)
	}
	if c.Path("file") == "" {
		return cmdline.UsageErrorf(c, "-f is missing")
	}
	format, ownership := c.String("output"), spec.Ownership(c.String("ownership"))
	if format != "text" && format != "json" {
		return cli.Exit(fmt.Sprintf("output %q is not one of: text, json", format), 2)
	}
	switch ownership {
	case "", spec.OwnAll, spec.OwnListed:
	default:
		return cli.Exit(fmt.Sprintf("ownership %q is not one of: all, listed", ownership), 2)
	}

	if err := checkTakeoverFlags(c); err != nil {
		return err
	}

	file, err := loadPlanned(c.Path("file"))
	if err == nil {
		err = file.Warnings.Refusal()
	}
	var wrong conf.Errors
	switch {
	case errors.As(err, &wrong):
		fmt.Fprintln(c.App.ErrWriter, err) // one per line, as compilers do
		return cli.Exit("", 2)
	case err != nil:
		return cli.Exit(err, 2)
	}
	for _, w := range file.Warnings {
		fmt.Fprintf(c.App.ErrWriter, "%s (warning)\n", w)
	}
	if c.Bool("takeover") {
		return planTakeover(c, file)
	}
	if ownership == "" {
		ownership = file.Director.Ownership
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, planTimeout)
	defer cancel()
	planned, err := planOfDirector(ctx, c.App.ErrWriter, file, ownership)
	switch {
	case err != nil:
		return err
	case planned != nil && format == "json":
		return output.PrintJSON(c.App.Writer, planned.Plan)
	case planned != nil:
		_, err := io.WriteString(c.App.Writer, planned.Text)
		return err
	case file.Replicated:
		return fmt.Errorf("the VIPs and services of %s are replicated, and no director responds at %s that knows them", c.Path("file"), file.Director.Socket)
	}
	p, err := planOfFile(ctx, file, ownership, c.Path("state-dir"))
	if err != nil {
		return err
	}
	return printPlan(c.App.Writer, p, format)
}

// Keys that show which program a file is for.
var (
	ofServices = regexp.MustCompile(`(?m)^(vips|services):`)
	ofAll      = regexp.MustCompile(`(?m)^(vips|services|listeners|pools|routes):`)
	ofOneNode  = regexp.MustCompile(`(?m)^(director|distributor|cluster|http):`)
)

// specification reads a file that directors replicate, with one of the given keys. It returns nil for other files.
func specification(path string, keys *regexp.Regexp) []byte {
	content, err := textfile.ReadFile(path, conf.MaxFileSize)
	if err != nil || !keys.Match(content) || ofOneNode.Match(content) {
		return nil
	}
	return content
}

// loadPlanned reads a director's file, or a specification for drover apply, which contains no interfaces and may configure distributors.
func loadPlanned(path string) (*spec.File, error) {
	file, err := spec.Load(path)
	var wrong conf.Errors
	if !errors.As(err, &wrong) {
		return file, err
	}
	content := specification(path, ofAll)
	if content == nil {
		return nil, err
	}
	if file, err = spec.ParseSpec(path, content); err != nil {
		return nil, err
	}
	d := &file.Director
	d.Ownership, d.Socket, d.CheckMark = spec.OwnListed, spec.DefaultSocket, spec.DefaultCheckMark
	return file, nil
}

// planOfDirector asks the director on this host, which knows the results of checks, the loads, drains and pool members. It returns nil if none runs, or
// if it does not answer, which it reports on errs.
func planOfDirector(ctx context.Context, errs io.Writer, file *spec.File, ownership spec.Ownership) (*api.Planned, error) {
	if file.Director.Socket == "" {
		return nil, nil
	}
	d, err := api.NewClient(file.Director.Socket)
	if err != nil {
		return nil, err
	}
	in := api.Plan{Replicated: file.Replicated, Ownership: string(ownership)}
	if !file.Replicated {
		in.Content = string(file.Spec.Format())
	}
	asking, cancel := context.WithTimeout(ctx, planTimeout/3)
	defer cancel()
	out, err := api.PlanFile.Call(asking, d, in)
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED): // none runs
		return nil, nil
	case asking.Err() != nil && ctx.Err() == nil:
		fmt.Fprintf(errs, "the director does not answer at %s: assuming that all real servers are healthy (warning)\n", file.Director.Socket)
		return nil, nil
	}
	return nil, err
}

// planOfFile compares a file with the table of this host's kernel. Without a director, it assumes that all real servers are healthy.
func planOfFile(ctx context.Context, file *spec.File, ownership spec.Ownership, stateDir string) (p plan.Plan, err error) {
	ours, err := owned.Services(stateDir)
	if err != nil {
		return p, err
	}
	client, err := ipvs.Dial(ctx, ipvs.Config{})
	if err != nil {
		return p, err
	}
	defer client.Close()
	table, err := client.Services(ctx)
	if err != nil {
		return p, err
	}
	have, _ := plan.Split(plan.StateOf(table), file.Director.CheckMark)
	return plan.Diff(plan.Want(&file.Spec), have, plan.Owner(ownership, ours)), nil
}

func printPlan(w io.Writer, p plan.Plan, format string) error {
	if format == "json" {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(p)
	}
	_, err := io.WriteString(w, p.Text())
	return err
}
