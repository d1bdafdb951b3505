package cmdline

import (
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// HelpAll is the option that prints the help without omissions.
const HelpAll = "--help-all"

// fullHelp marks the output of a program that was called with [HelpAll]. The library passes no other context to its printer.
type fullHelp struct{ io.Writer }

// OverviewKey is the key of an [Overview] in the metadata of an application.
const OverviewKey = "overview"

// Overview is the short help of a program with many commands.
type Overview struct {
	Everyday [][2]string // commands, each with a summary that fits on one line
	Footer   []string    // paragraphs
}

// selectors are the options of ipvsadm that can take the place of the arguments SERVICE and SERVER.
var selectors = []string{"tcp-service", "udp-service", "sctp-service", "fwmark-service", "ipv6", "real-server"}

// ShortHelp is like [Help], but lists rarely used commands and options only by name.
func ShortHelp(data any, width int) string {
	h := helpText{width: width}
	switch x := data.(type) {
	case *cli.App:
		overview, ok := x.Metadata[OverviewKey].(Overview)
		if !ok {
			return Help(x, width)
		}
		h.overview(x, overview)
	case *cli.Command:
		var omitted []string
		flags := slices.DeleteFunc(x.VisibleFlags(), func(f cli.Flag) bool {
			if isRare(x, f.Names()[0]) {
				omitted = append(omitted, "--"+f.Names()[0])
				return true
			}
			return false
		})
		h.write(x.HelpName, x.Usage, UsageLine(x, x.HelpName), x.Description, x.VisibleCommands(), flags)
		if len(omitted) > 0 {
			h.WriteString("\n")
			h.fill("", "Use "+HelpAll+" for "+strings.Join(omitted, ", ")+".", 0)
		}
	}
	return h.String()
}

// isRare reports whether the short help of a command omits the description of an option.
func isRare(c *cli.Command, option string) bool {
	if slices.Contains(selectors, option) {
		return strings.Contains(c.UsageText, "SERVICE")
	}
	return option != DirectorFlag.Name && connectionOption(option) != nil && Option(c.Flags, DirectorFlag.Name) != nil
}

func (h *helpText) overview(app *cli.App, o Overview) {
	h.fill("", "USAGE: "+app.Name+" COMMAND [options] [arguments]", 3)
	h.WriteString("COMMANDS:\n")
	h.table(3, o.Everyday)
	var others []string
	for _, c := range app.VisibleCommands() {
		if c.Name != "help" && !slices.ContainsFunc(o.Everyday, func(row [2]string) bool { return row[0] == c.Name }) {
			others = append(others, c.Name)
		}
	}
	slices.Sort(others)
	h.WriteString("\n")
	for _, text := range append([]string{"Other commands: " + strings.Join(others, ", ")}, o.Footer...) {
		h.fill("", text, 3)
	}
}
