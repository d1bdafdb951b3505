package conf

import (
	"bytes"
	"fmt"
	"strings"
)

// minCounted is the size in bytes from which [Tree] counts the tokens of a document before the library scans it.
const minCounted = 256 << 10

func tooManyTokens(pos Pos, limit int) *Error {
	return &Error{Pos: pos, Message: fmt.Sprintf("the document has more than %d values, keys and signs", limit), oversized: true}
}

// checkTokenCount rejects a text with more than limit tokens, or with lines of JSON objects, as in a log. It allocates nothing, whereas the
// library's scanner returns all tokens at once, with hundreds of bytes each. In doubt it counts too few, so [scan] has the last word.
func checkTokenCount(text []byte, limit int) error {
	c := tokenCounter{text: text, parent: -1}
	for c.offset < len(text) {
		start := c.offset
		if text[start] == '{' && start == c.lineStart && c.afterObject {
			return &Error{Pos: posAt(text, start), Message: oneDocument, oversized: true}
		}
		c.next()
		if c.tokens > limit {
			return tooManyTokens(posAt(text, start), limit)
		}
	}
	return nil
}

func posAt(text []byte, offset int) Pos {
	before := text[:offset]
	return Pos{Line: 1 + bytes.Count(before, []byte("\n")), Column: offset - bytes.LastIndexByte(before, '\n')}
}

// tokenCounter counts the tokens of a text with Unix line endings. Columns start at 0.
type tokenCounter struct {
	text      []byte
	offset    int
	lineStart int // offset
	tokens    int

	flow   int  // open brackets and braces
	plain  bool // the offset is in a value without quotes
	name   bool // that value is an anchor, an alias or a tag, which ends at a blank
	quoted bool // the last token is a value in quotes
	scalar int  // column of the last value
	parent int  // column of the last key or dash; a value continues in lines that are indented more

	inObject    bool // the first token has opened a mapping in braces
	afterObject bool // the last token has closed it
}

// next consumes one character, or a comment, a quoted value or a block of text.
func (c *tokenCounter) next() {
	char, column := c.text[c.offset], c.offset-c.lineStart
	c.offset++
	switch {
	case isBlank(char):
		c.blank(char)
	case char == '#' && (!c.plain || isBlank(c.text[c.offset-2])):
		c.count()
		c.skipToLineEnd()
	case char == ':' && c.endsKey():
		c.count()
		c.parent = c.scalar
	case c.plain && c.flow == 0: // brackets and commas are text here
	case char == '[', char == '{':
		c.inObject = c.inObject || (c.tokens == 0 && char == '{')
		c.count()
		c.flow++
	case (char == ']' || char == '}') && c.flow > 0:
		c.count()
		c.flow--
		c.afterObject = c.inObject && c.flow == 0
	case char == ',' && c.flow > 0:
		c.count()
	case !c.plain:
		c.begin(char, column)
	}
}

func isBlank(char byte) bool { return char == ' ' || char == '\n' || char == '\t' }

func isQuote(char byte) bool { return char == '"' || char == '\'' }

func (c *tokenCounter) atBlank() bool { return c.offset == len(c.text) || isBlank(c.text[c.offset]) }

// endsKey reports whether the colon before the offset is a sign. In braces, it needs no blank next to a value in quotes.
func (c *tokenCounter) endsKey() bool {
	if c.atBlank() {
		return true
	}
	return c.flow > 0 && (c.quoted || isQuote(c.text[c.offset]))
}

func (c *tokenCounter) count() {
	c.tokens++
	c.plain, c.name, c.quoted, c.afterObject = false, false, false, false
}

// blank ends a value without quotes, unless it continues after this character.
func (c *tokenCounter) blank(char byte) {
	c.plain = c.plain && !c.name
	if char == '\n' {
		c.lineStart = c.offset
		c.plain = c.plain && (c.flow > 0 || c.continues())
	}
}

// continues reports whether the line at the offset belongs to the last value.
func (c *tokenCounter) continues() bool {
	rest := bytes.TrimLeft(c.text[c.offset:], " ")
	return len(rest) > 0 && (rest[0] == '\n' || len(c.text)-c.offset-len(rest) > c.parent)
}

// begin counts the token that starts with a character.
func (c *tokenCounter) begin(char byte, column int) {
	c.count()
	switch {
	case (char == '-' || char == '?') && c.atBlank():
		c.parent = column
	case isQuote(char):
		c.scalar, c.quoted = column, true
		c.skipQuoted(char)
	case char == '|', char == '>':
		c.skipBlock()
	default:
		c.scalar, c.plain, c.name = column, true, strings.IndexByte("&*!", char) >= 0
	}
}

func (c *tokenCounter) skipToLineEnd() {
	line, _, _ := bytes.Cut(c.text[c.offset:], []byte("\n"))
	c.offset += len(line)
}

// skipBlock skips the header and the lines of a literal or folded value.
func (c *tokenCounter) skipBlock() {
	for c.skipToLineEnd(); c.offset < len(c.text); c.skipToLineEnd() {
		c.offset++
		c.lineStart = c.offset
		if !c.continues() {
			return
		}
	}
}

// skipQuoted skips to the end of a value in quotes.
func (c *tokenCounter) skipQuoted(quote byte) {
	for c.offset < len(c.text) {
		char, rest := c.text[c.offset], c.text[c.offset+1:]
		c.offset++
		backslash := quote == '"' && char == '\\'
		doubled := quote == '\'' && char == quote && bytes.HasPrefix(rest, []byte("'"))
		switch {
		case doubled, backslash && len(rest) > 0:
			c.offset++
		case char == quote:
			return
		case char == '\n':
			c.lineStart = c.offset
		}
	}
}
