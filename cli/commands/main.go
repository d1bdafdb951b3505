// Package commands implements the commands of drover. A command parses, calls and prints.
package commands

import (
	"context"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/dropin"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
)

// Main runs drover with the arguments of this process, and exits.
func Main() {
	if os.Getenv("GOGC") == "" { // most commands end before a collection pays off, even with a large specification
		debug.SetGCPercent(400)
	}
	if name, args, ok := ipvsadmArgs(os.Args); ok {
		os.Exit(dropin.Main(name, args, os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(run(interruptible(), os.Args, os.Stdin, os.Stdout, os.Stderr))
}

// commands returns all commands in the order of the help text.
func commands() []*cli.Command {
	list := slices.Concat(
		under("State", statusCommand(), explainCommand(), eventsCommand(), checksCommand(), topCommand(), membersCommand(), doctorCommand(), pageCommand()),
		under("Services and real servers", serviceCommand(), serverCommand(), applyCommand(), diffCommand(), historyCommand(), rollbackCommand(), saveCommand(), restoreCommand(),
			endsOnSignal(validateCommand()), schemaCommand(), timeoutsCommand(), zeroCommand()),
		under("Clients", banCommand(), unbanCommand(), bansCommand()),
		under("Cluster", promoteCommand(), stepdownCommand(), maintenanceCommand(), restartCommand(), notifyCommand(), ticketsCommand(),
			keysCommand(), tokenCommand(), votersCommand()),
		under("Kernel and network of this host", listCommand(), planCommand(), ipvsadmCommand(), arpCommand()),
		under("Distributors", routeCommand(), certificatesCommand(), compareCommand()),
		under("Setup and migration", initCommand(), endsOnSignal(importCommand()), labCommand(), completionCommand(),
			completionWordsCommand(), manCommand(), versionCommand()),
	)
	cmdline.AddExamples(list, "", helpExamples)
	connect.AddRemoteOptions(list)
	return list
}

// under puts commands under a heading of the help text.
func under(heading string, list ...*cli.Command) []*cli.Command {
	for _, c := range list {
		c.Category = heading
	}
	return list
}

func run(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int {
	line := typed(args)
	list := []*cli.Command{listCommand()}
	cmdline.AddExamples(list, "", helpExamples)
	connect.AddRemoteOptions(list)
	// For list, setting up the other commands would add a tenth to the start time.
	if len(args) < 2 || !list[0].HasName(args[1]) {
		list = commands()
		args = cmdline.ReplaceSynonyms(list, args)
	}
	app := &cli.App{
		Name:        "drover",
		Usage:       "Linux Virtual Server clusters in direct routing",
		Description: "drover COMMAND --help describes a command, with examples.\n\nExit status: " + exitStatuses,
		Commands:    list,
		Reader:      in,
		Writer:      output.Filtered(out),
		ErrWriter:   output.Filtered(errs),
		Metadata:    map[string]any{"typed": line, cmdline.OverviewKey: helpOverview},
	}
	return cmdline.Run(ctx, app, args)
}

// typed is the command line as recorded in the history.
func typed(args []string) string {
	return strings.Join(append([]string{"drover"}, args[min(1, len(args)):]...), " ")
}
