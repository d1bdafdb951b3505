package nginx

import (
	"regexp"
	"slices"

	"github.com/drover-lb/drover/cli/importer/site"
)

// testFirst returns the condition on the first header field with a name.
func (t *translator) testFirst(name string, values []site.Value) site.Cond {
	if name != "Host" && !slices.Contains(values, site.Value{Match: site.Present}) {
		t.noteFirst(name, values, func(v site.Value) site.Value { return v })
	}
	return site.Test(site.KeyHeader, name, values...)
}

// noteCookie records the requests in which a route would find another value of a cookie than nginx. nginx also accepts a comma before
// the name and spaces around the equals sign, and overlooks the cookie that follows the bare name.
func (t *translator) noteCookie(name string, piece site.Piece, values []site.Value) {
	name = regexp.QuoteMeta(name)
	a := site.Ambiguity{Field: "Cookie", Expression: `(?i)(?:^|[;,]) *` + name + `(?: +=|= | *[;,])|, *` + name + `=`}
	if !slices.Contains(t.socket.ambiguities, a) {
		t.socket.ambiguities = append(t.socket.ambiguities, a)
	}
	t.noteFirst("Cookie", values, piece.Embed)
}

// noteFirst records a condition on the first field with a name. embed turns a value into one for the whole field.
func (t *translator) noteFirst(name string, values []site.Value, embed func(site.Value) site.Value) {
	f := site.FirstField{Field: name, By: t.server.st}
	for _, v := range values {
		f.Values = append(f.Values, embed(v))
	}
	if slices.ContainsFunc(t.socket.firstFields, func(have site.FirstField) bool {
		return have.Field == name && have.By == f.By && slices.Equal(have.Values, f.Values)
	}) {
		return
	}
	if others, ok := site.Complement(values); ok {
		f.Others = []site.Value{embed(others)}
	}
	t.socket.firstFields = append(t.socket.firstFields, f)
}
