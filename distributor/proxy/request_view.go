package proxy

import (
	"bytes"
	"strings"

	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/route"
)

// requestView is the header of a request without the identity fields that its client sent, and with those of the authentication service.
type requestView struct {
	*http1.Request
	c *client
}

// Field implements [route.Fields].
func (v *requestView) Field(name string, n int) ([]byte, bool) {
	ln := v.c.listener
	if a := v.c.admission; a != nil && n == 0 {
		for line := range bytes.Lines(a.fields) {
			if key, value, _ := bytes.Cut(line, []byte{':'}); strings.EqualFold(string(key), name) {
				return bytes.TrimSpace(value), true
			}
		}
	}
	value, ok := v.Request.Field(name, n)
	if ok && (ln.site.identity.ofListener[ln.index].contains([]byte(name)) ||
		isForwardedField([]byte(name)) && !within(ln.config().ForwardedFrom, v.c.from.Addr())) {
		return nil, false
	}
	return value, ok
}

// authenticatesConnection reports whether a field uses NTLM or Negotiate, with which servers authenticate a connection, not a request.
func authenticatesConnection(h route.Fields, field string) bool {
	for n := 0; ; n++ {
		v, ok := h.Field(field, n)
		if !ok {
			return false
		}
		if v = bytes.ToLower(v); bytes.Contains(v, []byte("ntlm")) || bytes.Contains(v, []byte("negotiate")) {
			return true
		}
	}
}
