package commands

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/keyref"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/cmdline/manpage"
)

// exitStatuses describes the exit statuses of all commands, for help texts and manual pages.
const exitStatuses = "0 if all is well; 1 if something failed, or drover diff found a difference; 2 if the command line or a file is\n" +
	"invalid; 3 if no director responds; 4 if the specification was changed concurrently; 5 if it is unknown\n" +
	"whether a change was made or works; 6 if it is stored, but a distributor or an agent rejects it;\n" +
	"7 if drover diff --detailed-exit-code found a difference."

// ipvsadmStatuses describes the exit statuses of ipvsadm.
const ipvsadmStatuses = "0 if all is well; 1 if the service to list does not exist; 2 if the options are inconsistent, or the kernel has no\n" +
	"IPVS; 255 if the kernel rejected the change, or the command line is invalid."

// statusesOf describes the exit statuses of a command.
func statusesOf(c *cli.Command) string {
	if c.Name == "ipvsadm" {
		return ipvsadmStatuses
	}
	return exitStatuses
}

func manCommand() *cli.Command {
	return &cli.Command{
		Name: "man", Hidden: true, Usage: "write the manual pages", UsageText: "drover man DIR",
		Action: func(c *cli.Context) error {
			if c.NArg() == 0 {
				return cmdline.UsageErrorf(c, "expected a directory")
			}
			dir := c.Args().First()
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			pages := manPages(c.App)
			for _, f := range keyref.Files() {
				pages[f.ManName()+".5"] = f.Man()
			}
			for name, text := range pages {
				if err := renameio.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// manPages returns a page in the macros of man(7) for the program and for each command.
func manPages(app *cli.App) map[string]string {
	out := make(map[string]string)
	var p manpage.Page
	p.Title("drover", 1, app.Usage)
	p.Section("SYNOPSIS")
	p.Text("\\fBdrover\\fR \\fICOMMAND\\fR [\\fIOPTIONS\\fR] [\\fIARGUMENTS\\fR]")
	p.Section("DESCRIPTION")
	p.Text(manpage.Escape("Options can follow other arguments, but not after --. Short options can be combined. Commands that query a director use the one on this host, unless --director or DROVER_DIRECTOR names another socket."))
	p.Text(manpage.Escape("--help describes the usual commands and options, and --help-all describes all of them."))
	p.Section("COMMANDS")
	for _, c := range app.Commands {
		if c.Hidden {
			continue
		}
		p.Item("drover-"+c.Name+"(1)", c.Usage)
		out["drover-"+c.Name+".1"] = commandPage(c)
	}
	p.Section("EXIT STATUS")
	p.Text(manpage.Escape(exitStatuses))
	p.Section("ENVIRONMENT")
	p.Item("DROVER_DIRECTOR", "the director to connect to, if --director does not name one")
	p.Item("NO_COLOR", "disables colours, which highlight states on a terminal")
	p.Section("SEE ALSO")
	p.Text("\\fBdrover\\-director\\fR(8), \\fBdrover\\-realserver\\fR(8), \\fBdrover\\-distributor\\fR(8), \\fBdrover\\-director.yaml\\fR(5), \\fBipvsadm\\fR(8), \\fBkeepalived\\fR(8)")
	out["drover.1"] = p.String()
	return out
}

func commandPage(c *cli.Command) string {
	var p manpage.Page
	p.Title("drover-"+c.Name, 1, c.Usage)
	p.Command(c, "drover "+c.Name)
	for _, sub := range c.Subcommands {
		if !sub.Hidden {
			p.Section(strings.ToUpper("drover " + c.Name + " " + sub.Name))
			p.Text(manpage.Escape(strings.ToUpper(sub.Usage[:1]) + sub.Usage[1:] + "."))
			p.Command(sub, "")
		}
	}
	p.Section("EXIT STATUS")
	p.Text(manpage.Escape(statusesOf(c)))
	p.Section("SEE ALSO")
	p.Text("\\fBdrover\\fR(1)")
	return p.String()
}
