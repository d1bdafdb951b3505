package proxy

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// setting returns a setting of the route's policy, or the listener's if the route has none.
func setting[T any](x *exchange, of func(*distconf.Policy) *T) *T {
	for _, p := range [...]*distconf.Policy{x.route.Policy, x.listener.Policy} {
		if p != nil && of(p) != nil {
			return of(p)
		}
	}
	return nil
}

// checkPassword is the step that checks the user name and password.
func (x *exchange) checkPassword() verdict {
	b := setting(x, func(p *distconf.Policy) *distconf.BasicAuth { return p.BasicAuth })
	if b == nil || !b.Required() {
		return proceed
	}
	user, password, ok := basicCredentials(&x.request.Header)
	result, checked := x.result.(passwords.Result)
	if ok && !checked {
		w, s := x.client.w, x.newSuspension()
		var cancel func()
		result, cancel = w.checker.CheckFor(networkOf(x.address), x.site.files.usersOf(b), user, password, func(r passwords.Result) {
			s.resumeFromGoroutine(w, r)
		})
		if result == passwords.Pending {
			return x.wait(s, cancel)
		}
	}
	switch result {
	case passwords.Good:
		x.user = strings.Clone(user) // without the password
		x.record.user = x.user
		return proceed
	case passwords.Busy:
		return x.refuseWith([]byte(retrySoon), http.StatusServiceUnavailable, stats.AuthBusy, "too many passwords are being checked")
	default:
		if ok && x.refuseFor(x.countFailedLogin(ifAllowed)) == stop {
			return stop
		}
		challenge := message.AppendLine(nil, "WWW-Authenticate", `Basic realm="`+b.Realm+`", charset="UTF-8"`)
		return x.refuseWith(challenge, http.StatusUnauthorized, stats.Unauthorized, "a user name and password are required")
	}
}

// basicCredentials returns the user name and password of a request. It rejects several Authorization fields, because servers could use
// another one.
func basicCredentials(h *message.Header) (user, password string, ok bool) {
	const scheme = "basic "
	v := h.Get("authorization")
	if _, several := h.Field("authorization", 1); several || len(v) < len(scheme) || !strings.EqualFold(string(v[:len(scheme)]), scheme) {
		return "", "", false
	}
	text, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(v[len(scheme):])))
	if err != nil {
		return "", "", false
	}
	return strings.Cut(string(text), ":")
}
