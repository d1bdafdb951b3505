package phrase

import (
	"strings"
	"unicode"
)

// Clip truncates s to at most so many bytes, without splitting a character.
func Clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for most > 0 && s[most]&0xc0 == 0x80 {
		most--
	}
	return s[:most]
}

// Line returns s as one printable line of at most so many bytes. Parts of s may come from other hosts, such as the
// response to a health check, and could contain control sequences for terminals.
func Line(s string, most int) string {
	s = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(s, "?"), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
	if len(s) <= most {
		return s
	}
	for most > 0 && s[most]&0xc0 == 0x80 { // do not split a character
		most--
	}
	return s[:most]
}
