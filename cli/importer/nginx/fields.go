package nginx

import (
	"regexp"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// testFirst returns the condition on the first header field with a name.
func (t *translator) testFirst(name string, values []proxymodel.Value) proxymodel.Cond {
	if name != "Host" && !slices.Contains(values, proxymodel.Value{Match: proxymodel.Present}) {
		t.noteFirst(name, values, func(v proxymodel.Value) proxymodel.Value { return v })
	}
	return proxymodel.Test(proxymodel.KeyHeader, name, values...)
}

// noteCookie records the requests in which a route would find another value of a cookie than nginx. nginx also accepts a comma before
// the name and spaces around the equals sign, and overlooks the cookie that follows the bare name.
func (t *translator) noteCookie(name string, piece proxymodel.Piece, values []proxymodel.Value) {
	name = regexp.QuoteMeta(name)
	a := proxymodel.Ambiguity{Field: "Cookie", Expression: `(?i)(?:^|[;,]) *` + name + `(?: +=|= | *[;,])|, *` + name + `=`}
	if !slices.Contains(t.socket.ambiguities, a) {
		t.socket.ambiguities = append(t.socket.ambiguities, a)
	}
	t.noteFirst("Cookie", values, piece.Embed)
}

// noteFirst records a condition on the first field with a name. embed turns a value into one for the whole field.
func (t *translator) noteFirst(name string, values []proxymodel.Value, embed func(proxymodel.Value) proxymodel.Value) {
	f := proxymodel.FirstField{Field: name, By: t.server.st}
	for _, v := range values {
		f.Values = append(f.Values, embed(v))
	}
	if slices.ContainsFunc(t.socket.firstFields, func(have proxymodel.FirstField) bool {
		return have.Field == name && have.By == f.By && slices.Equal(have.Values, f.Values)
	}) {
		return
	}
	if others, ok := proxymodel.Complement(values); ok {
		f.Others = []proxymodel.Value{embed(others)}
	}
	t.socket.firstFields = append(t.socket.firstFields, f)
}
