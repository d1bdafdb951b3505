// Package daemon has the common parts of the daemons' commands: options, exit statuses, signals, and reloads of the configuration
// file.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/cmdline/manpage"
	"github.com/drover-lb/drover/internal/daemon/hangup"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

// Exit statuses.
const (
	ExitOK     = 0
	ExitFailed = 1
	ExitUsage  = 2 // command line or configuration file
)

// Command is the command line interface of a daemon.
type Command struct {
	Name, Usage, Description string
	// File is the default path of its configuration, and FileUsage the help for it. If File is "", the daemon has no configuration, and
	// Check is not called.
	File, FileUsage string
	CheckUsage      string
	Flags           []cli.Flag // additional flags
	Manual          manpage.Daemon
	// Check validates a file and prints its errors. It is the only step of --check that parses the file.
	Check func(path string, stdout, stderr io.Writer) (*Checked, error)
	// Serve runs the daemon until ctx ends. If it returns an [*process.ConfigError], it has not changed anything.
	Serve func(ctx context.Context, c *cli.Context, p *Process) error
}

// Run runs the command, and returns its exit status.
func (d *Command) Run(args []string, stdout, stderr io.Writer) int {
	flags, usage, examples := d.Flags, d.Name+" [options]", []string{d.Name, d.Name + " --log-level debug"}
	if d.File != "" {
		flags = append([]cli.Flag{
			&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Value: d.File, Usage: d.FileUsage},
			&cli.BoolFlag{Name: "check", Usage: d.CheckUsage},
			&cli.BoolFlag{Name: "strict", Usage: "with --check, also exit with status 2 if the daemon cannot start on this host"},
		}, flags...)
		usage = d.Name + " [--config FILE]\n" + d.Name + " --check [--strict] [--config FILE]"
		examples = []string{d.Name + " --check --strict", d.Name + " --check --config new.yaml"}
	}
	queue, stop := newLogQueue(withPriorities(stderr)), make(chan struct{})
	defer close(stop)
	a := &cli.App{
		Name:        d.Name,
		Usage:       d.Usage,
		UsageText:   usage,
		Description: cmdline.WithExamples(d.Description, examples),
		Version:     process.Version(),
		Writer:      stdout,
		ErrWriter:   stderr,
		Flags: append(flags,
			&cli.StringFlag{Name: "log-level", Value: "info", Usage: "lowest `LEVEL` that is logged: debug, info, warn, error"},
			&cli.StringFlag{Name: "log-format", Value: "text", Usage: "`FORMAT` of the log: text, json"},
			&cli.BoolFlag{Name: "man", Usage: "print the manual page"},
		),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cli.Exit(fmt.Sprintf("unexpected argument %q", c.Args().First()), ExitUsage)
			}
			if c.Bool("man") {
				fmt.Fprint(stdout, d.Manual.Page(c.App))
				return nil
			}
			if c.Bool("check") {
				return d.check(c.String("config"), c.Bool("strict"), stdout, stderr)
			}
			if c.Bool("strict") {
				return cli.Exit("--strict requires --check", ExitUsage)
			}
			log, err := process.NewLogger(queue, c.String("log-level"), c.String("log-format"))
			if err != nil {
				return cli.Exit(err, ExitUsage)
			}
			go queue.run(stop, func(n uint64) { log.Warn("log lines were dropped because the log was blocked", "lines", n) })
			stderr = queue
			return d.serve(c, problem.Recording(log), queue)
		},
	}
	err := cmdline.RunFlat(a, args)
	if stderr == queue {
		defer queue.flush()
	}
	if err == nil {
		return ExitOK
	}
	if msg := err.Error(); msg != "" {
		fmt.Fprintf(stderr, "%s: %s\n", d.Name, quoting.Terminal(msg))
	}
	var bad *process.ConfigError
	var ec cli.ExitCoder
	switch {
	case errors.As(err, &ec):
		return ec.ExitCode()
	case errors.As(err, &bad):
		return ExitUsage
	}
	return ExitFailed
}

// Process has the resources of a daemon's process.
type Process struct {
	Config   string // path of its file
	Log      *slog.Logger
	Notifier *process.Notifier
	Reload   <-chan struct{} // one value for each request to reload the file
	// LogDropped returns the number of log lines that were lost because the log was blocked. It may be nil.
	LogDropped func() uint64
}

// serve runs the daemon until a signal ends it.
func (d *Command) serve(c *cli.Context, log *slog.Logger, queue *logQueue) error {
	ctx, stop := process.Signals(log, ExitFailed, queue.flush)
	defer stop()
	p := &Process{
		Config: c.String("config"), Log: log, Notifier: process.NewNotifier(log), Reload: hangup.Requests(), LogDropped: queue.dropped.Load,
	}
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		p.Notifier.Run(end)
	}()
	defer func() {
		close(end)
		<-ended
	}()
	return d.Serve(ctx, c, p)
}
