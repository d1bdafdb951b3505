package nginx

import (
	"cmp"
	"errors"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// target is the argument of proxy_pass or grpc_pass.
type target struct {
	*directive
	prefix            string // of the related directives: "proxy_" or "grpc_"
	scheme, host, uri string
	stream            bool // it gets connections instead of requests
}

var defaultPorts = map[string]string{"http": "80", "https": "443", "grpc": "80", "grpcs": "443"}

var errVariableServer = errors.New("the server depends on the request in a way that routes cannot express")

func (l *leaf) target(d *directive) (target, error) {
	to := target{directive: d, prefix: strings.TrimSuffix(d.name, "pass")}
	text := l.expand(d.arg(0), l.state)
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok && d.name == "grpc_pass" {
		scheme, rest = "grpc", text
	}
	to.scheme, to.host = strings.ToLower(scheme), rest
	if path, ok := strings.CutPrefix(rest, distconf.SocketPrefix); ok { // the first colon ends the path of the socket
		path, to.uri, _ = strings.Cut(path, ":")
		to.host = distconf.SocketPrefix + path
	} else if i := strings.IndexAny(rest, "/?$"); i >= 0 {
		to.host, to.uri = rest[:i], rest[i:]
	}
	switch pathVariable := strings.HasPrefix(to.uri, "${request_") || strings.HasPrefix(to.uri, "${uri}") || proxymodel.HasGroups(to.uri); {
	case to.host == "" || variable.MatchString(to.scheme+to.host) || strings.HasPrefix(to.uri, "$") && !pathVariable:
		return to, errVariableServer
	case defaultPorts[to.scheme] == "":
		return to, errors.New("expected a URL with http, https, grpc or grpcs")
	}
	return to, nil
}

// hostField returns the Host field that nginx sends unless proxy_set_header changes it.
func (to target) hostField() string {
	if strings.HasPrefix(to.host, distconf.SocketPrefix) {
		return "localhost"
	}
	return strings.TrimSuffix(to.host, ":"+defaultPorts[to.scheme])
}

// pass translates proxy_pass and grpc_pass.
func (l *leaf) pass(d *directive) proxymodel.Rules {
	l.used[d.name] = true
	d.st.Done("")
	to, err := l.target(d)
	var path proxymodel.Path
	if err == nil {
		path, err = l.upstreamPath(to)
	}
	if err != nil {
		l.fail(d, err)
		to.host, to.scheme = "192.0.2.1", "http" // the other directives are still read, so that they do not count as unknown
	}
	a := proxymodel.Action{By: d.st, Settings: proxymodel.Settings{Pool: l.pool(to), Request: l.requestHeaders(to), Rewrite: path}}
	if strip, add, ok := path.Prefixes(); ok && !l.path.Changed() && to.uri != "" && !strings.Contains(d.arg(0), "$") {
		a.Rewrite, a.StripPrefix, a.AddPrefix = proxymodel.Path{}, strip, add
	}
	a.Response = proxymodel.Apply(l.hiddenHeaders(to.prefix), l.responseHeaders()...)
	if l.editsLocation {
		a.Response = proxymodel.KeepLocationField(a.Response)
	}
	a.MaxBodySize = l.maxBodySize(to)
	a.Compression, a.Mirror = l.compression(), l.mirror(&a)
	a.Timeouts = l.routeTimeouts(to)
	l.interceptErrors(&a, to.prefix)
	if l.scope.on("proxy_pass_request_headers") {
		l.take("proxy_pass_request_headers")
	}
	if body := l.take("proxy_pass_request_body"); body.arg(0) == "off" && to.prefix == "proxy_" {
		body.st.Approximate("a request with a body gets 413, as a distributor cannot remove it; the limit is one byte")
		a.MaxBodySize = proxymodel.SmallestBodySize
	}
	if to.prefix == "proxy_" {
		l.locationRules(&a, to)
		l.cookieRules(&a)
	}
	return proxymodel.Do(a)
}

// maxBodySize translates client_max_body_size.
func (l *leaf) maxBodySize(to target) string {
	d := l.take("client_max_body_size")
	text := strings.ToLower(cmp.Or(d.arg(0), "1m"))
	size, ok := proxymodel.ParseSize(text)
	large := !ok || size == 0 || size > 16<<20 // not ok: gigabytes
	if l.buffersRequests(to) && large {
		d.st.Differs("a body above 16 MiB is streamed, so the servers must accept chunks if the client sends no Content-Length")
	}
	return text
}

func (l *leaf) buffersRequests(to target) bool {
	return to.prefix == "proxy_" && !to.stream && l.take("proxy_request_buffering").arg(0) != "off"
}

// upstreamPath returns the path that the server gets.
func (l *leaf) upstreamPath(to target) (proxymodel.Path, error) {
	switch {
	case to.uri == "":
		return l.path, nil
	case strings.Contains(to.arg(0), "$"): // the text replaces the path and the query
		return l.variablePath(to)
	case l.detached:
		return l.path, nil
	case l.scope.of == nil:
		return l.path, errors.New("proxy_pass must be in a location")
	}
	kind, prefix := l.scope.of.location()
	next := proxymodel.Path{To: to.uri}
	switch {
	case strings.Contains(to.uri, "?") && kind == "=":
		next.To, next.Query, _ = strings.Cut(to.uri, "?")
	case kind != "" && kind != "^~" && kind != "=", strings.Contains(to.uri, "?"):
		return l.path, errors.New("the path of proxy_pass can replace only a prefix, and cannot have a query there")
	case prefix == to.uri:
		return l.path, nil
	case kind != "=":
		next = proxymodel.Path{Regexp: "^" + regexp.QuoteMeta(prefix) + "(.*)$", To: to.uri + proxymodel.Group(1)}
	}
	return l.path.Rewrite(next)
}

// variablePath returns the path for the expanded URI of a proxy_pass with variables.
func (l *leaf) variablePath(to target) (proxymodel.Path, error) {
	uri := to.uri
	if uri == "${uri}${is_args}${args}" {
		return l.path, nil
	}
	uri, keepsQuery := strings.CutSuffix(withQuery(strings.Replace(uri, "${request_uri}", requestPath+"${query}", 1), l.state), "${query}")
	if uri == requestPath && keepsQuery {
		return proxymodel.Path{}, nil
	}
	unknownGroups := proxymodel.HasGroups(uri) && (l.groups == "" || l.triesExpressions(to.arg(0), 0))
	if unknownGroups || (keepsQuery && strings.Contains(uri, "?")) {
		return proxymodel.Path{}, errPathVariable
	}
	if !keepsQuery {
		uri += "?"
	}
	next, err := rewriteOf(uri, l.groups, state{})
	if err != nil {
		return next, err
	}
	return proxymodel.Path{}.Rewrite(next)
}

// locationRules translates proxy_redirect.
func (l *leaf) locationRules(a *proxymodel.Action, to target) {
	list := l.takeAll("proxy_redirect")
	if list == nil {
		a.RewriteLocation = l.defaultLocationRule(a, to)
	}
	for _, d := range list {
		from, replacement := l.expand(d.arg(0), l.state), l.expand(d.arg(1), l.state)
		// A path is relative to the host that the client has requested.
		for _, host := range []string{"${host}:" + strconv.Itoa(l.socket.port), "${host}", "${http_host}"} {
			if rest, ok := strings.CutPrefix(replacement, l.expand("$scheme://", l.state)+host+"/"); ok {
				replacement = "/" + rest
			}
		}
		switch {
		case from == "off":
			a.KeepLocation = true
		case from == "default":
			a.RewriteLocation = append(a.RewriteLocation, l.defaultLocationRule(a, to)...)
		case strings.HasPrefix(from, "~") || variable.MatchString(from+replacement):
			l.fail(d, errors.New("rewrite_location replaces fixed prefixes only"))
		default:
			a.RewriteLocation = append(a.RewriteLocation, proxymodel.Replacement{From: from, To: replacement})
		}
	}
}

// defaultLocationRule returns the rule that replaces the URL of proxy_pass by the path of the location. It returns none if the server
// gets the client's host and path, as the distributor then handles its own address by default.
func (l *leaf) defaultLocationRule(a *proxymodel.Action, to target) []proxymodel.Replacement {
	ownHost := slices.Contains(a.Request, proxymodel.Header{Op: proxymodel.OpSet, Name: "Host", Value: to.hostField()})
	unchanged := to.uri == "" && !ownHost
	if strings.Contains(to.arg(0), "$") || strings.HasPrefix(to.host, distconf.SocketPrefix) || unchanged {
		return nil
	}
	path := "/"
	if to.uri != "" && l.scope.of != nil {
		_, path = l.scope.of.location()
	}
	return []proxymodel.Replacement{{From: to.scheme + "://" + to.host + cmp.Or(to.uri, "/"), To: path}}
}

// compression translates gzip.
func (l *leaf) compression() *proxymodel.Compression {
	on, types, size := l.take("gzip").arg(0) == "on", l.take("gzip_types"), l.take("gzip_min_length")
	if !on {
		return nil
	}
	minSize, ok := proxymodel.ParseSize(size.arg(0))
	if !ok {
		minSize = 20
	}
	if slices.Contains(types.arguments(), "*") {
		return proxymodel.Gzip([]string{"*/*"}, minSize, nil)
	}
	return proxymodel.Gzip(append([]string{"text/html"}, types.arguments()...), minSize, types.statement())
}

// withPort returns the address of a real server with the default port.
func withPort(address, port string) (string, error) {
	if strings.HasPrefix(address, distconf.SocketPrefix) {
		if !strings.HasPrefix(address, distconf.SocketPrefix+"/") {
			return "", errors.New("write the absolute path of the Unix socket")
		}
		return address, nil
	}
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address, nil
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), port), nil
}
