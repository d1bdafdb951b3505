package nginx

import (
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// signIn translates the error_page for status 401 of a location with auth_request. It returns the value of sign_in, or "". redirects is
// true if the service does that itself.
func (l *leaf) signIn(redirects bool) (out string) {
	for _, page := range l.scope.all("error_page") {
		if !slices.Contains(errorStatuses(page), "401") || out != "" {
			continue
		}
		to, named := l.loginPage(page)
		switch {
		case redirects:
			page.st.Differs("the service redirects clients to its login page")
		case to == "":
			page.st.Approximate("clients get the response of the service; to redirect them to a login page, " +
				"add sign_in with its address to forward_auth, where {url} stands for the requested URL")
			continue
		case named == nil && strings.HasPrefix(page.arg(len(page.args)-1), "/"):
			page.st.Differs("clients are redirected to this page")
			out = to
		default:
			out = to
		}
		if named != nil {
			named.st.Done("")
		}
	}
	return out
}

// loginPage returns the location of the redirect that replaces an error_page, or "". named is the location block that has the redirect.
func (l *leaf) loginPage(page *directive) (to string, named *directive) {
	to = page.arg(len(page.args) - 1)
	switch {
	case strings.HasPrefix(to, "@"):
		for _, at := range locations(l.server.scope) {
			if at.path == to {
				return l.signInURL(onlyRedirect(at.block)), at.directive
			}
		}
		return "", nil
	case !strings.HasPrefix(to, "/"):
		return l.signInURL(to), nil
	}
	path, _, _ := strings.Cut(to, "?")
	if !l.isPublicProxy(path) {
		return "", nil
	}
	if oauth2ProxyLogin.MatchString(to) { // nginx has passed the original target in X-Auth-Request-Redirect
		to += "?rd=$request_uri"
	}
	return l.signInURL(to), nil
}

// oauth2ProxyLogin matches the paths at which oauth2-proxy begins a login.
var oauth2ProxyLogin = regexp.MustCompile(`^[^?]*/(?:sign_in|start)$`)

// namesLoginPage reports whether a field for oauth2-proxy has the target of the request, in a server with auth_request. After a redirect,
// that is the login page. oauth2-proxy would return there after a login whose rd it rejects, and that page ends the session.
func (l *leaf) namesLoginPage(name, value string) bool {
	if !strings.EqualFold(name, "X-Auth-Request-Redirect") || !strings.HasSuffix(value, "${request_uri}") {
		return false
	}
	auth := l.scope.last("auth_request")
	public := auth == nil || auth.arg(0) == "off"
	return public && descendants(l.server.block, "auth_request") != nil
}

// isPublicProxy reports whether nginx passes the requests of clients for a path to a server without auth_request.
func (l *leaf) isPublicProxy(path string) bool {
	at := l.find(path)
	if at == nil || handler(at.scope) == nil || at.scope.last("internal") != nil {
		return false
	}
	auth := at.scope.last("auth_request")
	return auth == nil || auth.arg(0) == "off"
}

// onlyRedirect returns the location to which a block redirects all requests, or "".
func onlyRedirect(block []*directive) string {
	first := slices.IndexFunc(block, func(d *directive) bool { return rewriteModule[d.name] })
	if first < 0 || block[first].name != "return" {
		return ""
	}
	d := block[first]
	if len(d.args) == 1 || strings.HasPrefix(d.arg(0), "30") {
		return d.arg(len(d.args) - 1)
	}
	return ""
}

var (
	ownOrigin    = regexp.MustCompile(`^https?://\$\{(?:http_)?host\}/`)
	requestedURL = regexp.MustCompile(`https?://\$\{(?:http_)?host\}(?::\d+)?\$\{request_uri\}`)
	validSignIn  = regexp.MustCompile(`^(?:/|https?://\w)[^\s${}?]*(?:\?(?:[^\s${}]|\{ur[li]\})*)?$`)
)

// signInURL returns a location with the placeholders of sign_in, or "" if it has other variables.
func (l *leaf) signInURL(text string) string {
	text = proxymodel.URLTemplate(l.expand(text, state{scope: l.scope, vars: l.vars}), variable)
	if origin := ownOrigin.FindString(text); strings.HasPrefix(origin, l.expand("$scheme:", l.state)) {
		text = text[len(origin)-1:]
	}
	text = strings.ReplaceAll(requestedURL.ReplaceAllString(text, "{url}"), "${request_uri}", "{uri}")
	if !validSignIn.MatchString(text) || strings.HasPrefix(text, "//") {
		return ""
	}
	return text
}
