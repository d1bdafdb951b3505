// Package outline finds the services in the text of a specification without parsing it, so that a change of one service does not have to
// parse all others.
//
// It only recognises documents in which each element of the list of services has the same meaning without the others: the list is in block
// style, and there are no anchors, tags, block scalars, or quotes that span lines. It does not validate anything.
package outline

import (
	"bytes"
	"strconv"
	"strings"
)

// Outline is a document, split at the starts of lines. Its parts refer to the memory of the text.
type Outline struct {
	Head     []byte   // up to the first service
	Services [][]byte // at least one; each includes the comments and empty lines after it
	Tail     []byte   // from the next key of the document on
}

// Of returns the outline of a document; nil if it is not in the supported form.
func Of(text []byte) *Outline {
	if bytes.Count(text, []byte("\r")) != bytes.Count(text, []byte("\r\n")) {
		return nil
	}
	s := splitter{text: text}
	for line := range bytes.Lines(text) {
		if !s.add(line) {
			return nil
		}
		s.offset += len(line)
	}
	if s.part == inServices {
		s.out.Services = append(s.out.Services, text[s.begin:])
	}
	if len(s.out.Services) == 0 || s.depth != 0 {
		return nil
	}
	return &s.out
}

// part is a part of a document.
type part uint8

const (
	inHead   part = iota
	afterKey      // between "services:" and the first element
	inServices
	inTail
)

// splitter builds an outline line by line.
type splitter struct {
	text   []byte
	out    Outline
	part   part
	offset int // of the current line
	begin  int // offset of the current service
	indent int // of the dashes of the services
	depth  int // open brackets and braces
}

// add processes a line, and reports whether it is supported.
func (s *splitter) add(line []byte) bool {
	indent := 0
	for indent < len(line) && line[indent] == ' ' {
		indent++
	}
	content := line[indent:]
	if len(content) == 0 || content[0] == '#' || isSpace(content[0]) {
		return true
	}
	return s.place(indent, content) && s.scan(content)
}

// place assigns a line with content to a part.
func (s *splitter) place(indent int, content []byte) bool {
	dash := content[0] == '-' && endsToken(content, 1)
	switch {
	case s.part == inHead:
		if rest, ok := bytes.CutPrefix(content, []byte("services:")); ok && indent == 0 {
			s.part = afterKey
			value := bytes.TrimLeft(rest, " \r\n")
			return s.depth == 0 && endsToken(rest, 0) && (len(value) == 0 || value[0] == '#')
		}
		return true
	case s.part == afterKey:
		s.part, s.indent, s.begin, s.out.Head = inServices, indent, s.offset, s.text[:s.offset]
		return dash
	case s.part == inTail, indent > s.indent:
		return true
	}
	s.out.Services = append(s.out.Services, s.text[s.begin:s.offset])
	s.begin = s.offset
	if dash {
		return s.depth == 0 && indent == s.indent
	}
	s.part, s.out.Tail = inTail, s.text[s.offset:]
	return s.depth == 0 && indent == 0
}

// special has the characters that can end a plain scalar, or that are not supported in one.
var special = [256]bool{':': true, '#': true, ',': true, '[': true, ']': true, '{': true, '}': true, '\t': true}

// scan follows the brackets and quotes of a line.
func (s *splitter) scan(line []byte) bool {
	for i := 0; i < len(line); i++ {
		switch c := line[i]; c {
		case ' ', '\r', '\n', ',':
		case '#':
			return i == 0 || line[i-1] == ' '
		case '&', '*', '!', '|', '>', '?', '%', '\t':
			return false
		case '[', '{':
			s.depth++
		case ']', '}':
			s.depth--
		case '"', '\'':
			i = closingQuote(line, i)
		default:
			if c != ':' && (c != '-' || !endsToken(line, i+1)) {
				i = s.plainEnd(line, i) - 1
			}
		}
		if i < 0 || s.depth < 0 {
			return false
		}
	}
	return true
}

// plainEnd returns the offset after the plain scalar that begins at start.
func (s *splitter) plainEnd(line []byte, start int) int {
	for i := start + 1; i < len(line); i++ {
		switch c := line[i]; {
		case !special[c]:
		case c == '#':
			if line[i-1] == ' ' {
				return i
			}
		case c == '\t', s.depth > 0, c == ':' && endsToken(line, i+1):
			return i
		}
	}
	return len(line)
}

// closingQuote returns the offset of the quote that ends the scalar at start; -1 if it is not on this line.
func closingQuote(line []byte, start int) int {
	for i := start + 1; i < len(line); i++ {
		switch {
		case line[i] == '\\' && line[start] == '"':
			i++
		case line[i] == line[start]: // a doubled single quote counts as two scalars
			return i
		}
	}
	return -1
}

func isSpace(c byte) bool { return c == ' ' || c == '\r' || c == '\n' }

func endsToken(line []byte, i int) bool { return i == len(line) || isSpace(line[i]) }

// SameFrame reports whether two documents differ only in their services.
func (o *Outline) SameFrame(other *Outline) bool {
	return bytes.Equal(o.Head, other.Head) && bytes.Equal(o.Tail, other.Tail)
}

// Text returns the whole document.
func (o *Outline) Text() []byte {
	return bytes.Join(append(append([][]byte{o.Head}, o.Services...), o.Tail), nil)
}

// Excerpt is a selection of services, by their ascending indices in a document.
type Excerpt []int

// Text returns the document with only the selected services.
func (e Excerpt) Text(o *Outline) []byte {
	out := bytes.Clone(o.Head)
	for _, i := range e {
		out = append(out, o.Services[i]...)
	}
	return append(out, o.Tail...)
}

// PaddedText is like Text, but replaces the other services with empty lines, so that positions are the same as in the document.
func (e Excerpt) PaddedText(o *Outline) []byte {
	out := bytes.Clone(o.Head)
	for i, text := range o.Services {
		if len(e) > 0 && e[0] == i {
			out, e = append(out, text...), e[1:]
			continue
		}
		for range bytes.Count(text, []byte("\n")) {
			out = append(out, '\n')
		}
	}
	return append(out, o.Tail...)
}

// Place converts the place of an error in the excerpt, such as `services[0] ("web")`, to the place in the document.
func (e Excerpt) Place(place string) string {
	i, ok := ServiceAt(place)
	if !ok || i >= len(e) {
		return place
	}
	_, rest, _ := strings.Cut(place, "]")
	return "services[" + strconv.Itoa(e[i]) + "]" + rest
}

// ServiceAt returns the index of the service that the place of an error is in.
func ServiceAt(place string) (index int, ok bool) {
	rest, ok := strings.CutPrefix(place, "services[")
	number, _, _ := strings.Cut(rest, "]")
	index, err := strconv.Atoi(number)
	return index, ok && err == nil
}
