package commands

import (
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/dropin"
)

// ipvsadmArgs reports whether to run as ipvsadm, ipvsadm-save or ipvsadm-restore: if called by a link of that name, or as `drover ipvsadm`. The first of
// the returned arguments is the prefix of error messages.
func ipvsadmArgs(args []string) (name string, rest []string, ok bool) {
	if len(args) == 0 {
		return "", nil, false
	}
	switch name = filepath.Base(args[0]); name {
	case "ipvsadm", "ipvsadm-save", "ipvsadm-restore":
		return name, args, true
	}
	if len(args) > 1 && args[1] == "ipvsadm" {
		return "ipvsadm", append([]string{args[0] + " ipvsadm"}, args[2:]...), true
	}
	return "", nil, false
}

// ipvsadmCommand only shows the command in the help text. main runs it before it sets up the command-line library, as ipvsadm's grammar differs.
func ipvsadmCommand() *cli.Command {
	return &cli.Command{
		Name:  "ipvsadm",
		Usage: "run a command line of ipvsadm",
		Description: "Accepts the options of ipvsadm 1.31, which drover ipvsadm -h lists, and changes or lists the IPVS table of this host. A link to drover with " +
			"the name ipvsadm, ipvsadm-save or ipvsadm-restore works like that program.",
		SkipFlagParsing: true,
		HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			args := append([]string{"drover ipvsadm"}, c.Args().Slice()...)
			if status := dropin.Run(args, c.App.Reader, c.App.Writer, c.App.ErrWriter); status != 0 {
				return cli.Exit("", status)
			}
			return nil
		},
	}
}
