// Package output formats tables, JSON, YAML, colours, numbers and times.
package output

import (
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

// Paint colours text for a terminal. The zero value leaves it unchanged.
type Paint struct{ On bool }

// PaintFor returns a Paint that colours the output of c if it is a terminal, unless NO_COLOR is set (no-color.org) or TERM is "dumb".
func PaintFor(c *cli.Context) Paint {
	if p, ok := c.App.Writer.(*painted); ok {
		return p.Paint
	}
	return paintOf(c.App.Writer)
}

func paintOf(w io.Writer) Paint {
	wanted := os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	return Paint{wanted && term.IsTerminal(int(File(w).Fd()))}
}

// Colours are all sequences that [Paint.With] may write. The output escapes any other.
var Colours = []string{"\x1b[0m", "\x1b[1m", "\x1b[7m", "\x1b[31m", "\x1b[32m", "\x1b[33m"}

func (p Paint) colours() []string {
	if !p.On {
		return nil
	}
	return Colours
}

func (p Paint) With(code, s string) string {
	if !p.On || s == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// State colours a state.
func (p Paint) State(s string) string {
	switch s {
	case admin.In:
		return p.With("32", s)
	case admin.Draining, admin.Drained, api.Standby:
		return p.With("33", s)
	case api.Out:
		return p.With("31", s)
	}
	return s
}

// Table aligns columns of text that may contain colours.
type Table struct{ rows [][]string }

func (t *Table) Row(cells ...string) { t.rows = append(t.rows, cells) }

// Width is the number of terminal columns that s needs, without its colours.
func Width(s string) int {
	n := 0
	for {
		i := strings.Index(s, "\x1b[")
		if i < 0 {
			return n + utf8.RuneCountInString(s)
		}
		n += utf8.RuneCountInString(s[:i])
		_, s, _ = strings.Cut(s[i:], "m")
	}
}

func (t *Table) widths() (widths []int) {
	for _, r := range t.rows {
		for i, cell := range r {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Width(cell))
		}
	}
	return widths
}

// Write prints the table. On a [Terminal], all rows must have the same number of cells.
func (t *Table) Write(w io.Writer) error {
	if terminal, ok := w.(*Terminal); ok && len(t.rows) > 0 {
		t.fit(terminal.size.Columns)
	}
	widths := t.widths()
	var b strings.Builder
	for _, r := range t.rows {
		for i, cell := range r {
			b.WriteString(cell)
			if i < len(r)-1 {
				b.WriteString(strings.Repeat(" ", widths[i]-Width(cell)+gap))
			}
		}
		b.WriteByte('\n')
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func SortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
