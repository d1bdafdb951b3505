package keepalived

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// blanks separate words. Other white space, such as U+00A0, is part of a word.
const blanks = " \t\f\n\r\v"

func trim(s string) string { return strings.Trim(s, " \t") }

// decomment returns a line without its comment and the surrounding blanks. A final backslash stays, even after a comment.
func decomment(line string) string {
	if !strings.ContainsAny(line, `#!\`) {
		return trim(line)
	}
	var b strings.Builder
	quoted, comment := false, false
	for i := 0; i < len(line); i++ {
		text := line[i : i+1]
		switch c := line[i]; {
		case c == '\\' && i+1 == len(line):
			return trim(b.String()) + `\`
		case c == '\\':
			i++
			text = line[i-1 : i+1]
			if !quoted && startsComment(line[i]) {
				text = text[1:]
			}
		case c == '"' && !comment:
			quoted = !quoted
		case !quoted && startsComment(c):
			comment = true
		}
		if !comment {
			b.WriteString(text)
		}
	}
	return trim(b.String())
}

func startsComment(c byte) bool { return c == '#' || c == '!' }

// cutStatement returns the first statement of a line: a brace, or the text before the first one outside of double quotes.
func cutStatement(line string) (first, rest string) {
	quoted := false
	for i := range len(line) {
		switch line[i] {
		case '"':
			quoted = !quoted
		case '{', '}':
			if !quoted {
				end := max(i, 1)
				return trim(line[:end]), trim(line[end:])
			}
		}
	}
	return line, ""
}

// words splits a statement at its blanks. Double quotes protect blanks, and begin and end a word; nothing else is special. A word
// without its closing quote is lost, which complete reports.
func words(s string) (out []string, complete bool) {
	for {
		s = strings.TrimLeft(s, blanks)
		if s == "" {
			return out, true
		}
		if s[0] == '"' {
			word, rest, closed := strings.Cut(s[1:], `"`)
			if !closed {
				return out, false
			}
			out, s = append(out, word), rest
			continue
		}
		end := strings.IndexAny(s, blanks+`"`)
		if end < 0 {
			end = len(s)
		}
		out, s = append(out, s[:end]), s[end:]
	}
}

// escapeInvalid writes the bytes that are not UTF-8 as in a URL, so that different names stay different.
func escapeInvalid(s string) string {
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, "%%%02X", s[0])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// quotedWords splits a command line or an expression at its blanks, with both kinds of quotes. It has the escape sequences of C, which are
// only decoded on request. It returns nil if the text ends within quotes or after a backslash.
func quotedWords(s string, escapes bool) []string {
	var out []string
	var b strings.Builder
	in, quote := false, byte(0)
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '\\' && i+1 == len(s):
			return nil
		case c == '\\':
			i++
			in = true
			if escapes {
				i += escape(&b, s[i:])
			} else {
				b.WriteString(s[i-1 : i+1])
			}
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			b.WriteByte(c)
		case c == '"' || c == '\'':
			if i+1 < len(s) { // keepalived overlooks a quote at the very end
				quote = c
			}
			in = true
		case strings.IndexByte(blanks, c) >= 0:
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
	if quote != 0 {
		return nil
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
	case s[0] == 'c' && len(s) > 1:
		b.WriteByte(s[1] & 0x1f)
		return 1
	case '0' <= s[0] && s[0] <= '7':
		return number(s[:min(len(s), 3)], 8, "01234567") - 1
	case s[0] == 'x' && len(s) > 1 && strings.IndexByte("0123456789abcdefABCDEF", s[1]) >= 0:
		return number(s[1:min(len(s), 3)], 16, "0123456789abcdefABCDEF")
	default:
		b.WriteByte(s[0])
	}
	return 0
}
