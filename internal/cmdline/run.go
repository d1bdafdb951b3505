package cmdline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/version"
)

// argumentsKey is the key for the command line in the metadata of an application.
const argumentsKey = "arguments"

// Run runs a command, and returns the exit status. args includes the name of the program.
func Run(ctx context.Context, app *cli.App, args []string) int {
	err := run(ctx, app, args)
	if err == nil {
		return 0
	}
	status := 1
	var ec cli.ExitCoder
	switch {
	case errors.As(err, &ec):
		status = ec.ExitCode()
	case strings.HasPrefix(err.Error(), "Required flag"): // of the library
		status = 2
	}
	if msg := phrase.Cause(err); msg != "" {
		fmt.Fprintf(app.ErrWriter, "drover: %s\n", msg)
	}
	return status
}

func run(ctx context.Context, app *cli.App, args []string) error {
	if len(args) > 1 && !strings.HasPrefix(args[1], "-") && args[1] != "help" && args[1] != "h" && Find(app.Commands, args[1]) == nil {
		return unknownCommand(app.Commands, app.Name, args[1]) // even if its options are unknown, too
	}
	UseHelp()
	SetUsageErrors(app.Commands)
	app.UseShortOptionHandling = true
	app.Action, app.OnUsageError = UnknownCommand, UsageError
	app.Version = version.Version
	app.ExitErrHandler = func(*cli.Context, error) {}
	var unknown error
	app.CommandNotFound = func(c *cli.Context, word string) { // of "COMMAND --help WORD"
		if list := c.Command.VisibleCommands(); len(list) > 1 || len(list) == 1 && list[0].Name != "help" {
			unknown = unknownCommand(list, c.Command.HelpName, word)
			return
		}
		cli.HelpPrinter(c.App.Writer, "", c.Command)
	}
	args = Arrange(app, args)
	if len(args) > 1 && args[1] == HelpAll {
		args, app.Writer = slices.DeleteFunc(args, func(a string) bool { return a == HelpAll }), fullHelp{app.Writer}
	}
	if app.Metadata == nil {
		app.Metadata = make(map[string]any)
	}
	app.Metadata[argumentsKey] = args[min(1, len(args)):]
	return cmp.Or(app.RunContext(ctx, args), unknown)
}

// Arguments returns the command line without the name of the program, with options before other arguments.
func Arguments(c *cli.Context) []string {
	list, _ := c.App.Metadata[argumentsKey].([]string)
	return list
}
