package commands

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/completion"
	"github.com/drover-lb/drover/internal/cmdline"
)

func completionCommand() *cli.Command {
	return &cli.Command{
		Name: "completion", Usage: "print the completion script for a shell",
		UsageText:   "drover completion bash|zsh|fish",
		Description: "The script completes commands, options, and the names and addresses that the director of this host knows.",
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || !slices.Contains(completion.Shells, c.Args().First()) {
				return cmdline.UsageErrorf(c, "name a shell: %s", strings.Join(completion.Shells, ", "))
			}
			script, err := completion.Scripts.ReadFile("scripts/drover." + c.Args().First())
			if err == nil {
				_, err = c.App.Writer.Write(script)
			}
			return err
		},
	}
}

func completionWordsCommand() *cli.Command {
	return &cli.Command{
		// The scripts pass the shell and the words up to the cursor; bash passes the line up to the cursor.
		Name: "__complete", Hidden: true, SkipFlagParsing: true, HideHelp: true,
		Action: func(c *cli.Context) error {
			if c.NArg() < 1 {
				return nil
			}
			for _, line := range completion.Lines(c.Context, c.App, c.Args().First(), c.Args().Tail(),
				cmp.Or(os.Getenv(cmdline.DirectorFlag.EnvVars[0]), spec.DefaultSocket)) {
				fmt.Fprintln(c.App.Writer, line)
			}
			return nil
		},
	}
}
