package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

// doctorTimeout limits the time for all checks and repairs.
const doctorTimeout = time.Minute

func doctorCommand() *cli.Command {
	return &cli.Command{
		Name: "doctor", Usage: "diagnose this host and print the commands that fix it",
		UsageText: "drover doctor [--fix] [--json] [--role ROLE] [--config FILE]\ndrover doctor --cluster [--json] [--director ADDRESS]",
		Description: "Checks what a director, real server or distributor needs: kernel settings and modules, interfaces, firewall, files, connections to other " +
			"nodes, and which hosts answer for the virtual IPs. Prints each problem with its effect and the command that fixes it, and nothing on a " +
			"healthy host. Needs root. With --cluster, a director has the directors and agents of all hosts run these checks.\n\n" +
			"Exit status: 0 if no problems were found; 1 if some were found, or something could not be checked; 2 if the " +
			"command line or a daemon's file is invalid.",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "fix", Usage: "apply the safe fixes: kernel settings, modules and offloads, file modes"},
			&cli.BoolFlag{Name: "json", Usage: "print the complete results as JSON, like -o json"},
			resultFlag,
			&cli.BoolFlag{Name: "cluster", Usage: "examine all hosts of the cluster, through a director"},
			cmdline.DirectorFlag,
			&cli.StringFlag{Name: "role", Usage: "check only this `ROLE`: director, realserver, distributor (default: all daemons that run here or have a file in " + doctor.DefaultDir + ")"},
			&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "the `FILE` of the daemon, with --role; default: the one that the daemon reads"},
		},
		Action: func(c *cli.Context) error {
			if c.Bool("cluster") {
				return connect.Action(0, 0, examineCluster)(c)
			}
			if slices.ContainsFunc(cmdline.Arguments(c), func(a string) bool { return strings.HasPrefix(a, "--director") }) {
				return cmdline.UsageErrorf(c, "--director needs --cluster")
			}
			return doctorAction(c)
		},
	}
}

// examined is the output of drover doctor --json.
type examined struct {
	changeReport
	Findings []doctor.Finding `json:"findings"`
	Mended   []doctor.Finding `json:"mended,omitempty"`
	Missed   []string         `json:"not_looked_at,omitempty"`

	advice []doctor.Finding // only in the text, and without an effect on the exit status
}

func doctorAction(c *cli.Context) error {
	if c.Args().Present() {
		return cmdline.UsageErrorf(c, "unexpected argument %q", c.Args().First())
	}
	if err := checkResultFormat(c); err != nil {
		return err
	}
	o := doctor.Options{File: c.String("config"), Ask: func(ctx context.Context, socket, path string, out any) error {
		d, err := api.NewClient(socket)
		if err != nil {
			return err
		}
		return d.Do(ctx, "GET", path, nil, out)
	}}
	if r := doctor.Role(c.String("role")); r != "" {
		if !slices.Contains(doctor.Roles(), r) {
			return cmdline.UsageErrorf(c, "role %q is not one of: director, realserver, distributor", r)
		}
		o.Roles = []doctor.Role{r}
	} else if o.File != "" {
		return cmdline.UsageErrorf(c, "--config needs --role, which names the daemon that reads the file")
	}
	if os.Geteuid() != 0 {
		return cli.Exit("doctor: needs root to check everything on this host: sudo drover doctor", 2)
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, doctorTimeout)
	defer cancel()
	f, err := doctor.Read(ctx, o)
	if errors.Is(err, doctor.ErrNoRole) {
		return cli.Exit(fmt.Sprintf("doctor: %v in %s: specify --role, and --config if the file is elsewhere", err, doctor.DefaultDir), 2)
	} else if err != nil {
		return cli.Exit(err, 2)
	}
	out := examined{changeReport: newChangeReport(""), Findings: doctor.Examine(f), Missed: f.Missed, advice: doctor.Advice(f)}
	if !c.Bool("json") && !wantsJSON(c) && f.SuggestsShortcut() {
		defer fmt.Fprintln(c.App.ErrWriter, "hint: "+doctor.ShortcutHint+"; shortcut: false ends this hint")
	}
	return out.repairAndPrint(ctx, c)
}

// repairAndPrint applies the fixes if requested, prints the results, and returns the exit status.
func (e *examined) repairAndPrint(ctx context.Context, c *cli.Context) (err error) {
	var failed []error
	if c.Bool("fix") {
		e.Mended, e.Findings, failed = repair(ctx, e.Findings)
	}
	for _, x := range e.Mended {
		e.add("%s: %s", x.ID, x.Command)
	}
	if c.Bool("json") || wantsJSON(c) {
		err = output.PrintJSON(c.App.Writer, e)
	} else {
		_, err = fmt.Fprint(c.App.Writer, e.text(output.PaintFor(c), output.SizeOf(c.App.Writer).Columns))
	}
	if n := e.safe(); n > 0 && !c.Bool("fix") {
		fmt.Fprintf(c.App.ErrWriter, "%d of %d can be fixed with: drover doctor --fix\n", n, len(e.Findings))
	}
	for _, m := range e.Missed {
		_ = output.WriteWrapped(c.App.ErrWriter, "drover: could not check "+m+"\n")
	}
	for _, failure := range failed {
		fmt.Fprintf(c.App.ErrWriter, "drover: %v\n", failure)
	}
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(e.Findings, func(x doctor.Finding) bool { return x.ID == doctor.ConfigurationFile }):
		return cli.Exit("", 2)
	case len(e.Findings) > 0 || len(e.Missed) > 0:
		return cli.Exit("", 1)
	}
	return nil
}

// repair applies the safe fixes, and returns the remaining findings.
func repair(ctx context.Context, list []doctor.Finding) (fixed, left []doctor.Finding, errs []error) {
	left = []doctor.Finding{}
	for _, x := range list {
		if !x.Safe {
			left = append(left, x)
		} else if err := x.Apply(ctx); err != nil {
			left, errs = append(left, x), append(errs, err)
		} else {
			fixed = append(fixed, x)
		}
	}
	return fixed, left, errs
}

// safe returns the number of findings that --fix can repair.
func (e *examined) safe() (n int) {
	for _, x := range e.Findings {
		if x.Safe {
			n++
		}
	}
	return n
}

// text returns the results for a terminal with a number of columns; 0 means that the output is none.
func (e *examined) text(p output.Paint, columns int) string {
	var b strings.Builder
	lasting := ""
	for _, x := range e.Mended {
		b.WriteString(withCommand(fmt.Sprintf("%s: %s. Fixed:", p.With("32", x.ID), x.What), x.Command, columns))
		if x.Lasting != "" {
			lasting += output.WrapCommand(x.Lasting, columns) + "\n"
		}
	}
	if lasting != "" {
		b.WriteString("To make this permanent:\n" + lasting)
	}
	for _, x := range e.Findings {
		x.ID = p.With("31", x.ID)
		b.WriteString(findingText("", &x, columns) + x.Private)
	}
	for _, x := range e.advice {
		b.WriteString(findingText(p.With("33", "advice:")+" ", &x, columns) + x.Private)
	}
	return b.String()
}

// findingText returns a finding after a prefix.
func findingText(prefix string, x *doctor.Finding, columns int) string {
	described := *x
	described.Command = ""
	return withCommand(prefix+strings.TrimSpace(described.String()), x.Command, columns)
}

// withCommand returns one line with a text and a command. If that does not fit the terminal, the command follows the wrapped text.
func withCommand(text, command string, columns int) string {
	if line := text + " " + command; columns == 0 || output.Width(line) <= columns {
		return line + "\n"
	}
	return output.Wrap(text, columns) + "\n" + output.WrapCommand(command, columns) + "\n"
}
