package proxy

import (
	"bytes"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// rememberOrigin keeps what rewritePaths needs of the request.
func (x *exchange) rememberOrigin() {
	rt := x.route
	if rt.KeepLocation || rt.Locations != nil {
		return
	}
	x.host = append(x.hostSpace[:0], x.requestedHost()...)
	if x.stripped || rt.AddPrefix != "" {
		x.original = x.client.w.holdRequest(x.request)
	}
}

// rewritePaths adapts the Location field and the paths of cookies to the URLs that clients use.
func (x *exchange) rewritePaths(r *message.Response) {
	rt := x.route
	redirects := r.Status >= http.StatusCreated && !rt.KeepLocation
	if !redirects && rt.CookiePaths == nil && rt.Locations == nil {
		return
	}
	for i := range r.Fields {
		f := &r.Fields[i]
		var value []byte
		switch {
		case f.Is("set-cookie"):
			value = replaceCookiePath(f.Value, rt.CookiePaths)
		case f.Is("location"):
			value = x.rewriteLocation(f.Value, redirects)
		case f.Is("refresh"):
			start, end := urlOfRefresh(f.Value)
			if location := x.rewriteLocation(f.Value[start:end], redirects); location != nil {
				value = slices.Concat(f.Value[:start], location, f.Value[end:])
			}
		}
		if value != nil {
			f.Value, f.Line = value, nil
		}
	}
}

// rewriteLocation applies the route's rules to a URL. Without rules, it repairs redirects. It returns nil if nothing changes.
func (x *exchange) rewriteLocation(location []byte, redirects bool) []byte {
	switch {
	case x.route.Locations != nil:
		return replacePrefix(location, x.route.Locations)
	case redirects:
		return x.repairLocation(location)
	}
	return nil
}

var refreshPrefix = regexp.MustCompile(`^[\d.]+\s*[;,]\s*(?i:url\s*=\s*)?['"]?`)

// urlOfRefresh returns the position of the URL in a Refresh field, such as "5; url=/next". It is empty if there is none.
func urlOfRefresh(value []byte) (start, end int) {
	start = len(refreshPrefix.Find(value))
	if start == 0 {
		return 0, 0
	}
	if quote := value[start-1]; quote == '"' || quote == '\'' {
		if n := bytes.IndexByte(value[start:], quote); n >= 0 {
			return start, start + n
		}
	}
	return start, len(value)
}

// replacePrefix applies the first rule that matches a URL or a path. It returns nil if none does.
func replacePrefix(value []byte, rules []distconf.Replacement) []byte {
	for _, rule := range rules {
		rest, ok := bytes.CutPrefix(value, []byte(rule.From))
		if !ok || isPath([]byte(rule.From)) && !isPath(value) {
			continue
		}
		if strings.HasSuffix(rule.To, "/") { // "//" at the beginning of a path would name another host
			rest = bytes.TrimLeft(rest, `/\`)
		}
		return append([]byte(rule.To), rest...)
	}
	return nil
}

// isPath reports whether a reference is an absolute path without a host.
func isPath(b []byte) bool {
	return len(b) > 0 && b[0] == '/' && (len(b) == 1 || b[1] != '/' && b[1] != '\\')
}

// replaceCookiePath applies the rules to the Path attribute of a cookie. It returns nil if nothing changes.
func replaceCookiePath(cookie []byte, rules []distconf.Replacement) []byte {
	if rules == nil {
		return nil
	}
	parts, changed := bytes.Split(cookie, []byte{';'}), false
	for i := 1; i < len(parts); i++ { // after the name and value
		name, path, _ := bytes.Cut(parts[i], []byte{'='})
		if !bytes.EqualFold(message.TrimSpace(name), []byte("path")) {
			continue
		}
		if path = replacePrefix(message.TrimSpace(path), rules); path != nil {
			parts[i], changed = bytes.Join([][]byte{name, path}, []byte{'='}), true
		}
	}
	if !changed {
		return nil
	}
	return bytes.Join(parts, []byte{';'})
}

// repairLocation returns a location that clients can follow, or nil if they can follow this one: it changes locations that name the
// server's own address, and those that no route matches because the server does not know its prefix.
func (x *exchange) repairLocation(location []byte) []byte {
	origin, authority, path := splitLocation(location)
	internal := authority != nil && !bytes.EqualFold(authority, x.host) && x.namesServer(origin, authority)
	if origin == nil && !isPath(path) || origin != nil && !internal && !x.namesSite(origin, authority) {
		return nil // relative, or another site
	}
	if len(path) == 0 || path[0] != '/' {
		path = append([]byte{'/'}, path...)
	}
	public := x.publicPath(path, internal)
	switch {
	case internal && len(x.host) > 0:
		origin = append([]byte(x.publicScheme()), x.host...)
	case internal:
		origin = nil // HTTP/1.0 without Host
	case public == nil:
		return nil
	}
	if public != nil {
		path = public
	}
	if origin == nil && !isPath(path) {
		return nil
	}
	return append(bytes.Clone(origin), path...)
}

// splitLocation splits a URL into its origin, the authority within it, and the rest. The first two are nil for other references.
func splitLocation(location []byte) (origin, authority, rest []byte) {
	for _, scheme := range [...]string{"http://", "https://", "//"} {
		if len(location) < len(scheme) || !bytes.EqualFold(location[:len(scheme)], []byte(scheme)) {
			continue
		}
		end := len(location)
		if i := bytes.IndexAny(location[len(scheme):], "/?#"); i >= 0 {
			end = len(scheme) + i
		}
		return location[:end], location[len(scheme):end], location[end:]
	}
	return nil, nil, location
}

// namesSite reports whether a URL has the host that the client has requested. Some servers add the default port of the scheme.
func (x *exchange) namesSite(origin, authority []byte) bool {
	port := ":80"
	if len(origin)-len(authority) == len("https://") {
		port = ":443"
	}
	return bytes.EqualFold(authority, x.host) || bytes.EqualFold(bytes.TrimSuffix(authority, []byte(port)), x.host)
}

// namesServer reports whether a URL has the address or host name, and the port, of the server that has responded.
func (x *exchange) namesServer(origin, authority []byte) bool {
	srv := &x.trip.config().Servers[x.trip.member]
	host, digits := splitPort(authority)
	port := "80"
	if len(digits) > 0 {
		port = string(digits)
	} else if len(origin)-len(authority) == len("https://") {
		port = "443"
	}
	if srv.Socket != "" || port != strconv.Itoa(int(srv.Address.Port())) {
		return false
	}
	if a, err := netip.ParseAddr(strings.Trim(string(host), "[]")); err == nil {
		return a.Unmap() == srv.Address.Addr().Unmap()
	}
	requested, _ := splitPort(x.host)
	if bytes.EqualFold(host, requested) && len(digits) == 0 {
		return false // the site's own name with another scheme, such as a redirect to HTTPS
	}
	return srv.Host != "" && strings.EqualFold(string(host), srv.Host)
}

// publicPath undoes the route's change of the prefix. It returns nil if the path is already right for clients: it matches this route, or
// any route unless the server has named its own address.
func (x *exchange) publicPath(path []byte, internal bool) []byte {
	if x.original == nil {
		return nil
	}
	rest, ok := bytes.CutPrefix(path, []byte(x.route.AddPrefix))
	if !ok || len(rest) > 0 && !strings.ContainsRune("/?#", rune(rest[0])) {
		return nil
	}
	w := x.client.w
	w.repeated.Unpack(x.original)
	w.repeated.Method = message.Bytes(http.MethodGet)
	w.repeated.Target, _, _ = bytes.Cut(path, []byte{'#'})
	x.describe(&w.query, &w.repeated)
	w.query.LimitTime(matchOnLoop)
	index, _ := x.site.routes.Match(&w.query)
	if w.query.Overrun() || index == int(x.record.route) || index >= 0 && !internal {
		return nil
	}
	var public []byte
	if x.stripped {
		public = append(public, x.route.StripPrefix...)
	}
	if len(public) == 0 && (len(rest) == 0 || rest[0] != '/') {
		public = append(public, '/')
	}
	return append(public, rest...)
}

// publicScheme returns the beginning of the URLs that the client uses.
func (x *exchange) publicScheme() string {
	if x.https {
		return "https://"
	}
	return "http://"
}
