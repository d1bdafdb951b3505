package nginx

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// content returns the rules for requests that a block handles.
func (t *translator) content(s state, from *directive) site.Rules {
	var pass *directive
	for x := s.scope; x != nil && pass == nil; x = x.outer {
		if pass = own(x.block, "proxy_pass"); pass == nil {
			pass = own(x.block, "grpc_pass")
		}
		if !x.inner {
			break
		}
	}
	var fallback site.Rules
	if pass == nil {
		fallback = t.fallback(s)
	}
	status := 404
	if pass == nil && fallback == nil && !t.pages[from] && !closed(s) { // the file of an error page is sent with errors only
		for _, name := range []string{"root", "alias", "index", "try_files", "autoindex", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "memcached_pass", "stub_status"} {
			if d := s.scope.last(name); d != nil && d.arg(0) != "off" && (name != "index" || status == 501) && (!strings.HasSuffix(name, "_pass") || own(s.scope.block, name) != nil) {
				status = 501
				if path := from.path(); name == "root" && strings.HasPrefix(path, "/.well-known/") {
					d.st.Missing("acme: of the https listener renews certificates itself, instead of certbot with these files")
				} else {
					d.st.Missing(reasons[name])
				}
			}
		}
	}
	var rules site.Rules
	if pass != nil {
		rules = t.bind(t.texts(pass, s), s, func(s state) site.Rules { return t.pass(pass, s, from) })
	} else if fallback != nil {
		rules = fallback
	} else {
		rules = t.response(status, s, from)
	}
	return t.access(rules, s, from)
}

// response returns the rules for a response of nginx itself.
func (t *translator) response(status int, s state, from *directive) site.Rules {
	return t.bind(headerTexts(s), s, func(s state) site.Rules {
		return site.Rules{{Answer: status, Response: t.responseHeaders(s, false), Keys: t.errorPages(s), From: []*site.Section{t.sections[from]}}}
	})
}

// headerTexts are the values of response header fields.
func headerTexts(s state) string {
	var out []string
	for _, d := range s.scope.all("add_header") {
		out = append(out, d.arg(1))
	}
	return strings.Join(out, " ")
}

// fallback returns the rules of the named location that try_files ends with: applications that serve their files themselves.
func (t *translator) fallback(s state) site.Rules {
	d := s.scope.last("try_files")
	if d == nil || len(d.args) == 0 {
		return nil
	}
	name := d.args[len(d.args)-1]
	if !strings.HasPrefix(name, "@") {
		return nil
	}
	for outer := s.scope; outer != nil; outer = outer.outer {
		for _, l := range locations(outer.block, outer) {
			if l.path == name {
				if s.scope.last("root") == nil {
					d.st.Done("there are no files")
				} else {
					d.st.Close("the servers get requests for files, too")
				}
				for _, n := range []string{"root", "index"} {
					if x := s.scope.last(n); x != nil {
						x.st.Close("the servers get requests for files, too")
					}
				}
				s.scope = l.scope
				return t.run(l.block, s, nil, func(s state) site.Rules { return t.content(s, l.directive) })
			}
		}
	}
	return nil
}

// texts are all texts with variables that the rule for a proxy_pass depends on.
func (t *translator) texts(pass *directive, s state) string {
	out := []string{pass.arg(0)}
	for _, d := range slices.Concat(s.scope.all("proxy_set_header"), s.scope.all("add_header")) {
		if n := strings.ToLower(d.arg(0)); n != "connection" && n != "upgrade" && !t.passedOn(n, d.arg(1)) {
			out = append(out, d.arg(1))
		}
	}
	if limit := s.scope.last("limit_req"); limit != nil {
		if zone := t.limitZone(limit); zone != nil {
			out = append(out, zone.arg(0))
		}
	}
	return strings.Join(out, " ")
}

// pass translates proxy_pass and grpc_pass.
func (t *translator) pass(d *directive, s state, from *directive) site.Rules {
	r := site.Rule{By: d.st, From: []*site.Section{t.sections[from]}, Response: t.responseHeaders(s, true)}
	if t.sections[d] != t.sections[from] {
		r.From = append(r.From, t.sections[d])
	}
	failed := func(why string) site.Rules {
		d.st.Missing(why)
		r.Pool, r.Answer, r.Keys = "", 501, nil
		return site.Rules{r}
	}
	text := t.expand(d.arg(0), s)
	hasVariables := strings.Contains(d.arg(0), "$")
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok && d.name == "grpc_pass" {
		scheme, rest, ok = "grpc", text, true
	}
	if !ok {
		return failed("is not a URL")
	}
	host, uri, why := splitServer(rest)
	if why != "" {
		return failed(why)
	}
	for _, same := range []string{"${request_uri}", "${uri}${is_args}${args}"} {
		if uri == same {
			uri = ""
		}
	}
	if host == "" || variable.MatchString(host) || variable.MatchString(uri) {
		return failed("the server depends on the request in a way that routes cannot express")
	}
	if strings.ContainsRune(uri, '\\') {
		return failed("is not a URL")
	}
	if r.Pool, why = t.pool(d, scheme, host, s); why != "" {
		return failed(why)
	}
	d.st.Done("")
	r.Keys = t.policies(s)
	if d.name == "proxy_pass" {
		r.Request = t.requestHeaders(s, hostField(host), "proxy_set_header")
	} else {
		r.Request = t.requestHeaders(s, hostField(host), "grpc_set_header")
	}
	keys, why := t.newPath(s, from, uri, hasVariables)
	if why != "" {
		return failed(why)
	}
	r.Keys = append(r.Keys, keys...)
	r.Keys = append(r.Keys, t.mirror(s, r.Request, len(keys) > 0)...)
	return site.Rules{r}
}

// newPath returns the keys that change the path for servers: from the rewrites, or otherwise from proxy_pass.
func (t *translator) newPath(s state, from *directive, uri string, hasVariables bool) ([]site.Pair, string) {
	list := s.rewrites
	if uri != "" && !s.rewritten {
		if hasVariables { // it is all that servers get
			if !strings.Contains(uri, "?") {
				uri += "?"
			}
			list = append(slices.Clip(list), site.Mapping(site.Pair{Key: "to", Value: site.Quote(uri)}))
		} else {
			keys, why := replacePath(from, uri)
			if why != "" || len(list) == 0 {
				return keys, why
			}
			_, path := from.location()
			list = append(slices.Clip(list), rewriting(site.Value{Match: site.Begins, Text: path}.Expression()+"(.*)$", uri+"$1"))
		}
	}
	switch len(list) {
	case 0:
		return nil, ""
	case 1:
		return []site.Pair{{Key: "rewrite", Value: list[0]}}, ""
	}
	return []site.Pair{{Key: "rewrite", Value: "[" + strings.Join(list, ", ") + "]"}}, ""
}

// replacePath returns the keys that replace the path of a location by another one.
func replacePath(from *directive, uri string) ([]site.Pair, string) {
	kind, path := from.location()
	switch {
	case from.name != "location", kind == "~", kind == "~*", kind == "@":
		return nil, "a path cannot replace an expression"
	case kind == "=":
		return []site.Pair{{Key: "rewrite", Value: site.Quote(uri)}}, ""
	case path == uri:
		return nil, ""
	case strings.HasSuffix(path, "/") && strings.HasSuffix(uri, "/") && !strings.Contains(uri, "?"):
		var out []site.Pair
		if strip := strings.TrimSuffix(path, "/"); strip != "" {
			out = append(out, site.Pair{Key: "strip_prefix", Value: site.Quote(strip)})
		}
		if add := strings.TrimSuffix(uri, "/"); add != "" {
			out = append(out, site.Pair{Key: "add_prefix", Value: site.Quote(add)})
		}
		return out, ""
	}
	e := site.Value{Match: site.Begins, Text: path}.Expression() + "(.*)$"
	return []site.Pair{{Key: "rewrite", Value: site.Mapping(site.Pair{Key: "regexp", Value: site.Quote(e)}, site.Pair{Key: "to", Value: site.Quote(uri + "$1")})}}, ""
}

// framing are fields that belong to a connection or the length of a message, which a distributor is responsible for.
var framing = map[string]bool{"connection": true, "upgrade": true, "keep-alive": true, "te": true, "transfer-encoding": true, "content-length": true, "expect": true, "trailer": true, "proxy-connection": true}

// requestHeaders returns the changes of header fields on the way to a server. host is what proxy_pass names.
func (t *translator) requestHeaders(s state, host, name string) (out []site.Header) {
	hostSet := false
	for _, d := range s.scope.all(name) {
		field, value := d.arg(0), t.expand(d.arg(1), s)
		lower := strings.ToLower(field)
		if value == "${proxy_host}" {
			value = host
		}
		set := func() {
			text, why := t.placeholders(value, s)
			switch {
			case why != "":
				d.st.Missing(why)
			case text == "" && lower != "host":
				out = append(out, site.Header{Op: "remove", Name: field})
				d.st.Done("")
			default:
				out = append(out, site.Header{Op: "set", Name: field, Value: text})
				d.st.Done("")
			}
		}
		switch {
		case t.passedOn(lower, value):
			d.st.Close("the field is kept if forwarded_from of the listener has the network of the proxy in front")
		case t.fromService(s, value):
			d.st.Done("")
		case framing[lower]:
			d.st.Done("upgrades such as WebSocket are passed on, and connections are kept")
		case lower == "host":
			hostSet = true
			if value == "${http_host}" {
				d.st.Done("")
				break
			}
			set()
		case lower == "x-forwarded-for" && (value == "${proxy_add_x_forwarded_for}" || value == "${remote_addr}"):
			d.st.Done("")
		case lower == "x-forwarded-proto" && value == t.scheme(), lower == "x-forwarded-port" && value == strconv.Itoa(t.listener.port), lower == "x-forwarded-host" && value == "${http_host}":
			d.st.Done("")
		case strings.HasPrefix(lower, "x-forwarded-") && strings.HasPrefix(value, "${http_x_forwarded_"):
			d.st.Close("the field is kept if forwarded_from of the listener has the network of the proxy in front")
		case strings.EqualFold(value, "${http_"+strings.ReplaceAll(lower, "-", "_")+"}"):
			d.st.Done("fields are passed on")
		default:
			set()
		}
	}
	if !hostSet {
		if h, port, err := net.SplitHostPort(host); err == nil && port == "80" {
			host = h
		}
		out = append(out, site.Header{Op: "set", Name: "Host", Value: host})
	}
	return out
}

// passedOn reports whether a field about the client keeps the client's own value, if any, through a map such as nginx-proxy's.
func (t *translator) passedOn(field, value string) bool {
	table := t.tables[strings.Trim(value, "${}")]
	if table == nil || !strings.HasPrefix(field, "x-forwarded-") {
		return false
	}
	same := "http_" + strings.ReplaceAll(field, "-", "_")
	return strings.Trim(table.source, "${}") == same && strings.Trim(table.fallback, "${}") == same && len(table.entries) == 1 && table.entries[0].pattern == ""
}

func (t *translator) scheme() string {
	v, _ := t.constant("scheme")
	return v
}

// responseHeaders returns the changes to response header fields. server is set for responses of servers.
func (t *translator) responseHeaders(s state, server bool) (out []site.Header) {
	if server {
		for _, name := range []string{"proxy_hide_header", "grpc_hide_header"} {
			for _, d := range s.scope.all(name) {
				d.st.Done("")
				out = append(out, site.Header{Op: "remove", Name: d.arg(0)})
			}
		}
		for _, d := range s.scope.all("proxy_pass_header") {
			d.st.Done("fields are passed on")
		}
	}
	for _, d := range s.scope.all("add_header") {
		value, why := t.placeholders(d.arg(1), s)
		if framing[strings.ToLower(d.arg(0))] {
			d.st.Done("a distributor takes care of it")
			continue
		}
		if why != "" {
			d.st.Missing(why)
			continue
		}
		d.st.Done("")
		op := "add_on_success"
		if d.arg(2) == "always" {
			op = "add"
		}
		if value != "" {
			out = append(out, site.Header{Op: op, Name: d.arg(0), Value: value})
		}
	}
	out = append(out, t.expires(s)...)
	for _, d := range s.scope.all("more_set_headers") {
		for _, a := range d.args {
			name, value, _ := strings.Cut(a, ":")
			if strings.HasPrefix(a, "-") {
				d.st.Missing("changes hold for all responses, not for a status or type")
				break
			}
			d.st.Done("")
			out = append(out, site.Header{Op: "set", Name: strings.TrimSpace(name), Value: strings.TrimSpace(value)})
		}
	}
	for _, d := range s.scope.all("more_clear_headers") {
		for _, a := range d.args {
			d.st.Done("")
			out = append(out, site.Header{Op: "remove", Name: a})
		}
	}
	return out
}

// expires translates the directive of that name, which adds Cache-Control to successful responses.
func (t *translator) expires(s state) (out []site.Header) {
	d := s.scope.last("expires")
	if d == nil {
		return nil
	}
	value := "no-cache"
	switch arg := d.arg(len(d.args) - 1); {
	case arg == "off":
		d.st.Done("")
		return nil
	case strings.Contains(arg, "$") || strings.HasPrefix(arg, "@") || len(d.args) > 1:
		d.st.Missing("Cache-Control can have a fixed text only")
		return nil
	case arg == "max":
		value = "max-age=315360000"
	case arg != "epoch" && !strings.HasPrefix(arg, "-"):
		seconds, why := seconds(arg)
		if why != "" {
			d.st.Missing(why)
			return nil
		}
		value = "max-age=" + strconv.FormatInt(seconds, 10)
	}
	d.st.Close("Cache-Control has the same effect; Expires, for clients of HTTP/1.0, is left out")
	return []site.Header{{Op: "add_on_success", Name: "Cache-Control", Value: value}}
}

// access puts the conditions of allow and deny before rules.
func (t *translator) access(rules site.Rules, s state, from *directive) site.Rules {
	list := accessList(s)
	if list == nil {
		return rules
	}
	refused := t.response(403, s, from)
	allowed := rules
	if d := s.scope.last("satisfy"); d != nil && d.arg(0) == "any" {
		d.st.Done("")
		if open := withoutAuthentication(rules); open != nil { // a password replaces the address
			allowed, refused = open, rules
		}
	}
	out := rules
	for i := len(list) - 1; i >= 0; i-- {
		d := list[i]
		then := allowed
		if d.name == "deny" {
			then = refused
		}
		if d.arg(0) == "all" {
			out = then
			d.st.Done("")
			continue
		}
		atom := site.Atom{Key: "client", From: d.st}
		for ; ; i-- { // those in a row are one condition
			p, err := parseNetwork(list[i].arg(0))
			if err != nil {
				list[i].st.Missing("is not a network")
			} else {
				list[i].st.Done("")
				atom.Values = append([]site.Value{{Text: p.String()}}, atom.Values...)
			}
			if i == 0 || list[i-1].name != d.name || list[i-1].arg(0) == "all" {
				break
			}
		}
		if len(atom.Values) > 0 {
			out = site.Choose(site.If(atom), then, out)
		}
	}
	return out
}

// accessList returns the directives that accept or reject clients by their addresses.
func accessList(s state) (list []*directive) {
	for x := s.scope; x != nil && list == nil; x = x.outer {
		for _, d := range x.block {
			if d.name == "allow" || d.name == "deny" {
				list = append(list, d)
			}
		}
	}
	return list
}

// closed reports whether all requests are rejected.
func closed(s state) bool {
	list, satisfy := accessList(s), s.scope.last("satisfy")
	return len(list) > 0 && list[0].name == "deny" && list[0].arg(0) == "all" && (satisfy == nil || satisfy.arg(0) != "any")
}

// withoutAuthentication returns rules that do not ask for passwords, nil if the given ones do not either.
func withoutAuthentication(rules site.Rules) site.Rules {
	asks := func(p site.Pair) bool { return p.Key == "basic_auth" || p.Key == "forward_auth" }
	if !slices.ContainsFunc(rules, func(r site.Rule) bool { return slices.ContainsFunc(r.Keys, asks) }) {
		return nil
	}
	out := slices.Clone(rules)
	for i := range out {
		out[i].Keys = slices.DeleteFunc(slices.Clone(out[i].Keys), asks)
	}
	return out
}

// pool returns the name of the pool for a proxy_pass with these settings, and makes it if it is new.
func (t *translator) pool(pass *directive, scheme, host string, s state) (name, why string) {
	var keys []site.Pair
	add := func(key, value string) { keys = append(keys, site.Pair{Key: key, Value: value}) }
	port := "80"
	prefix := "proxy_"
	switch scheme {
	case "http":
	case "https":
		port = "443"
		add("protocol", "https")
	case "grpc":
		prefix = "grpc_"
		add("protocol", "h2c")
	case "grpcs":
		prefix, port = "grpc_", "443"
		add("protocol", "h2")
	default:
		return "", scheme + " is not balanced"
	}
	if scheme == "https" || scheme == "grpcs" {
		add("tls", t.serverTLS(prefix, host, s))
	}
	for _, x := range []struct{ directive, key string }{{"read_timeout", "timeout"}, {"connect_timeout", "connect_timeout"}} {
		if d := s.scope.last(prefix + x.directive); d != nil {
			if v, why := duration(d.arg(0)); why != "" {
				d.st.Missing(why)
			} else {
				d.st.Done("")
				add(x.key, v)
			}
		}
	}
	if d := s.scope.last(prefix + "send_timeout"); d != nil {
		if read := s.scope.last(prefix + "read_timeout"); read == nil && d.arg(0) != "60" && d.arg(0) != "60s" || read != nil && read.arg(0) != d.arg(0) {
			d.st.Close("timeout of the pool holds for both directions")
		} else {
			d.st.Done("")
		}
	}
	if d := s.scope.last(prefix + "next_upstream"); d != nil {
		if slices.ContainsFunc(d.args, func(a string) bool { return a != "error" && a != "timeout" }) {
			d.st.Close("other servers are tried if one cannot be reached or closes the connection, not by status")
		} else {
			d.st.Done("")
		}
	}
	upstream := t.upstreams[host]
	id := host + " " + port + " " + site.Mapping(keys...)
	if name := t.pools[id]; name != "" {
		return name, ""
	}
	p := &site.Pool{Name: t.site.PoolName(strings.TrimSuffix(strings.TrimPrefix(host, "unix:/"), ":"+port)), At: pass.Place}
	if upstream != nil {
		p.At = upstream.Place
		p.From = []*site.Section{t.sections[upstream]}
		p.Keys = append(t.upstream(upstream), keys...)
	} else {
		address, why := serverAddress(host, port)
		if why != "" {
			return "", why
		}
		p.Keys = append(keys, site.Pair{Key: "real_servers", Value: "[" + address + "]"})
	}
	if i := slices.IndexFunc(p.Keys, func(k site.Pair) bool { return k.Key == "real_servers" }); i >= 0 { // last
		k := p.Keys[i]
		p.Keys = append(slices.Delete(p.Keys, i, i+1), k)
	}
	t.site.Pools = append(t.site.Pools, p)
	t.pools[id] = p.Name
	return p.Name, ""
}

// serverTLS returns how connections to servers are encrypted.
func (t *translator) serverTLS(prefix, host string, s state) string {
	get := func(name string) *directive { return s.scope.last(prefix + "ssl_" + name) }
	name := hostField(host)
	if h, _, err := net.SplitHostPort(name); err == nil {
		name = h
	}
	if d := get("name"); d != nil {
		if text := t.expand(d.arg(0), s); variable.MatchString(text) {
			d.st.Missing("the name of the servers' certificate cannot depend on the request")
		} else {
			name = text
			d.st.Done("")
		}
	}
	var pairs []site.Pair
	verify, sni := get("verify"), get("server_name")
	on := verify != nil && verify.arg(0) == "on"
	if on || sni != nil && sni.arg(0) == "on" {
		pairs = append(pairs, site.Pair{Key: "server_name", Value: site.Quote(name)})
	}
	for _, x := range []struct{ directive, key string }{{"trusted_certificate", "ca"}, {"certificate", "cert"}, {"certificate_key", "key"}} {
		if d := get(x.directive); d != nil {
			d.st.Done("")
			if x.key != "ca" || on {
				pairs = append(pairs, site.Pair{Key: x.key, Value: site.Quote(t.path(d.arg(0)))})
			}
		}
	}
	for _, n := range []string{"protocols", "ciphers", "verify_depth"} {
		if d := get(n); d != nil {
			d.st.Done("a distributor chooses secure ones itself")
		}
	}
	if !on {
		pairs = append(pairs, site.Pair{Key: "verify", Value: "false"})
	}
	verify.note()
	sni.note()
	return site.Mapping(pairs...)
}

// note marks a directive as translated, if there is one.
func (d *directive) note() {
	if d != nil {
		d.st.Done("")
	}
}

// upstream returns the keys of the pool for an upstream block.
func (t *translator) upstream(d *directive) (out []site.Pair) {
	balance := site.Pair{Key: "balance", Value: "roundrobin"}
	var servers []string
	fails := map[string][]string{}
	count := 0
	for _, x := range d.block {
		switch x.name {
		case "server":
			count++
			s, why := upstreamServer(x, fails)
			if why != "" {
				x.st.Missing(why)
				continue
			}
			servers = append(servers, s)
			if x.st.Outcome == 0 {
				x.st.Done("")
			}
		case "least_conn", "random":
			balance.Value = "leastconn"
			x.st.Done("")
		case "ip_hash":
			balance = site.Pair{Key: "hash", Value: "client"}
			x.st.Done("")
		case "hash":
			balance = t.hash(x, balance)
		case "sticky":
			if x.arg(0) != "cookie" {
				x.st.Missing("sticky: true keeps clients at their servers, by a cookie of the distributor")
				break
			}
			out = append(out, site.Pair{Key: "sticky", Value: site.Mapping(site.Pair{Key: "cookie", Value: site.Quote(x.arg(1))})})
			x.st.Done("")
		}
	}
	out = append(out, balance)
	for _, k := range []string{"max_fails", "fail_timeout"} {
		list := slices.Compact(slices.Sorted(slices.Values(fails[k])))
		switch {
		case len(list) == 1 && len(fails[k]) == count:
			out = append(out, site.Pair{Key: k, Value: list[0]})
		case len(list) > 0:
			out = append(out, site.Pair{Key: k, Value: fails[k][0]})
			for _, x := range d.block {
				if x.name == "server" {
					x.st.Close(k + " is the same for all servers of a pool")
				}
			}
		}
	}
	return append(out, site.Pair{Key: "real_servers", Value: "[" + strings.Join(servers, ", ") + "]"})
}

func (t *translator) hash(d *directive, balance site.Pair) site.Pair {
	key := t.expand(d.arg(0), state{})
	name, _ := strings.CutSuffix(strings.TrimPrefix(key, "${"), "}")
	d.st.Done("")
	switch {
	case name == "remote_addr" || name == "binary_remote_addr":
		return site.Pair{Key: "hash", Value: "client"}
	case name == "uri":
		return site.Pair{Key: "hash", Value: "path"}
	case name == "request_uri":
		d.st.Close("the query does not count")
		return site.Pair{Key: "hash", Value: "path"}
	case strings.HasPrefix(name, "cookie_"):
		return site.Pair{Key: "hash", Value: site.Mapping(site.Pair{Key: "by", Value: "cookie"}, site.Pair{Key: "name", Value: site.Quote(name[7:])})}
	case strings.HasPrefix(name, "http_"):
		return site.Pair{Key: "hash", Value: site.Mapping(site.Pair{Key: "by", Value: "header"}, site.Pair{Key: "name", Value: site.Quote(headerName(name[5:]))})}
	}
	d.st.Missing("requests are hashed by client, path, a cookie or a header field")
	return balance
}

// upstreamServer returns a real server, or why it cannot be one.
func upstreamServer(d *directive, fails map[string][]string) (string, string) {
	address, why := serverAddress(d.arg(0), "80")
	if why != "" {
		return "", why
	}
	pairs := []site.Pair{{Key: "address", Value: address}}
	always := slices.ContainsFunc(d.args, func(a string) bool { return a == "fail_timeout=0" || a == "fail_timeout=0s" })
	if always { // a server that has failed is used again immediately
		fails["max_fails"] = append(fails["max_fails"], "0")
	}
	for _, a := range d.args[min(1, len(d.args)):] {
		key, value, _ := strings.Cut(a, "=")
		if always && (key == "max_fails" || key == "fail_timeout") {
			continue
		}
		switch key {
		case "weight":
			if value != "1" {
				pairs = append(pairs, site.Pair{Key: "weight", Value: site.Quote(value)})
			}
		case "down":
			pairs = append(pairs, site.Pair{Key: "weight", Value: "0"})
		case "max_conns":
			pairs = append(pairs, site.Pair{Key: "max_connections", Value: site.Quote(value)})
		case "max_fails":
			fails[key] = append(fails[key], value)
		case "fail_timeout":
			text, why := duration(value)
			if why != "" {
				d.st.Missing(why)
				break
			}
			fails[key] = append(fails[key], text)
		case "resolve":
		case "backup":
			pairs = append(pairs, site.Pair{Key: "backup", Value: "true"})
		default:
			d.st.Missing("unknown option " + a)
		}
	}
	if len(pairs) == 1 {
		return pairs[0].Value, ""
	}
	return site.Mapping(pairs...), ""
}
