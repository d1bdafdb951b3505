package keepalived

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// Node is a directive with the directives of its block.
type Node struct {
	At       importer.Place
	Words    []string
	Block    []*Node
	HasBlock bool
	text     string // as it is written, for keywords that split it in another way

	outcome importer.Outcome
	why     string
}

// mark records an outcome. The most severe one stays, with all of its reasons.
func (n *Node) mark(o importer.Outcome, why string) {
	n.outcome, n.why = importer.Heavier(n.outcome, n.why, o, why)
}

func (n *Node) done() { n.mark(importer.Translated, "") }
func (n *Node) approximate(f string, args ...any) {
	n.mark(importer.Approximated, fmt.Sprintf(f, args...))
}
func (n *Node) refuse(f string, args ...any) { n.mark(importer.NotTranslated, fmt.Sprintf(f, args...)) }

// arg returns a word after the keyword, "" if there is none.
func (n *Node) arg(i int) string {
	if i+1 < len(n.Words) {
		return n.Words[i+1]
	}
	return ""
}

func (n *Node) String() string {
	s := importer.HideSecrets(importer.HidePasswords(strings.Join(n.Words, " ")))
	if keyword := n.Words[0]; strings.Contains(keyword, "pass") || strings.Contains(keyword, "secret") || keyword == "key" {
		s = n.Words[0]
	}
	if len(s) > 60 {
		s = strings.ToValidUTF8(s[:57], "") + "..."
	}
	return s
}

// notes appends the outcomes of the directive and its block. A directive without an outcome is not translated, and neither is its block.
func (n *Node) notes(report importer.Report) importer.Report {
	if n.outcome == 0 {
		why := "keepalived has no such keyword here, and ignores it"
		if n.HasBlock {
			why += " with its block"
		}
		return append(report, importer.Note{Place: n.At, Outcome: importer.NotTranslated, What: n.String(), Why: why})
	}
	report = append(report, importer.Note{Place: n.At, Outcome: n.outcome, What: n.String(), Why: n.why})
	if n.why != "" && untouched(n.Block) {
		return report // the note covers the block
	}
	for _, b := range n.Block {
		report = b.notes(report)
	}
	return report
}

func untouched(nodes []*Node) bool {
	for _, n := range nodes {
		if n.outcome != 0 {
			return false
		}
	}
	return true
}

// outermost lists the blocks that are only allowed at the top level.
var outermost = map[string]bool{
	"global_defs": true, "virtual_server": true, "virtual_server_group": true, "vrrp_instance": true, "vrrp_script": true,
	"vrrp_sync_group": true,
}

// builder groups lines into directives with blocks.
type builder struct {
	top   []*Node
	open  []*Node // blocks that have not ended
	last  *Node   // the directive to which a { belongs
	extra []*Node // each } that ends no block
}

func (b *builder) add(line string, at importer.Place) error {
	for _, part := range split(line) {
		switch part {
		case "{":
			n := b.last
			if n == nil || n.HasBlock {
				return &Error{at, "a block begins without a keyword"}
			}
			if len(b.open) == maxDepth {
				return &Error{at, fmt.Sprintf("blocks are nested more than %d deep", maxDepth)}
			}
			n.HasBlock = true
			b.open = append(b.open, n)
			b.last = nil
		case "}":
			if b.last = nil; len(b.open) == 0 {
				b.extra = append(b.extra, &Node{At: at, Words: []string{"}"}})
				continue
			}
			b.open = b.open[:len(b.open)-1]
		default:
			n := &Node{At: at, Words: words(part), text: part}
			if len(n.Words) == 0 {
				continue
			}
			b.last = n
			if len(b.open) == 0 {
				b.top = append(b.top, n)
				continue
			}
			in := b.open[len(b.open)-1]
			if outermost[n.Words[0]] {
				return &Error{at, fmt.Sprintf("%s is inside %s of line %d: a } is missing before it", n.Words[0], in.Words[0], in.At.Line)}
			}
			in.Block = append(in.Block, n)
		}
	}
	return nil
}

// end returns all directives. Like keepalived, it ends blocks that have no end where the file ends, and ignores a surplus }.
func (b *builder) end() []*Node {
	for _, n := range b.extra {
		n.refuse("it ends no block, and is ignored")
	}
	for _, n := range b.open {
		n.approximate("its block has no }, and ends with the file")
	}
	return append(b.top, b.extra...)
}

// split splits a line at the braces of blocks, except in double quotes.
func split(s string) []string {
	var out []string
	from, quoted := 0, false
	part := func(to int) {
		if p := strings.TrimSpace(s[from:to]); p != "" {
			out = append(out, p)
		}
	}
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			quoted = !quoted
		case (c == '{' || c == '}') && !quoted && isBlockBrace(s, i):
			part(i)
			out, from = append(out, string(c)), i+1
		}
	}
	part(len(s))
	return out
}

// words splits a directive at its blanks. Double quotes protect blanks, and begin and end a word; nothing else is special.
func words(s string) []string {
	var out []string
	for {
		s = strings.TrimLeft(s, " \t")
		if s == "" {
			return out
		}
		if s[0] == '"' {
			word, rest, _ := strings.Cut(s[1:], "\"")
			out, s = append(out, word), rest
			continue
		}
		end := strings.IndexAny(s, " \t\"")
		if end < 0 {
			end = len(s)
		}
		out, s = append(out, s[:end]), s[end:]
	}
}

// quotedWords splits a command line or an expression at its blanks, with both kinds of quotes. It has the escape sequences of C, which are
// only decoded on request.
func quotedWords(s string, escapes bool) []string {
	var out []string
	var b strings.Builder
	in, quote := false, byte(0)
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '\\' && i+1 < len(s):
			i++
			if in = true; escapes {
				i += escape(&b, s[i:])
			} else {
				b.WriteString(s[i-1 : i+1])
			}
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			b.WriteByte(c)
		case c == '"' || c == '\'':
			quote, in = c, true
		case c == ' ' || c == '\t':
			if in {
				out = append(out, b.String())
			}
			b.Reset()
			in = false
		default:
			b.WriteByte(c)
			in = true
		}
	}
	if in {
		out = append(out, b.String())
	}
	return out
}

// escape writes the character for an escape sequence. It returns the number of bytes after the first one.
func escape(b *strings.Builder, s string) int {
	number := func(digits string, base int, set string) int {
		n := len(digits) - len(strings.TrimLeft(digits, set))
		v, _ := strconv.ParseUint(digits[:n], base, 16)
		if n > 0 {
			b.WriteByte(byte(v))
		}
		return n
	}
	switch c := strings.IndexByte("abEfnrtv", s[0]); {
	case c >= 0:
		b.WriteByte("\a\b\x1b\f\n\r\t\v"[c])
	case '0' <= s[0] && s[0] <= '7':
		return number(s[:min(len(s), 3)], 8, "01234567") - 1
	case s[0] == 'x' && len(s) > 1 && strings.IndexByte("0123456789abcdefABCDEF", s[1]) >= 0:
		return number(s[1:min(len(s), 3)], 16, "0123456789abcdefABCDEF")
	default:
		b.WriteByte(s[0])
	}
	return 0
}

// isBlockBrace reports whether the brace at i belongs to a block, as opposed to a parameter without a value: ${NAME}.
func isBlockBrace(s string, i int) bool {
	if s[i] == '{' {
		return i == 0 || s[i-1] != '$'
	}
	open := strings.LastIndexByte(s[:i], '{')
	return open < 1 || s[open-1] != '$' || strings.ContainsAny(s[open:i], " \t}")
}
