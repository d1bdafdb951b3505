package output

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"github.com/drover-lb/drover/internal/quoting"
)

const (
	defaultColumns, defaultRows = 80, 24
	// minRemark is the least width of the last column of a table, to which other columns give way.
	minRemark = 20
	// gap separates two columns.
	gap = 2
)

// dispensable has the columns that a table omits on a narrow terminal, in that order.
var dispensable = []string{"SCHED", "INACTIVE", "INTERFACE", "WEIGHT", "THEN", "BFD", "SINCE", "TABLE", "ROUTES", "VIPS", "ADDRESS"}

// Size is the size of a terminal. The zero value means that the output is none.
type Size struct{ Columns, Rows int }

// SizeOf returns the size of the terminal to which w writes.
func SizeOf(w io.Writer) Size {
	switch w := quoting.Unfiltered(w).(type) {
	case *Terminal:
		return w.size
	case *painted:
		return w.size
	case *os.File:
		if !term.IsTerminal(int(w.Fd())) {
			return Size{}
		}
		columns, rows, _ := term.GetSize(int(w.Fd())) // a serial console reports none
		return Size{cmp.Or(max(columns, 0), defaultColumns), cmp.Or(max(rows, 0), defaultRows)}
	}
	return Size{}
}

// Terminal fits text to the width of a terminal: it wraps lines, and a [Table] omits columns.
type Terminal struct {
	size    Size
	lines   []string
	partial []byte
}

// FitScreen writes the output of show to w, so that it fits on a terminal of a size together with the next prompt. If lines are left out,
// more is the last one.
func FitScreen(w io.Writer, size Size, more string, show func(io.Writer) error) error {
	if size == (Size{}) {
		return show(w)
	}
	t := &Terminal{size: size}
	err := show(t)
	if most := max(size.Rows, defaultRows) - 1; len(t.lines) > most {
		t.lines = append(t.lines[:most-1], more)
	}
	_, writeErr := io.WriteString(w, strings.Join(t.lines, "\n")+"\n")
	return cmp.Or(err, writeErr)
}

// Write implements [io.Writer].
func (t *Terminal) Write(p []byte) (int, error) {
	t.partial = append(t.partial, p...)
	for {
		line, rest, complete := bytes.Cut(t.partial, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		t.partial = rest
		t.lines = append(t.lines, strings.Split(Wrap(string(line), t.size.Columns), "\n")...)
	}
}

// WriteWrapped writes text to w, and wraps its lines if that is a terminal.
func WriteWrapped(w io.Writer, text string) error {
	if columns := SizeOf(w).Columns; columns > 0 {
		lines := strings.Split(text, "\n")
		for i := range lines {
			lines[i] = Wrap(lines[i], columns)
		}
		text = strings.Join(lines, "\n")
	}
	_, err := io.WriteString(w, text)
	return err
}

// Wrap breaks a line at spaces, and indents its continuation. A longer word stays whole, so that it can be copied.
func Wrap(line string, columns int) string {
	if Width(line) <= columns {
		return line
	}
	text := strings.TrimLeft(line, " ")
	out := line[:len(line)-len(text)]
	indent, used := out+"  ", len(out)
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case used+1+Width(word) > columns:
			out, used = out+"\n"+indent, len(indent)
		default:
			out, used = out+" ", used+1
		}
		out, used = out+word, used+Width(word)
	}
	return out
}

// fit omits dispensable columns, and then shortens the widest ones, until the table has at most a number of columns.
func (t *Table) fit(columns int) {
	for _, name := range dispensable {
		widths := t.widths()
		widths[len(widths)-1] = min(widths[len(widths)-1], minRemark)
		if i := slices.Index(t.rows[0], name); i >= 0 && total(widths) > columns {
			for j, row := range t.rows {
				t.rows[j] = slices.Delete(row, i, i+1)
			}
		}
	}
	widths := t.widths()
	last := len(widths) - 1
	widths[last] = min(widths[last], max(minRemark, widths[last]+columns-total(widths)))
	for total(widths) > columns && slices.Max(widths) > 1 {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	for _, row := range t.rows {
		for i := range row {
			row[i] = shorten(row[i], widths[i])
		}
	}
}

func total(widths []int) int {
	sum := -gap
	for _, w := range widths {
		sum += w + gap
	}
	return sum
}

// shorten limits a cell to a width. A shortened one loses its colour.
func shorten(cell string, width int) string {
	if Width(cell) <= width {
		return cell
	}
	if strings.HasPrefix(cell, "\x1b[") {
		_, cell, _ = strings.Cut(cell, "m")
	}
	return string([]rune(cell)[:width-1]) + "…"
}

// Tabs aligns the cells of lines with tabs, when it is flushed.
type Tabs interface {
	io.Writer
	Flush() error
}

// NewTabs returns Tabs that write to w, and fit a [Terminal].
func NewTabs(w io.Writer) Tabs {
	if t, ok := w.(*Terminal); ok {
		return &terminalTabs{out: t}
	}
	return tabwriter.NewWriter(w, 0, 0, gap, ' ', 0)
}

type terminalTabs struct {
	bytes.Buffer
	out *Terminal
}

func (t *terminalTabs) Flush() error {
	defer t.Reset()
	var table Table
	for line := range strings.Lines(t.String()) {
		if strings.Contains(line, "\t") {
			table.Row(strings.Split(strings.TrimSuffix(line, "\n"), "\t")...)
			continue
		}
		if err := table.Write(t.out); err != nil {
			return err
		}
		table = Table{}
		if _, err := io.WriteString(t.out, line); err != nil {
			return err
		}
	}
	return table.Write(t.out)
}
