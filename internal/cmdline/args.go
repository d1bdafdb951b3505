// Package cmdline parses command lines, including the style of ipvsadm, reports usage errors, and connects commands to a director.
package cmdline

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
)

// OptionalFlag is an option with an optional value, like -p of ipvsadm. The value is the next argument if that is a
// duration: a number of seconds, or text such as 10m.
type OptionalFlag struct {
	*cli.StringFlag
	Absent string // the default value
}

// WholeSeconds parses a duration in seconds, like ipvsadm, or in the format of Drover's files, such as 10m.
func WholeSeconds(text string) (uint64, error) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return n, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d%time.Second != 0 {
		return 0, fmt.Errorf("%q is not a duration in whole seconds", text)
	}
	return uint64(d / time.Second), nil
}

// isTime reports whether a word is a duration, even if WholeSeconds rejects it.
func isTime(text string) bool {
	_, err := WholeSeconds(text)
	_, other := time.ParseDuration(text)
	return err == nil || other == nil
}

// passThrough are the commands whose arguments are the command line of another program. Everything after the first argument
// is passed on unchanged.
var passThrough = []string{"lab on", "lab exec"}

// Arrange moves options in front of the other arguments of their command, where the library expects them: users of
// ipvsadm and most other programs write them anywhere. It splits combined short options. Arguments after
// "--" are not options. --director and its credentials may also precede the command. [HelpAll] becomes the first
// argument, and adds --help.
func Arrange(app *cli.App, args []string) []string {
	if len(args) == 0 {
		return args
	}
	out := []string{args[0]}
	commands, flags := app.Commands, app.Flags
	path := ""
	var rest []string // the arguments that are not options
	var held []string // --director before its command
	for i := 1; i < len(args); i++ {
		a := args[i]
		switch {
		case a == "--":
			rest = append(rest, args[i+1:]...)
			return finish(append(out, held...), rest)
		case a == HelpAll:
			out, held = slices.Insert(out, 1, a), append(held, "--help")
		case len(a) < 2 || a[0] != '-':
			if c := Find(commands, a); c != nil && len(rest) == 0 {
				if path = strings.TrimPrefix(path+" "+c.Name, " "); c.SkipFlagParsing {
					return append(append(out, a), args[i+1:]...)
				}
				out = append(out, a)
				commands, flags = c.Subcommands, c.Flags
				continue
			}
			rest = append(rest, a)
			if slices.Contains(passThrough, path) {
				return append(append(out, rest...), args[i+1:]...)
			}
		default:
			for _, o := range SplitShortOptions(flags, a) {
				f := Option(flags, o)
				to := &out
				if f == nil && len(commands) > 0 && connectionOption(o) != nil {
					f, to = connectionOption(o), &held
				}
				if opt, ok := f.(*OptionalFlag); ok && !strings.Contains(o, "=") {
					value := opt.Absent
					if i+1 < len(args) {
						if isTime(args[i+1]) {
							i++
							value = args[i]
						}
					}
					o += "=" + value
				} else if f != nil && TakesValue(f) && !strings.Contains(o, "=") && i+1 < len(args) {
					i++
					*to = append(*to, o)
					o = args[i]
				}
				*to = append(*to, o)
			}
		}
	}
	return finish(append(out, held...), rest)
}

// finish appends the arguments that are not options, even if they look like options.
func finish(out, rest []string) []string {
	if slices.ContainsFunc(rest, func(a string) bool { return strings.HasPrefix(a, "-") && a != "-" }) {
		out = append(out, "--")
	}
	return append(out, rest...)
}

func Find(commands []*cli.Command, name string) *cli.Command {
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// Option returns the flag for an option, written with one or two dashes, and with or without a value; nil if unknown.
func Option(flags []cli.Flag, a string) cli.Flag {
	name, _, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
	for _, f := range flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

func TakesValue(f cli.Flag) bool {
	d, ok := f.(cli.DocGenerationFlag)
	return ok && d.TakesValue()
}

// SplitShortOptions splits combined short options if all of them are known. The last may have a value, which can follow directly, as in -ojson.
func SplitShortOptions(flags []cli.Flag, a string) []string {
	if len(a) < 3 || a[1] == '-' || Option(flags, a) != nil {
		return []string{a}
	}
	var out []string
	for i := 1; i < len(a); i++ {
		o := "-" + a[i:i+1]
		f, rest := Option(flags, o), a[i+1:]
		_, optional := f.(*OptionalFlag)
		switch {
		case f == nil || optional && rest != "" && rest[0] != '=' && !isTime(rest):
			return []string{a}
		case strings.HasPrefix(rest, "="):
			return append(out, o+rest)
		case TakesValue(f) && rest != "":
			return append(out, o+"="+rest)
		}
		out = append(out, o)
	}
	return out
}
