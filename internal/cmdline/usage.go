package cmdline

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/conf/spelling"
)

// UsageErrorf returns an error for an invalid command line.
func UsageErrorf(c *cli.Context, format string, args ...any) error {
	command, usage := strings.TrimPrefix(c.Command.HelpName, "drover "), strings.ReplaceAll(c.Command.UsageText, "\n", ", or ")
	return cli.Exit(fmt.Sprintf("%s: %s (usage: %s)", command, fmt.Sprintf(format, args...), usage), 2)
}

// UsageError reports an invalid option, and suggests a similar one.
func UsageError(c *cli.Context, err error, _ bool) error {
	flags, help := c.App.Flags, c.App.Name
	root := c.Command == nil || c.Command.Name == "" || c.Command.Name == c.App.Name
	if !root {
		flags, help = c.Command.Flags, c.Command.HelpName
	}
	if name, ok := strings.CutPrefix(err.Error(), "flag needs an argument: -"); ok {
		return cli.Exit(fmt.Sprintf("option %s needs a value (%s --help explains it)", typedOption(c, name), help), 2)
	}
	name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -")
	if !unknown {
		return cli.Exit(TimeError(flags, err), 2)
	}
	option := typedOption(c, strings.TrimPrefix(name, "-"))
	name = strings.TrimLeft(option, "-")
	if root {
		if connectionOption(option) != nil {
			return cli.Exit("a command is missing after "+option, 2)
		}
		flags = []cli.Flag{DirectorFlag, cli.HelpFlag, cli.VersionFlag}
	}
	var names []string
	for _, f := range flags {
		for _, n := range f.Names() {
			if len(n) > 1 {
				names = append(names, n)
			}
		}
	}
	meant := spelling.Nearest(name, names)
	switch {
	case slices.Contains(formats(flags), name):
		meant = ", did you mean -o " + name + "?"
	case meant != "":
		meant = ", did you mean --" + meant + "?"
	case root && option[1] != '-' && Find(c.App.Commands, "ipvsadm") != nil:
		meant = fmt.Sprintf(", did you mean drover ipvsadm %s?", option)
	}
	return cli.Exit(fmt.Sprintf("unknown option %s%s (%s --help lists them)", option, meant, help), 2)
}

// typedOption returns an option with the number of dashes that the user typed.
func typedOption(c *cli.Context, name string) string {
	for _, a := range Arguments(c) {
		if a, _, _ = strings.Cut(a, "="); strings.HasPrefix(a, "-") && strings.TrimLeft(a, "-") == name {
			return a
		}
	}
	return "--" + name
}

// TimeError explains how to write a value that an option rejects.
func TimeError(flags []cli.Flag, err error) error {
	var value, name string
	if _, other := fmt.Sscanf(err.Error(), "invalid boolean value %q for -%s", &value, &name); other == nil {
		return fmt.Errorf("--%s: %q is neither true nor false", strings.TrimSuffix(name, ":"), value)
	}
	if _, other := fmt.Sscanf(err.Error(), "invalid value %q for flag -%s", &value, &name); other != nil {
		return err
	}
	name = strings.TrimSuffix(name, ":")
	f := Option(flags, name)
	if len(name) > 1 {
		name = "-" + name
	}
	if _, ok := f.(*cli.DurationFlag); !ok {
		return fmt.Errorf("-%s %q: not a valid number", name, value)
	}
	if _, other := strconv.ParseFloat(value, 64); other == nil {
		return fmt.Errorf("-%s %q: the unit is missing, such as %ss or %[2]sm", name, value, value)
	}
	return fmt.Errorf("-%s %q: not a duration, such as 30s, 10m or 24h", name, value)
}

// SetUsageErrors sets the exit status 2 for invalid options and unknown commands at every level, which the library does not.
func SetUsageErrors(commands []*cli.Command) {
	for _, c := range commands {
		if c.OnUsageError == nil {
			c.OnUsageError = UsageError
		}
		if c.Action == nil && len(c.Subcommands) > 0 {
			c.Action = UnknownCommand
		}
		SetUsageErrors(c.Subcommands)
	}
}

// UnknownCommand is the action for a missing or unknown command. The library's own exits with
// status 3, which is [ExitNoDirector] here.
func UnknownCommand(c *cli.Context) error {
	root := c.Command.Name == c.App.Name
	switch {
	case c.Args().Present() && root:
		return unknownCommand(c.App.Commands, c.App.Name, c.Args().First())
	case c.Args().Present():
		return unknownCommand(c.Command.Subcommands, c.Command.HelpName, c.Args().First())
	case root:
		return cli.ShowAppHelp(c)
	}
	return cli.ShowSubcommandHelp(c)
}

// unknownCommand returns the error for a word that is not in a list of commands, with a suggestion. parent is the command that has them.
func unknownCommand(list []*cli.Command, parent, word string) error {
	root := !strings.Contains(parent, " ")
	if p := hint(word); p != "" && root {
		return cli.Exit(fmt.Sprintf("unknown command %q%s", word, p), 2)
	}
	var names []string
	for _, x := range list {
		if !x.Hidden && x.Name != "help" {
			names = append(names, x.Name)
		}
	}
	meant := DidYouMean(word, names)
	if to := synonyms[word]; to != "" && meant == "" && !root {
		meant = ", did you mean drover " + to + "?"
	}
	return cli.Exit(fmt.Sprintf("unknown command %q%s (%s --help lists them)", word, meant, parent), 2)
}

// DidYouMean returns a suggestion for a word that is not in list.
func DidYouMean(text string, list []string) string {
	if w := spelling.Nearest(text, list); w != "" {
		return ", did you mean " + w + "?"
	}
	return ""
}

// checkFormat returns an error for an --output format that the option does not list.
func checkFormat(c *cli.Context) error {
	list := formats(c.Command.Flags)
	if o := c.String("output"); list != nil && !slices.Contains(list, o) {
		return cli.Exit(fmt.Sprintf("%s: output %q is not one of: %s", strings.TrimPrefix(c.Command.HelpName, "drover "), o, strings.Join(list, ", ")), 2)
	}
	return nil
}

// ContextWithTimeout limits the duration of a command. The error has the limit.
func ContextWithTimeout(c *cli.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(c.Context, d, fmt.Errorf("not done after %s", d))
}

func Join(lists ...[]cli.Flag) []cli.Flag {
	var out []cli.Flag
	for _, l := range lists {
		out = append(out, l...)
	}
	return out
}

// WithArguments returns an action that checks the number of arguments and the output format before it runs another one.
func WithArguments(least, most int, action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		switch n := c.NArg(); {
		case n > most:
			return UsageErrorf(c, "unexpected argument %q", c.Args().Get(most))
		case n < least:
			return UsageErrorf(c, "an argument is missing")
		}
		if err := checkFormat(c); err != nil {
			return err
		}
		return action(c)
	}
}
