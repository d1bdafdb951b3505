package cmdline

import (
	"flag"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"
)

// RunFlat runs an application that has no commands. A malformed command line is a [cli.ExitCoder] with the status 2.
//
// Daemons use it instead of [cli.App.Run], which links text/template. The linker then keeps every exported method of the program, which
// costs locked memory.
func RunFlat(a *cli.App, args []string) error {
	a.Flags = slices.Concat(a.Flags, []cli.Flag{cli.HelpFlag, cli.VersionFlag})
	set := flag.NewFlagSet(a.Name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, f := range a.Flags {
		if err := f.Apply(set); err != nil {
			return err
		}
		names := f.Names()
		for _, alias := range names[1:] {
			set.Lookup(alias).Value = set.Lookup(names[0]).Value
		}
	}
	if err := set.Parse(args[1:]); err != nil {
		return cli.Exit(err, 2)
	}
	c := cli.NewContext(a, set, nil)
	switch {
	case c.Bool("help"):
		printHelp(a.Writer, "", a)
	case c.Bool("version"):
		fmt.Fprintf(a.Writer, "%s version %s\n", a.Name, a.Version)
	default:
		return a.Action(c)
	}
	return nil
}
