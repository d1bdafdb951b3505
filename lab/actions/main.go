// Package actions implements the commands of drover lab, which package labcommands defines.
package actions

import (
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/lab/labcommands"
	"github.com/drover-lb/drover/lab/uml"
)

// Main runs drover-lab with the arguments of this process, and exits.
func Main() {
	switch {
	case uml.IsInit():
		uml.Init()
	case uml.IsModprobe():
		os.Exit(uml.Modprobe(os.Args[1:]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run runs a command of drover lab. The first argument may be "lab", as package lab starts its probes with "lab probe" in any program.
func run(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int {
	if len(args) > 0 && args[0] == "lab" {
		args = args[1:]
	}
	if len(args) != 1 || args[0] != "--version" {
		args = append([]string{"lab"}, args...)
	}
	app := &cli.App{Name: "drover", Usage: "clusters on a real IPVS kernel", Commands: []*cli.Command{labcommands.New(action)}, Reader: in, Writer: out, ErrWriter: errs}
	return cmdline.Run(ctx, app, append([]string{"drover"}, args...))
}

// action is a [labcommands.Action].
func action(path string) cli.ActionFunc {
	if kind, ok := strings.CutPrefix(path, "probe "); ok {
		return probes[kind]
	}
	return map[string]cli.ActionFunc{"run": runLabs, "faults": runAllFaults, "check": checkLabs, "on": enterLabHost, "exec": execInKernel, "kernel": showKernel}[path]
}
