package haproxy

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// HAProxy splits lists and cookies only outside of quoted strings, and trims the values.
const quotedString = `"(?:[^"\\]|\\.)*"`

// listItem is a value of hdr(), which splits fields at commas.
var listItem = proxymodel.Piece{Start: `^(?:(?:[^"]|` + quotedString + `)*,)?\s*`, End: `\s*(?:,|$)`, Excluded: ",", Anywhere: true}

// cookieStart matches a Cookie field up to the separator before a cookie.
const cookieStart = `^(?:[^=;,]*(?:=(?:[^";,]|` + quotedString + `)*)?[;,])*`

var errBlank = errors.New("the pattern also matches the spaces between values, which a route does not remove")

// testListItems returns the condition that an item of a list matches one of the values.
func (t *translator) testListItems(field string, values []proxymodel.Value) proxymodel.Cond {
	return t.testPieces(field, listItem, "^", `,\s|\s,`, values)
}

// testCookie returns the condition that a cookie matches one of the values.
func (t *translator) testCookie(name string, values []proxymodel.Value) proxymodel.Cond {
	name = regexp.QuoteMeta(name)
	if slices.ContainsFunc(values, func(v proxymodel.Value) bool { return v.Matches("") }) {
		// HAProxy first splits the field at commas and trims the parts, and then overlooks an empty cookie at the end of a part.
		t.refuse("Cookie", `(?:^|[;,])\s*`+name+`=\s*,|,\s*`+name+`=$`)
	}
	if slices.ContainsFunc(values, proxymodel.Value.MatchesAll) { // HAProxy overlooks an empty cookie at the end, unless it has a space
		return testField("Cookie", cookieStart+`(?:`+name+`=.|\s+`+name+`\s*=|`+name+`\s+=)`)
	}
	if slices.ContainsFunc(values, func(v proxymodel.Value) bool { return v.Matches("") }) {
		t.refuse("Cookie", `(?:^|[;,])`+name+`=$`)
	}
	piece := proxymodel.Piece{Start: cookieStart + `\s*` + name + `\s*=\s*`, End: `\s*(?:[;,]|$)`, Excluded: ";,"}
	own := `(?:^|[;,])\s*` + name + `\s*=`
	return t.testPieces("Cookie", piece, own, own+`(?:\s|[^;,]*\s[;,])`, values)
}

func testField(name, e string) proxymodel.Cond {
	return proxymodel.Test(proxymodel.KeyHeader, name, proxymodel.Value{Match: proxymodel.Regexp, Text: e})
}

// testPieces returns the condition on the pieces of a field. Expressions match where the pieces begin, and fields that pad them.
func (t *translator) testPieces(field string, piece proxymodel.Piece, begin, padded string, values []proxymodel.Value) proxymodel.Cond {
	c := proxymodel.Test(proxymodel.KeyHeader, field, embedded(piece, values)...)
	if slices.ContainsFunc(values, func(v proxymodel.Value) bool { return proxymodel.DependsOnQuotes(v, piece) }) {
		text := `(?:[^"\\` + piece.Excluded + `]|\\[^` + piece.Excluded + `])*`
		outside := `[^"]`
		if !piece.Anywhere {
			outside = `[^"` + piece.Excluded + `]`
		}
		t.refuse(field, begin+`(?:`+outside+`|"`+text+`")*"`+text+`\\?[`+piece.Excluded+`]`)
	}
	if slices.ContainsFunc(values, proxymodel.DependsOnPadding) {
		unclear := testField(field, padded)
		return c.And(unclear.Not().Or(proxymodel.Unknown(nil, errBlank)))
	}
	if slices.ContainsFunc(values, proxymodel.DependsOnBlanks) {
		t.refuse(field, strings.TrimPrefix(padded, `,\s|`))
	}
	return c
}

// refuse records that requests get 400 if a field matches an expression, as routes would read it differently.
func (t *translator) refuse(field, e string) {
	same := func(a proxymodel.Ambiguity) bool { return a.Field == field && a.Expression == e }
	if !slices.ContainsFunc(t.ambiguities, same) {
		t.ambiguities = append(t.ambiguities, proxymodel.Ambiguity{Field: field, Expression: e})
	}
}
