package nginx

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// subrequest returns the leaf of a subrequest, and the target of its proxy_pass. The location must do nothing but pass it on.
func (l *leaf) subrequest(uri string) (*leaf, target, error) {
	at := l.find(uri)
	if at == nil || handler(at.scope) == nil || handler(at.scope).name != "proxy_pass" || variable.MatchString(uri) {
		return nil, target{}, fmt.Errorf("%s must select a location with proxy_pass", uri)
	}
	at.st.Done("")
	s := state{scope: at.scope, vars: l.vars, path: proxymodel.Path{To: uri}}
	for _, d := range at.block {
		if d.name == "set" {
			d.st.Done("")
			s = s.with(variableName(d.arg(0)), l.expand(d.arg(1), s))
		} else if rewriteModule[d.name] || d.name == "try_files" || d.name == "limit_except" {
			return nil, target{}, fmt.Errorf("the location for %s has %s, and a distributor only passes the request on", uri, d.name)
		}
	}
	sub := l.newLeaf(s)
	to, err := sub.target(sub.take("proxy_pass"))
	return sub, to, err
}

// authServices maps the paths that Authelia and authentik have for nginx to those that redirect clients to the login page themselves.
var authServices = map[string]string{
	"/api/authz/auth-request":            "/api/authz/forward-auth",
	"/outpost.goauthentik.io/auth/nginx": "/outpost.goauthentik.io/auth/caddy",
}

// forwardAuth translates auth_request.
func (l *leaf) forwardAuth() *proxymodel.ForwardAuth {
	d := l.take("auth_request")
	copied := l.copiedFields()
	if d == nil || d.arg(0) == "off" {
		return nil
	}
	sub, to, err := l.subrequest(d.arg(0))
	var path proxymodel.Path
	if err == nil {
		path, err = sub.upstreamPath(to)
	}
	if err == nil && (!path.Changed() || proxymodel.HasGroups(path.To+path.Query)) {
		err = errors.New("the path for an authentication service must be fixed")
	}
	if err != nil {
		l.fail(d, err)
		return nil
	}
	out := &proxymodel.ForwardAuth{Pool: sub.pool(to), URI: strings.TrimSuffix(path.To+"?"+path.Query, "?"), CopyHeaders: copied}
	out.CopyCookies = slices.ContainsFunc(l.scope.all("add_header"), l.addsServiceCookie)
	redirects := false
	for old, replacement := range authServices {
		if rest, ok := strings.CutSuffix(out.URI, old); ok {
			out.URI, redirects = rest+replacement, true
			to.st.Differs("the service is asked at " + replacement + ", where it redirects clients to its login page")
		}
	}
	out.SignIn = l.signIn(redirects)
	l.forService = sub.serviceHeaders(redirects)
	for _, body := range sub.takeAll("proxy_pass_request_body", "proxy_set_body") {
		if body.arg(0) != "off" && body.arg(0) != "" {
			body.st.Differs("the service gets no body")
		}
	}
	if m := sub.take("proxy_method"); m != nil && m.arg(0) != "GET" {
		sub.fail(m, errors.New("an authentication service gets GET requests"))
	}
	if closed := sub.finish(nil, subrequestIgnores...); closed != nil {
		l.causes = append(l.causes, closed[0].Causes...)
	}
	return out
}

// checkServerConditions closes the leaf if an if block of the server can apply to the subrequest of auth_request although it has not
// applied to the client's request. A subrequest has its own path and query.
func (l *leaf) checkServerConditions(auth *directive) {
	auth.st.Approximate("the service is always asked, whereas nginx applies the server's if blocks to that request")
	path, _, hasQuery := strings.Cut(auth.arg(0), "?")
	client := state{scope: l.server.scope, vars: l.vars}
	sub := state{scope: l.server.scope, vars: l.vars, path: proxymodel.Path{To: path, DropQuery: hasQuery}, noQuery: !hasQuery}
	for _, d := range l.server.block {
		if d.name != "if" {
			continue
		}
		forClient, _ := l.condition(d, client)
		if forSub, _ := l.condition(d, sub); !forSub.IsNever() && !reflect.DeepEqual(forSub, forClient) {
			l.fail(d, errors.New("the condition can also match the subrequest of auth_request, and make it fail; move it into the locations"))
		}
	}
}

// subrequestIgnores are the prefixes of directives that do not affect a subrequest, or only its discarded response.
var subrequestIgnores = slices.Concat(accessPhase, responseDirectives, []string{
	"grpc_", "gzip", "client_max_body_size", "underscores_in_headers", "ignore_invalid_headers", "proxy_hide_header", "proxy_pass_header",
	"proxy_redirect", "proxy_cookie_", "proxy_intercept_errors", "sub_filter",
})

// requestDescriptions are the fields with which nginx describes a request to an authentication service.
var requestDescriptions = []string{"x-original-url", "x-original-uri", "x-original-method", "x-real-ip", "x-scheme",
	"x-auth-request-redirect", "x-forwarded-ssl"}

// serviceHeaders returns the fields that nginx sets for an authentication service, whose decision may depend on any of them.
func (l *leaf) serviceHeaders(knownService bool) (out []proxymodel.Header) {
	for _, d := range l.takeAll("proxy_set_header") {
		name, value := strings.ToLower(d.arg(0)), l.expand(d.arg(1), l.state)
		text, err := l.placeholders(value, l.state, false)
		switch {
		case proxymodel.IsFraming(name), value == fieldVariable(name), knownService && strings.HasPrefix(name, "x-original-"):
		case slices.Contains(requestDescriptions, name) && err == nil:
			d.st.Approximate("the real servers also get this field")
			out = append(out, proxymodel.Header{Op: proxymodel.OpSet, Name: d.arg(0), Value: text})
		case name == "proxy" && value == "", name == "early-data" && d.arg(1) == "$ssl_early_data": // a distributor accepts no early data
			out = append(out, proxymodel.Header{Op: proxymodel.OpRemove, Name: d.arg(0)})
		case l.sentByDefault(name, value):
		case name == "host":
			d.st.Approximate("the service gets the client's Host field")
		case !strings.HasPrefix(name, "x-forwarded-") || !variable.MatchString(d.arg(1)):
			l.fail(d, errors.New("a distributor cannot set this field for an authentication service"))
		default:
			d.st.Differs("the service gets the distributor's own X-Forwarded- fields")
		}
	}
	return out
}

// serviceField returns the field of the authentication service's response that an expanded text represents, or "".
func (l *leaf) serviceField(value string) string {
	for _, d := range l.scope.all("auth_request_set") {
		if field, ok := strings.CutPrefix(variableName(d.arg(1)), "upstream_http_"); ok && "${"+variableName(d.arg(0))+"}" == value {
			return fieldName(field)
		}
	}
	return ""
}

// addsServiceCookie reports whether an add_header directive passes on the cookie of the authentication service.
func (l *leaf) addsServiceCookie(d *directive) bool {
	return strings.EqualFold(d.arg(0), "Set-Cookie") && l.serviceField("${"+variableName(d.arg(1))+"}") == "Set-Cookie"
}

// copiedFields returns the fields of the authentication service's response that servers get. Other uses of the variables of
// auth_request_set have no placeholder.
func (l *leaf) copiedFields() (out []string) {
	for _, d := range l.takeAll("auth_request_set") {
		l.state = l.with(variableName(d.arg(0)), "${"+variableName(d.arg(0))+"}")
	}
	for _, d := range l.scope.all("proxy_set_header") {
		if field := l.serviceField(l.expand(d.arg(1), l.state)); strings.EqualFold(field, d.arg(0)) {
			out = append(out, d.arg(0))
		} else if field != "" {
			out = append(out, field+">"+d.arg(0))
		}
	}
	return out
}

// mirror returns the pool that gets copies of the requests, or "". a is the action for the requests themselves.
func (l *leaf) mirror(a *proxymodel.Action) (pool string) {
	if body := l.take("mirror_request_body"); body.arg(0) == "off" && l.scope.last("mirror") != nil {
		l.scope.last("mirror").st.Omit("no copies are sent, as they would have the body of the request")
		l.takeAll("mirror")
		return ""
	}
	for _, d := range l.takeAll("mirror") {
		if d.arg(0) == "off" {
			continue
		}
		sub, to, err := l.subrequest(d.arg(0))
		if err != nil || pool != "" || to.uri != "${request_uri}" {
			d.st.Omit("no copies are sent: a route has one mirror, which must have proxy_pass http://SERVER$request_uri")
			continue
		}
		name, request := sub.pool(to), sub.requestHeaders(to)
		if closed := sub.finish(nil, subrequestIgnores...); closed != nil {
			d.st.Omit("no copies are sent: " + closed[0].Causes[0].Err.Error())
			continue
		}
		if pool = name; !slices.Equal(request, a.Request) || a.Rewrite.Changed() || a.StripPrefix+a.AddPrefix != "" {
			d.st.Approximate("copies have the path and header fields that the server of the route gets")
		}
	}
	return pool
}
