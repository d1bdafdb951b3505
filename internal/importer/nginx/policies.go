package nginx

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// policies returns the keys of a route for what nginx checks before it passes a request on, and for the compression of responses.
func (t *translator) policies(s state) (out []site.Pair) {
	add := func(key, value string) {
		if value != "" {
			out = append(out, site.Pair{Key: key, Value: value})
		}
	}
	if d := s.scope.last("client_max_body_size"); d != nil {
		d.st.Done("")
		add("max_body_size", site.Quote(strings.ToLower(d.arg(0))))
	}
	add("compression", t.compression(s))
	add("basic_auth", t.basicAuth(s))
	add("forward_auth", t.forwardAuth(s))
	add("rate_limit", t.rateLimit(s))
	return append(out, t.errorPages(s)...)
}

// errorPages translates error_page, whose files come from the location for the path.
func (t *translator) errorPages(s state) []site.Pair {
	var pages []site.Pair
	for _, d := range s.scope.all("error_page") {
		if len(d.args) < 2 || d.st.Outcome != 0 && d.arg(0) == "401" { // of an authentication service
			continue
		}
		uri, codes := d.args[len(d.args)-1], d.args[:len(d.args)-1]
		switch {
		case strings.HasPrefix(codes[len(codes)-1], "="):
			d.st.Missing("an error page does not change the status")
			continue
		case !strings.HasPrefix(uri, "/") || strings.Contains(uri, "$"):
			d.st.Missing("an error page is a file")
			continue
		}
		file := t.pageFile(s.scope, uri)
		if file == "" {
			d.st.Missing("an error page is a file, and " + uri + " is none")
			continue
		}
		d.st.Done("")
		if slices.Contains(codes, "502") && slices.Contains(codes, "503") && slices.Contains(codes, "504") {
			codes = append(slices.DeleteFunc(slices.Clone(codes), func(c string) bool { return strings.HasPrefix(c, "5") }), "5xx")
		}
		for _, c := range codes {
			if !slices.ContainsFunc(pages, func(p site.Pair) bool { return p.Key == c }) {
				pages = append(pages, site.Pair{Key: c, Value: site.Quote(file)})
			}
		}
	}
	if pages == nil {
		return nil
	}
	if d := s.scope.last("proxy_intercept_errors"); d != nil {
		d.st.Done("")
		if d.arg(0) == "on" {
			pages = append(pages, site.Pair{Key: "intercept", Value: "true"})
		}
	}
	return []site.Pair{{Key: "error_pages", Value: site.Mapping(pages...)}}
}

// pageFile returns the file that nginx sends for a path, "" if it is none.
func (t *translator) pageFile(scope *scope, uri string) string {
	for x := scope; x != nil; x = x.outer {
		var best *location
		for _, l := range locations(x.block, x) {
			if l.kind == "=" && l.path == uri {
				best = l
				break
			} else if (l.kind == "" || l.kind == "^~") && strings.HasPrefix(uri, l.path) && (best == nil || len(l.path) > len(best.path)) {
				best = l
			}
		}
		for _, l := range locations(x.block, x) {
			if best != nil && (best.kind == "=" || best.kind == "^~") {
				break
			}
			if l.kind != "~" && l.kind != "~*" {
				continue
			}
			if e, err := regexp.Compile(map[string]string{"~*": "(?i)"}[l.kind] + l.path); err == nil && e.MatchString(uri) {
				best = l
				break
			}
		}
		if best == nil {
			continue
		}
		if own(best.block, "proxy_pass") != nil || own(best.block, "return") != nil {
			return ""
		}
		if d := own(best.block, "alias"); d != nil && best.kind != "~" && best.kind != "~*" {
			d.st.Done("")
			return t.path(d.arg(0) + strings.TrimPrefix(uri, best.path))
		}
		d := best.scope.last("root")
		if d == nil {
			return t.path("html" + uri)
		}
		if best.kind == "=" || own(best.block, "internal") != nil {
			t.pages[best.directive] = true
			d.st.Done("")
		}
		return t.path(strings.TrimSuffix(d.arg(0), "/") + uri)
	}
	if d := scope.last("root"); d != nil {
		return t.path(strings.TrimSuffix(d.arg(0), "/") + uri)
	}
	return ""
}

// compression translates gzip and its settings.
func (t *translator) compression(s state) string {
	d := s.scope.last("gzip")
	if d == nil || d.arg(0) != "on" {
		return ""
	}
	d.st.Done("")
	types := []string{"text/html"}
	if x := s.scope.last("gzip_types"); x != nil {
		x.st.Done("")
		for _, a := range x.args {
			switch {
			case a == "*":
				types = []string{"*/*"}
			case !slices.Contains(types, a) && !packed.MatchString(a):
				types = append(types, a)
			}
		}
	}
	size := "20"
	if x := s.scope.last("gzip_min_length"); x != nil {
		x.st.Done("")
		size = x.arg(0)
	}
	for _, name := range []string{"gzip_comp_level", "gzip_vary", "gzip_proxied", "gzip_window", "gzip_hash"} {
		for _, x := range s.scope.all(name) {
			x.st.Done("")
		}
	}
	return site.Mapping(site.Pair{Key: "algorithms", Value: "[gzip]"}, site.Pair{Key: "types", Value: "[" + strings.Join(types, ", ") + "]"}, site.Pair{Key: "min_size", Value: size})
}

// packed are content types that a distributor never compresses, as they are compressed already.
var packed = regexp.MustCompile(`^(image/(jpeg|png|gif|webp|avif|x-icon|vnd\.microsoft\.icon|heic)|video/|audio/|font/woff|application/(zip|gzip|x-gzip|x-7z|x-rar|font-woff))`)

func (t *translator) basicAuth(s state) string {
	d := s.scope.last("auth_basic")
	if d == nil {
		return ""
	}
	d.st.Done("")
	file := s.scope.last("auth_basic_user_file")
	if d.arg(0) == "off" {
		return ""
	}
	if file == nil {
		d.st.Missing("auth_basic_user_file is missing")
		return ""
	}
	file.st.Done("")
	return site.Mapping(site.Pair{Key: "users_file", Value: site.Quote(t.path(file.arg(0)))}, site.Pair{Key: "realm", Value: site.Quote(t.expand(d.arg(0), s))})
}

// forwardAuth translates auth_request: the named location determines which service is asked.
func (t *translator) forwardAuth(s state) string {
	d := s.scope.last("auth_request")
	if d == nil || d.arg(0) == "off" {
		d.note()
		return ""
	}
	uri, _, _ := strings.Cut(d.arg(0), "?")
	service := internalLocation(s, uri)
	if service == nil {
		d.st.Missing("no location matches " + uri)
		return "{pool: none, uri: /}" // which is an error: the route gets 501 instead of being open
	}
	at := state{scope: service.scope, vars: s.vars}
	for _, x := range service.block {
		if x.name == "set" {
			at = at.with(strings.TrimPrefix(x.arg(0), "$"), t.expand(x.arg(1), at))
		}
	}
	pass := own(service.block, "proxy_pass")
	if pass == nil {
		d.st.Missing("the location for " + uri + " has no proxy_pass")
		return "{pool: none, uri: /}"
	}
	scheme, rest, _ := strings.Cut(t.expand(pass.arg(0), at), "://")
	host, path, found := strings.Cut(rest, "/")
	if path = "/" + path; !found {
		path = uri
	}
	redirects := false
	for _, x := range authServices {
		if rest, ok := strings.CutSuffix(path, x[0]); ok {
			path, redirects = rest+x[1], true
		}
	}
	for _, x := range s.scope.all("error_page") {
		if x.arg(0) != "401" {
			continue
		} else if redirects {
			x.st.Done("the service redirects clients to its login page")
		} else {
			x.st.Close("clients get the response of the service: use its address that redirects them to the login page")
		}
	}
	pool, why := t.pool(pass, scheme, host, at)
	if why != "" || variable.MatchString(host+path) {
		d.st.Missing("the service depends on the request")
		return "{pool: none, uri: /}"
	}
	pass.st.Done("")
	d.st.Done("")
	for _, x := range service.scope.all("proxy_set_header") {
		switch strings.ToLower(x.arg(0)) {
		case "x-original-url", "x-original-uri", "x-original-method":
			if redirects {
				x.st.Done("the service gets X-Forwarded-Method, -Proto, -Host and -Uri")
			} else {
				x.st.Close("the service gets X-Forwarded-Method, -Proto, -Host and -Uri: if it needs " + x.arg(0) + ", use its address for other proxies")
			}
		default:
			x.st.Done("the service gets the fields of the request")
		}
	}
	for _, name := range []string{"proxy_pass_request_body", "proxy_set_body", "proxy_method"} {
		if x := service.scope.last(name); x != nil {
			x.st.Done("the service gets no body")
		}
	}
	out := []site.Pair{{Key: "pool", Value: site.Quote(pool)}, {Key: "uri", Value: site.Quote(path)}}
	if fields := t.copied(s); fields != nil {
		out = append(out, site.Pair{Key: "copy_headers", Value: "[" + strings.Join(fields, ", ") + "]"})
	}
	return site.Mapping(out...)
}

// authServices have an address for nginx, and one that redirects clients to the login page itself: Authelia and authentik.
var authServices = [][2]string{{"/api/authz/auth-request", "/api/authz/forward-auth"}, {"/outpost.goauthentik.io/auth/nginx", "/outpost.goauthentik.io/auth/caddy"}}

// copied returns the fields of the service's response that servers get: by auth_request_set and proxy_set_header.
func (t *translator) copied(s state) (out []string) {
	from := map[string]string{}
	for x := s.scope; x != nil; x = x.outer {
		for _, d := range x.block {
			if d.name != "auth_request_set" {
				continue
			}
			if field, ok := strings.CutPrefix(d.arg(1), "$upstream_http_"); ok {
				from[strings.TrimPrefix(d.arg(0), "$")] = headerName(field)
				d.st.Done("")
			} else {
				d.st.Missing("fields of the service's response can be copied, nothing else")
			}
		}
	}
	for _, d := range s.scope.all("proxy_set_header") {
		if field := from[strings.Trim(d.arg(1), "${}")]; field != "" {
			if !strings.EqualFold(field, d.arg(0)) {
				field += ">" + d.arg(0)
			}
			out = append(out, site.Quote(field))
		}
	}
	return out
}

// fromService reports whether a variable has a value of an authentication service, which forward_auth copies.
func (t *translator) fromService(s state, value string) bool {
	for x := s.scope; x != nil; x = x.outer {
		for _, d := range x.block {
			if d.name == "auth_request_set" && strings.Trim(d.arg(0), "$") == strings.Trim(value, "${}") {
				return true
			}
		}
	}
	return false
}

// limitZone returns the limit_req_zone that a limit_req names.
func (t *translator) limitZone(d *directive) *directive {
	for _, a := range d.args {
		if name, ok := strings.CutPrefix(a, "zone="); ok {
			for _, zone := range t.http.all("limit_req_zone") {
				if len(zone.args) > 2 && strings.HasPrefix(zone.arg(1), "zone="+name+":") {
					return zone
				}
			}
		}
	}
	return nil
}

func (t *translator) rateLimit(s state) string {
	d := s.scope.last("limit_req")
	if d == nil {
		return ""
	}
	zone := t.limitZone(d)
	if zone == nil {
		d.st.Missing("no limit_req_zone has this name")
		return ""
	}
	switch strings.Trim(t.expand(zone.arg(0), s), "${}") {
	case "": // these requests are not counted
		zone.st.Done("")
		d.st.Done("")
		return ""
	case "binary_remote_addr", "remote_addr":
	default:
		zone.st.Missing("requests are limited for each client's address, not by " + zone.arg(0))
		d.st.Missing("requests are limited for each client's address only")
		return ""
	}
	zone.st.Done("")
	burst, now := 0, slices.Contains(d.args, "nodelay")
	for _, a := range d.args {
		if n, ok := strings.CutPrefix(a, "burst="); ok {
			burst, _ = strconv.Atoi(n)
		}
	}
	if status := s.scope.last("limit_req_status"); status != nil && status.arg(0) == "429" && (now || burst == 0) {
		status.st.Done("")
		d.st.Done("")
	} else {
		status.note()
		d.st.Close("requests above the limit get 429, and none is delayed")
	}
	rate := strings.ReplaceAll(strings.TrimPrefix(zone.arg(2), "rate="), "r/", "/")
	return site.Mapping(site.Pair{Key: "rate", Value: rate}, site.Pair{Key: "burst", Value: strconv.Itoa(burst + 1)})
}

// clientAuth translates the certificates that clients have to present.
func (t *translator) clientAuth(x *socket, l *site.Listener) {
	for _, s := range x.servers {
		mode, ca := s.scope.last("ssl_verify_client"), s.scope.last("ssl_client_certificate")
		if mode == nil || mode.arg(0) == "off" {
			mode.note()
			continue
		}
		if ca == nil || mode.arg(0) == "optional_no_ca" {
			mode.st.Missing("certificates of clients are verified by the authorities in a file")
			continue
		}
		ca.st.Done("")
		mode.st.Done("")
		pairs := []site.Pair{{Key: "ca", Value: site.Quote(t.path(ca.arg(0)))}}
		if mode.arg(0) == "optional" || len(x.servers) > 1 {
			pairs = append(pairs, site.Pair{Key: "mode", Value: "optional"})
		}
		if mode.arg(0) == "on" && len(x.servers) > 1 {
			mode.st.Missing("several servers share the listener, where clients without a certificate are accepted: give this one a listener of its own")
		}
		if !slices.ContainsFunc(l.Keys, func(p site.Pair) bool { return p.Key == "client_auth" }) {
			l.Keys = append(l.Keys, site.Pair{Key: "client_auth", Value: site.Mapping(pairs...)})
		}
	}
}

// connectionLimit translates the connections that one client may have, which are limited for each listener.
func (t *translator) connectionLimit(x *socket, l *site.Listener) {
	for _, s := range x.servers {
		for _, d := range s.scope.all("limit_conn") {
			for _, zone := range t.http.all("limit_conn_zone") {
				if !strings.HasPrefix(zone.arg(1), "zone="+d.arg(0)+":") || !strings.HasSuffix(strings.Trim(zone.arg(0), "${}"), "remote_addr") {
					continue
				}
				zone.st.Done("")
				d.st.Done("")
				if len(x.servers) > 1 && own(s.block, "limit_conn") != nil {
					d.st.Close("the lowest limit applies to all servers of the listener together")
				}
				i := slices.IndexFunc(l.Keys, func(p site.Pair) bool { return p.Key == "max_connections_per_client" })
				if i < 0 {
					l.Keys = append(l.Keys, site.Pair{Key: "max_connections_per_client", Value: site.Quote(d.arg(1))})
					continue
				}
				have, _ := strconv.Atoi(l.Keys[i].Value)
				if n, err := strconv.Atoi(d.arg(1)); err == nil && n < have {
					l.Keys[i].Value = d.arg(1)
				}
			}
		}
	}
}
