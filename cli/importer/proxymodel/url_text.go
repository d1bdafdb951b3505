package proxymodel

import (
	"fmt"
	"regexp"
	"strings"
)

// notLiteral matches what a location or a new path cannot contain, or what a distributor would read as a placeholder or a capture group.
var notLiteral = regexp.MustCompile(`\$[\d{]|[{}]|[^!-~]`)

// URLText percent-encodes a literal part of a location or of a new path, so that it stays literal. It keeps existing escapes.
func URLText(text string) string {
	return notLiteral.ReplaceAllStringFunc(text, func(s string) string {
		var out strings.Builder
		for _, c := range []byte(s) {
			if '0' <= c && c <= '9' {
				out.WriteByte(c)
			} else {
				fmt.Fprintf(&out, "%%%02X", c)
			}
		}
		return out.String()
	})
}

// MapTemplate replaces the matches of an expression in a template with the results of variable, and the texts around them with the
// results of literal.
func MapTemplate(template string, e *regexp.Regexp, variable, literal func(string) string) string {
	var out strings.Builder
	end := 0
	for _, at := range e.FindAllStringIndex(template, -1) {
		out.WriteString(literal(template[end:at[0]]) + variable(template[at[0]:at[1]]))
		end = at[1]
	}
	return out.String() + literal(template[end:])
}

// URLTemplate applies [URLText] to the texts around the matches of an expression.
func URLTemplate(template string, variables *regexp.Regexp) string {
	return MapTemplate(template, variables, strings.Clone, URLText)
}
