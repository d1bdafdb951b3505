package quoting

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// yamlKeywords are the words that YAML may read as something other than a text.
var yamlKeywords = []string{"null", "true", "false", "on", "off", "yes", "no", "y", "n"}

// IsYAMLKeyword reports whether YAML may read a word as null or as a boolean.
func IsYAMLKeyword(s string) bool {
	return len(s) <= len("false") && slices.Contains(yamlKeywords, strings.ToLower(s))
}

// YAML returns s as a scalar on one line, with as few quotes and escapes as possible. It is valid as a key or a value, also in a flow list
// or mapping. Numbers stay without quotes, because Drover reads every scalar as its text.
//
// YAML cannot express bytes that are not UTF-8. They remain, so that the parser rejects them instead of reading another text.
func YAML(s string) string {
	switch {
	case isPlainYAML(s):
		return s
	case strings.ContainsFunc(s, escapedInYAML):
		return doubleQuoted(s, shortEscapes)
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

func isPlainYAML(s string) bool {
	if s == "" || strings.Trim(s, alphanumeric+"/_.-+=;$()") != "" {
		return false
	}
	indicator := s[0] == '-' || s[0] == '=' || strings.HasPrefix(s, "...")
	return !indicator && !IsYAMLKeyword(s)
}

// escapedInYAML reports whether YAML or a terminal could take a character for something other than text.
func escapedInYAML(r rune) bool {
	return unicode.IsControl(r) || strings.ContainsRune("\u2028\u2029\ufeff\ufffe\uffff", r)
}

var shortEscapes = map[rune]string{'\n': `\n`, '\r': `\r`, '\t': `\t`}

// YAMLDoubleQuoted is like [YAML], but always uses double quotes, and numbers as escapes.
func YAMLDoubleQuoted(s string) string { return doubleQuoted(s, nil) }

func doubleQuoted(s string, short map[rune]string) string {
	var b strings.Builder
	b.WriteByte('"')
	written := 0
	for i, r := range s {
		switch {
		case r == '"', r == '\\':
			b.WriteString(s[written:i] + `\`)
			written = i
		case escapedInYAML(r):
			b.WriteString(s[written:i] + cmp.Or(short[r], fmt.Sprintf(`\u%04x`, r)))
			written = i + len(string(r))
		}
	}
	b.WriteString(s[written:])
	b.WriteByte('"')
	return b.String()
}
