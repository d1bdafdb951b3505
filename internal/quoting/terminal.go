package quoting

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
)

// Terminal returns s with an escape such as \u001b for each control character, other than tabs and line ends. JSON and YAML's double quotes
// read these escapes as the original. The sequences in keep, such as the caller's own colours, remain.
func Terminal(s string, keep ...string) string {
	var b strings.Builder
	written := 0
	for i, r := range s {
		if !unicode.IsControl(r) || isLayout(s[i:]) {
			continue
		}
		if slices.ContainsFunc(keep, func(sequence string) bool { return strings.HasPrefix(s[i:], sequence) }) {
			continue
		}
		fmt.Fprintf(&b, `%s\u%04x`, s[written:i], r)
		written = i + len(string(r))
	}
	if written == 0 {
		return s
	}
	return b.String() + s[written:]
}

// isLayout reports whether s begins with a tab or a line end. A carriage return alone would let later text overwrite the line.
func isLayout(s string) bool { return s[0] == '\n' || s[0] == '\t' || strings.HasPrefix(s, "\r\n") }

// TerminalWriter passes everything through [Terminal]. Pipes and files get the same, because their text ends up on a terminal later.
type TerminalWriter struct {
	To   io.Writer
	Keep []string
}

// Write implements [io.Writer].
func (w TerminalWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Terminal(string(p), w.Keep...)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unfiltered returns the writer behind w if that is a [TerminalWriter], and otherwise w.
func Unfiltered(w io.Writer) io.Writer {
	if t, ok := w.(TerminalWriter); ok {
		return t.To
	}
	return w
}
