package conf

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

const (
	// minFlowSize is the size from which on [Parse] tries flowTree. The library is fast enough for smaller documents.
	minFlowSize = 16 << 10
	maxFlowKeys = 32 // of a mapping; they are compared with each other
	maxDigits   = 18
)

// flowTree returns the same values and positions as [Tree] for a document that a program has written, in a tenth of the time. It supports
// leading comments, and JSON in ASCII with anchors for lists, but without escapes, null, signs and fractions. It returns nil for any other
// text, including all invalid ones. Colons have no tokens, and the others have no links, so the tree cannot be edited.
func flowTree(content []byte) ast.Node {
	if !isFlowText(content) {
		return nil
	}
	p := flowParser{text: string(content), line: 1}
	for p.skipSpace() == '#' && strings.Contains(p.text[p.offset:], "\n") {
		p.offset += strings.IndexByte(p.text[p.offset:], '\n')
	}
	if p.skipSpace() != '{' {
		return nil
	}
	body := p.value(1)
	if p.skipSpace() != 0 {
		return nil
	}
	return body
}

// isFlowText reports whether the size and the characters of a text are supported by [flowTree].
func isFlowText(content []byte) bool {
	unsupported := func(c byte) bool { return c != '\n' && (c < ' ' || c > '~' || c == '\\') }
	return len(content) <= MaxWords && !slices.ContainsFunc(content, unsupported) && signs(content) == nil
}

// flowParser has a position in a text. Its methods return nil if the text is not supported there.
type flowParser struct {
	text      string
	offset    int
	line      int
	lineStart int // offset
}

// skipSpace returns the next character that is not white space; 0 at the end.
func (p *flowParser) skipSpace() byte {
	for ; p.offset < len(p.text); p.offset++ {
		switch c := p.text[p.offset]; c {
		case '\n':
			p.line, p.lineStart = p.line+1, p.offset+1
		case ' ':
		default:
			return c
		}
	}
	return 0
}

// take returns the next n characters as a token.
func (p *flowParser) take(kind token.Type, n int) *token.Token {
	at := &token.Position{Line: p.line, Column: p.offset - p.lineStart + 1}
	t := &token.Token{Type: kind, Value: p.text[p.offset : p.offset+n], Position: at}
	p.offset += n
	return t
}

// wordLength returns the number of letters and digits at the position.
func (p *flowParser) wordLength() int {
	return max(0, strings.IndexFunc(p.text[p.offset:], func(c rune) bool {
		return (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
	}))
}

func (p *flowParser) value(depth int) ast.Node {
	switch c := p.skipSpace(); {
	case depth >= MaxDepth:
		return nil
	case c == '{':
		return p.mapping(depth)
	case c == '[':
		list := ast.Sequence(p.take(token.SequenceStartType, 1), true)
		return p.elements(list, ']', func() bool {
			list.Values = append(list.Values, p.value(depth+1))
			return list.Values[len(list.Values)-1] != nil
		})
	case c == '"':
		if s := p.quoted(); s != nil {
			return s
		}
		return nil
	case c == '&', c == '*':
		return p.reference(depth)
	}
	switch word := p.text[p.offset:][:p.wordLength()]; {
	case blanksEndLine(p.text[p.offset+len(word):]): // the library adds them to the column
	case word == "true", word == "false":
		return ast.Bool(p.take(token.BoolType, len(word)))
	case word == "0", word != "" && word[0] != '0' && len(word) <= maxDigits && strings.Trim(word, "0123456789") == "":
		return ast.Integer(p.take(token.IntegerType, len(word)))
	}
	return nil
}

func blanksEndLine(rest string) bool {
	return strings.HasPrefix(rest, " ") && strings.HasPrefix(strings.TrimLeft(rest, " "), "\n")
}

func (p *flowParser) quoted() *ast.StringNode {
	if p.skipSpace() != '"' {
		return nil
	}
	n := strings.IndexAny(p.text[p.offset+1:], "\"\n")
	if n < 0 || p.text[p.offset+1+n] != '"' {
		return nil
	}
	t := p.take(token.DoubleQuoteType, n+2)
	t.Value = strings.Clone(t.Value[1 : n+1]) // otherwise each name would keep the whole text in memory
	return ast.String(t)
}

func (p *flowParser) mapping(depth int) ast.Node {
	m := ast.Mapping(p.take(token.MappingStartType, 1), true)
	return p.elements(m, '}', func() bool {
		key := p.quoted()
		if key == nil || len(key.Value) > MaxKey || len(m.Values) == maxFlowKeys || !strings.HasPrefix(p.text[p.offset:], ":") ||
			slices.ContainsFunc(m.Values, func(v *ast.MappingValueNode) bool { return v.Key.GetToken().Value == key.Value }) {
			return false
		}
		line := p.line
		p.offset++
		p.skipSpace()
		if p.line != line {
			return false
		}
		m.Values = append(m.Values, ast.MappingValue(key.Token, key, p.value(depth+1)))
		return m.Values[len(m.Values)-1].Value != nil
	})
}

// elements calls read for each element of a collection, and returns that.
func (p *flowParser) elements(collection ast.Node, end byte, read func() bool) ast.Node {
	for first := true; ; first = false {
		switch c := p.skipSpace(); {
		case c == end:
			p.offset++
			return collection
		case !first && c != ',':
			return nil
		case !first:
			p.offset++
		}
		if !read() {
			return nil
		}
	}
}

// reference reads an alias, or a list with an anchor. A space must follow the name.
func (p *flowParser) reference(depth int) ast.Node {
	sign := p.take(token.AliasType, 1)
	name := ast.String(p.take(token.StringType, p.wordLength()))
	switch rest := p.text[p.offset:]; {
	case name.Value == "":
	case sign.Value == "*" && strings.HasPrefix(rest, " "):
		alias := ast.Alias(sign)
		alias.Value = name
		return alias
	case sign.Value == "&" && strings.HasPrefix(rest, " ["):
		sign.Type = token.AnchorType
		anchor := ast.Anchor(sign)
		anchor.Name, anchor.Value = name, p.value(depth)
		if anchor.Value != nil {
			return anchor
		}
	}
	return nil
}
