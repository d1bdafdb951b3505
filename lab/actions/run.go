package actions

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/lab"
	"github.com/drover-lb/drover/lab/firewall"
	"github.com/drover-lb/drover/lab/topology"
	"github.com/drover-lb/drover/lab/tunnel"
	"github.com/drover-lb/drover/lab/uml"
)

func runLabs(c *cli.Context) error {
	if n := c.Int("patience"); n < 1 || n > 20 {
		return cli.Exit(fmt.Sprintf("lab run: patience (%d) must be between 1 and 20", n), 2)
	}
	if f := c.String("firewall"); f != "" && !slices.Contains(firewall.Names(), f) {
		return cli.Exit(fmt.Sprintf("lab run: firewall %q is not one of: %s", f, strings.Join(firewall.Names(), ", ")), 2)
	}
	if c.NArg() == 0 {
		return cli.Exit("lab run: expected a lab: one of "+strings.Join(exampleNames(), ", ")+"; or a directory with a lab.yaml", 2)
	}
	var labs []*lab.Config
	names := c.Args().Slice()
	for _, f := range names {
		dir, remove, err := unpackExample(f)
		if err != nil {
			return err
		}
		defer remove()
		cfg, err := loadLab(dir)
		if err != nil {
			return err
		}
		labs = append(labs, cfg)
	}
	where, err := chooseKernel(c.Context, c.String("kernel"))
	if err != nil {
		return err
	}
	var failed []string
	for i, cfg := range labs {
		err := runLab(c, cfg, where)
		if errors.Is(err, lab.ErrExpectation) {
			failed = append(failed, names[i])
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", names[i], err)
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("%w in %s", lab.ErrExpectation, strings.Join(failed, ", "))
	}
	return nil
}

// loadLab reads the lab in a directory. Errors in it are usage errors.
func loadLab(folder string) (*lab.Config, error) {
	abs, err := filepath.Abs(folder)
	if err != nil {
		return nil, err
	}
	cfg, err := lab.Load(folder)
	if err != nil {
		return nil, cli.Exit(err, 2)
	}
	cfg.Folder = abs
	return cfg, nil
}

func checkLabs(c *cli.Context) error {
	for _, f := range c.Args().Slice() {
		cfg, err := loadLab(f)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %d hosts, %d steps: ok\n", f, len(cfg.Hosts), len(cfg.Scenario))
	}
	return nil
}

func runLab(c *cli.Context, cfg *lab.Config, where string) error {
	cfg.Patient(c.Int("patience"))
	out := ""
	if c.IsSet("out") {
		out = filepath.Join(c.String("out"), filepath.Base(cfg.Folder))
		if err := os.MkdirAll(out, 0o755); err != nil {
			return err
		}
		_ = os.Remove(filepath.Join(out, "processes.log")) // only exists if an earlier run has failed
	}
	colour := c.Bool("colour") || term.IsTerminal(int(os.Stdout.Fd())) && os.Getenv("NO_COLOR") == ""
	if where == "uml" {
		return runLabInUML(c, cfg, out, colour)
	}
	o := lab.Options{Out: c.App.Writer, Colour: colour, Firewall: c.String("firewall")}
	if c.Bool("shell") || c.Bool("keep") {
		o.After = func(ctx context.Context, w *topology.World) error { return keepRunning(ctx, w, c.Bool("shell")) }
	}
	if c.Bool("page") {
		urls := os.Getenv(envLine)
		o.Built = func(ctx context.Context, w *topology.World) {
			if urls != "" {
				go serveSerial(ctx, w)
				return
			}
			var err error
			if urls, err = showPages(ctx, c.App.Writer, labPages(cfg), inLab(w)); err != nil {
				fmt.Fprintln(c.App.ErrWriter, "lab:", err)
			}
		}
		shell := o.After
		o.After = func(ctx context.Context, w *topology.World) error {
			fmt.Fprintf(c.App.Writer, "\nThe scenario has ended, and the cluster keeps running. Web pages: %s\n", urls)
			if shell != nil {
				return shell(ctx, w)
			}
			fmt.Fprintln(c.App.Writer, "Press ^C to stop it.")
			<-ctx.Done()
			return nil
		}
	}
	rep, err := lab.Run(c.Context, cfg, o)
	if rep != nil && out != "" {
		if werr := rep.Write(out); werr != nil {
			return errors.Join(err, fmt.Errorf("failed to write the report: %w", werr))
		}
	}
	return err
}

// runLabInUML runs the lab in a user-mode Linux kernel, in which this program runs natively.
func runLabInUML(c *cli.Context, cfg *lab.Config, out string, colour bool) error {
	k, err := findOrFetchKernel(c)
	if err != nil {
		return err
	}
	share, err := os.MkdirTemp("", "drover-lab-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(share)
	self, err := os.Executable()
	if err != nil {
		return err
	}
	argv, env := []string{self, "lab", "run", "--kernel", "native", "--patience", strconv.Itoa(c.Int("patience")), "--out", share}, guestEnvironment()
	if f := c.String("firewall"); f != "" {
		argv = append(argv, "--firewall", f)
	}
	if colour {
		argv = append(argv, "--colour")
	} else {
		env = append(env, "NO_COLOR=1")
	}
	o := uml.Options{Dir: "/", Share: share, MemoryMiB: cfg.MemoryMiB, Stdout: os.Stdout, Env: env, Modules: labModules}
	bound := cfg.Longest() + time.Minute
	if c.Bool("shell") || c.Bool("keep") {
		if !term.IsTerminal(int(os.Stdin.Fd())) {
			return cli.Exit("--shell and --keep need a terminal when the lab runs in user-mode Linux", 2)
		}
		argv = append(argv, "--shell")
		o.Interactive, o.Stdin = true, os.Stdin
		bound = 24 * time.Hour
	}
	if c.Bool("page") {
		argv, bound = append(argv, "--page"), 24*time.Hour
	}
	o.Argv = append(argv, cfg.Folder)
	ctx, cancel := cmdline.ContextWithTimeout(c, bound)
	defer cancel()
	if c.Bool("page") {
		guest, host, err := serialLine()
		if err != nil {
			return err
		}
		defer guest.Close()
		defer host.Close()
		o.Line = guest
		dial, err := tunnel.OverLine(host)
		if err != nil {
			return err
		}
		urls, err := showPages(ctx, c.App.Writer, labPages(cfg), dial)
		if err != nil {
			return err
		}
		o.Env = append(o.Env, envLine+"="+urls)
	}
	err = uml.Run(ctx, k, o)
	if c.Bool("page") && c.Context.Err() != nil {
		err = nil // ^C is how such a lab ends
	}
	if out != "" {
		if cerr := copyReports(filepath.Join(share, filepath.Base(cfg.Folder)), out); cerr != nil {
			return errors.Join(err, cerr)
		}
	}
	var exit *uml.ExitError
	if errors.As(err, &exit) {
		if exit.Status == 1 {
			return lab.ErrExpectation
		}
		return cli.Exit("", exit.Status)
	}
	return err
}

func copyReports(from, to string) error {
	for _, name := range []string{"report.json", "timeline.svg", "processes.log"} {
		b, err := os.ReadFile(filepath.Join(from, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(to, name), b, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
