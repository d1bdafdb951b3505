package cmdline

import (
	"cmp"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/internal/quoting"
)

const (
	minHelpWidth = 40
	maxHelpWidth = 120 // longer lines are hard to read
	pipeWidth    = 80
	unlimited    = 1 << 20
)

// UseHelp makes the library print help with [ShortHelp], or with [Help] after [HelpAll].
func UseHelp() { useHelp.Do(func() { cli.HelpPrinter = printHelp }) }

var useHelp sync.Once

func printHelp(w io.Writer, _ string, data any) {
	width, format := unlimited, ShortHelp
	if full, ok := w.(fullHelp); ok {
		w, format = full.Writer, Help
	}
	if f, ok := quoting.Unfiltered(w).(*os.File); ok {
		width = terminalWidth(f)
	}
	_, _ = io.WriteString(w, format(data, width))
}

// terminalWidth returns the width for text that is written to f. If that is a pipe, such as to a pager, it uses the terminal of the other streams.
func terminalWidth(f *os.File) int {
	for _, x := range []*os.File{f, os.Stderr, os.Stdin} {
		if n, _, err := term.GetSize(int(x.Fd())); err == nil && n > 0 {
			return min(max(n, minHelpWidth), maxHelpWidth)
		}
	}
	if n, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil {
		return min(max(n, minHelpWidth), maxHelpWidth)
	}
	return pipeWidth
}

// Help returns the help text of a *[cli.App] or *[cli.Command], with lines of at most width columns.
func Help(data any, width int) string {
	h := helpText{width: width}
	switch x := data.(type) {
	case *cli.App:
		h.write(x.Name, x.Usage, cmp.Or(x.UsageText, x.Name+" COMMAND [options] [arguments]"), x.Description, x.VisibleCommands(), x.VisibleFlags())
	case *cli.Command:
		h.write(x.HelpName, x.Usage, UsageLine(x, x.HelpName), x.Description, x.VisibleCommands(), x.VisibleFlags())
	}
	return h.String()
}

// UsageLine returns how a command is typed; name includes its parents.
func UsageLine(c *cli.Command, name string) string {
	switch {
	case c.UsageText != "":
		return c.UsageText
	case slices.ContainsFunc(c.Subcommands, func(x *cli.Command) bool { return x.Name != "help" }): // the library adds help
		return name + " COMMAND"
	case len(c.Flags) > 0:
		name += " [options]"
	}
	return strings.TrimSpace(name + " " + c.ArgsUsage)
}

// examplesHeading separates the examples from the rest of a description.
const examplesHeading = "Examples:\n"

// WithExamples appends examples to a description.
func WithExamples(description string, lines []string) string {
	return strings.TrimSpace(description+"\n\n"+examplesHeading) + "\n   " + strings.Join(lines, "\n   ")
}

// AddExamples appends examples to the descriptions of commands. The keys of examples are commands without the program's name.
func AddExamples(list []*cli.Command, path string, examples map[string][]string) {
	for _, c := range list {
		of := strings.TrimSpace(path + " " + c.Name)
		if lines := slices.Clone(examples[of]); len(lines) > 0 {
			for i := range lines {
				lines[i] = "drover " + lines[i]
			}
			c.Description = WithExamples(c.Description, lines)
		}
		AddExamples(c.Subcommands, of, examples)
	}
}

// CutExamples splits a description into its text and its examples, one per line.
func CutExamples(description string) (text, examples string) {
	text, examples, _ = strings.Cut(description, examplesHeading)
	return strings.TrimSpace(text), examples
}

// helpText formats a help text.
type helpText struct {
	strings.Builder
	width int
}

func (h *helpText) write(name, does, usage, description string, commands []*cli.Command, flags []cli.Flag) {
	h.WriteString("NAME:\n")
	h.fill("   ", name+" - "+does, 6)
	h.WriteString("\nUSAGE:\n")
	for line := range strings.SplitSeq(usage, "\n") {
		h.fill("   ", line, 6)
	}
	text, examples := CutExamples(description)
	if text != "" {
		h.WriteString("\nDESCRIPTION:\n")
		h.paragraphs(text)
	}
	if examples != "" {
		h.WriteString("\nEXAMPLES:\n" + strings.TrimRight(examples, "\n") + "\n")
	}
	commands = slices.DeleteFunc(slices.Clone(commands), func(c *cli.Command) bool { return c.Name == "help" })
	if len(commands) > 0 {
		h.WriteString("\nCOMMANDS:\n")
		var rows [][2]string
		category := ""
		for _, c := range commands {
			if c.Category != category && c.Category != "" {
				h.table(5, rows)
				if rows = nil; category != "" {
					h.WriteString("\n")
				}
				category = c.Category
				h.WriteString("   " + category + "\n")
			}
			rows = append(rows, [2]string{strings.Join(c.Names(), ", "), c.Usage})
		}
		if category == "" {
			h.table(3, rows)
		} else {
			h.table(5, rows)
		}
	}
	if len(flags) > 0 {
		h.WriteString("\nOPTIONS:\n")
		var rows [][2]string
		for _, f := range flags {
			name, text := DescribeFlag(f)
			if strings.HasPrefix(name, "--") { // align the long names
				name = "    " + name
			}
			rows = append(rows, [2]string{name, text})
		}
		h.table(3, rows)
	}
}

// paragraphs writes text whose paragraphs are separated by empty lines. Indented lines are preformatted.
func (h *helpText) paragraphs(text string) {
	for i, p := range strings.Split(text, "\n\n") {
		if i > 0 {
			h.WriteString("\n")
		}
		if strings.HasPrefix(p, " ") {
			h.WriteString(p + "\n")
			continue
		}
		h.fill("   ", p, 3)
	}
}

// table writes names and the texts next to them, or below names that are too long.
func (h *helpText) table(indent int, rows [][2]string) {
	longest, column := h.width*2/5, 0
	for _, r := range rows {
		if n := utf8.RuneCountInString(r[0]); n <= longest {
			column = max(column, indent+n+2)
		}
	}
	for _, r := range rows {
		line := strings.Repeat(" ", indent) + r[0]
		n := utf8.RuneCountInString(line)
		if n+2 > column {
			h.WriteString(line + "\n")
			line, n = "", 0
		}
		h.fill(line+strings.Repeat(" ", column-n), r[1], column)
	}
}

// fill writes start and text in lines of at most h.width columns, and indents all lines but the first.
func (h *helpText) fill(start, text string, indent int) {
	line, n := start, utf8.RuneCountInString(start)
	for i, word := range strings.Fields(text) {
		w := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case n+1+w > h.width:
			h.WriteString(line + "\n")
			line, n = strings.Repeat(" ", indent), indent
		default:
			line, n = line+" ", n+1
		}
		line, n = line+word, n+w
	}
	h.WriteString(line + "\n")
}

// DescribeFlag returns the names of an option with its value, such as "-f, --file FILE", and its description with the default.
func DescribeFlag(f cli.Flag) (name, text string) {
	d, ok := f.(cli.DocGenerationFlag)
	if !ok {
		return "", ""
	}
	text = d.GetUsage()
	value := "VALUE"
	if before, rest, ok := strings.Cut(text, "`"); ok {
		value, rest, _ = strings.Cut(rest, "`")
		text = before + value + rest
	}
	var short, long []string
	for _, n := range f.Names() {
		if len(n) == 1 {
			short = append(short, "-"+n)
		} else {
			long = append(long, "--"+n)
		}
	}
	name = strings.Join(append(short, long...), ", ")
	if !d.TakesValue() {
		return name, text
	}
	def := strings.Trim(d.GetDefaultText(), `"`)
	if t, ok := strings.CutSuffix(def, "m0s"); ok {
		def = t + "m"
	}
	if def == "0" || def == "0s" || strings.Contains(text, "default") {
		def = ""
	}
	if env := d.GetEnvVars(); len(env) > 0 {
		def = strings.TrimSuffix("$"+env[0]+" or "+def, " or ")
	}
	if def != "" {
		text += " (default: " + def + ")"
	}
	return name + " " + value, text
}
