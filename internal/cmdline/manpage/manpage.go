// Package manpage generates manual pages with the macros of man(7) from the help texts of the programs.
package manpage

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/version"
)

// Page builds a manual page. Its zero value is an empty page.
type Page struct{ b strings.Builder }

// String returns the content so far.
func (p *Page) String() string { return p.b.String() }

// Title writes the header of a program's page. section is 1 for commands and 8 for daemons; usage is a short description.
func (p *Page) Title(name string, section int, usage string) {
	fmt.Fprintf(&p.b, ".TH %s %d \"\" \"drover %s\"\n.SH NAME\n%s \\- %s\n", strings.ToUpper(Escape(name)), section, Escape(version.Version), Escape(name), Escape(usage))
}

// Section starts a section.
func (p *Page) Section(name string) { fmt.Fprintf(&p.b, ".SH %s\n", Escape(name)) }

// Text writes paragraphs of roff text, see [Escape]. Indented paragraphs are preformatted.
func (p *Page) Text(s string) {
	for i, par := range strings.Split(s, "\n\n") {
		if i > 0 {
			p.b.WriteString(".PP\n")
		}
		if strings.HasPrefix(par, " ") {
			p.b.WriteString(".nf\n" + par + "\n.fi\n")
			continue
		}
		p.b.WriteString(strings.TrimSpace(par) + "\n")
	}
}

// Item writes a list item with its text.
func (p *Page) Item(name, text string) {
	fmt.Fprintf(&p.b, ".TP\n\\fB%s\\fR\n%s\n", Escape(name), Escape(text))
}

// Command writes the usage, description, examples and options of a command. If name, the command as typed, is not empty, each gets its own section.
func (p *Page) Command(c *cli.Command, name string) {
	section := func(title string) {
		if name != "" {
			p.Section(title)
		} else {
			p.b.WriteString(".PP\n")
		}
	}
	section("SYNOPSIS")
	p.b.WriteString(".nf\n")
	for line := range strings.SplitSeq(cmdline.UsageLine(c, name), "\n") {
		fmt.Fprintf(&p.b, "\\fB%s\\fR\n", Escape(strings.TrimSpace(line)))
	}
	p.b.WriteString(".fi\n")
	text, examples := cmdline.CutExamples(c.Description)
	if text != "" {
		section("DESCRIPTION")
		p.Text(Escape(text))
	}
	if examples != "" {
		section("EXAMPLES")
		p.b.WriteString(".nf\n")
		for line := range strings.Lines(strings.Trim(examples, "\n") + "\n") {
			p.b.WriteString(Escape(strings.TrimLeft(line, " ")))
		}
		p.b.WriteString(".fi\n")
	}
	if len(c.Flags) > 0 && name != "" {
		p.Section("OPTIONS")
	}
	for _, f := range c.Flags {
		if names, text := cmdline.DescribeFlag(f); names != "" {
			p.Item(names, text)
		}
	}
}

// Escape escapes text so that roff does not interpret it as requests or escapes, or change its hyphens.
func Escape(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`).Replace(s)
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, ".") {
			lines[i] = `\&` + l
		}
	}
	return strings.Join(lines, "\n")
}

// Daemon has the parts of a daemon's manual page that are not in its help.
type Daemon struct {
	Files   [][2]string // paths with their descriptions
	SeeAlso string
}

// Page returns the page of a daemon with these options. Its last sections are the same for all daemons.
func (d Daemon) Page(a *cli.App) string {
	var p Page
	p.Title(a.Name, 8, a.Usage)
	p.Command(&cli.Command{UsageText: a.UsageText, Description: a.Description, Flags: a.Flags}, a.Name)
	p.Section("SIGNALS")
	p.Item("SIGHUP", "reloads the configuration; if the file is invalid, the error is logged and the previous configuration stays in effect")
	p.Item("SIGTERM, SIGINT", "graceful shutdown; a second signal exits immediately, and the next start adopts the remaining state")
	p.Section("FILES")
	for _, f := range d.Files {
		p.Item(f[0], f[1])
	}
	p.Section("EXIT STATUS")
	p.Text("0 if it was stopped, or the configuration is valid; 1 if it failed; 2 if the command line or the configuration is invalid.")
	p.Section("SEE ALSO")
	p.Text(d.SeeAlso + ", \\fB" + Escape(a.Name) + ".yaml\\fR(5)")
	return p.String()
}
