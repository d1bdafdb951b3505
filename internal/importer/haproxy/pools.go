package haproxy

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// choose returns the rules that select a backend: the use_backend lines in order, followed by the default.
func (t *translator) choose(s *section, uses []*line, st state) site.Rules {
	t.proxy, t.rewritten, t.users = s, st.rewrite != nil, st.users
	if len(uses) > 0 {
		l := uses[0]
		words, cond, why := t.condition(l.words)
		if why != "" {
			l.st.Missing(why)
			return t.choose(s, uses[1:], st)
		}
		if len(cond) == 0 {
			l.st.Done("")
			return t.choose(s, uses[1:], st)
		}
		name := strings.Join(words[min(1, len(words)):], " ")
		if strings.Contains(name, "%[") && !slices.ContainsFunc(cond, random) {
			return t.dynamic(l, name, cond, st, t.choose(s, uses[1:], st))
		}
		rules := t.use(l, name, st)
		if slices.ContainsFunc(cond, random) {
			if len(rules) > 1 || slices.ContainsFunc(cond, func(all []site.Literal) bool {
				return slices.ContainsFunc(all, func(l site.Literal) bool { return l.Key == "percent" && l.Not })
			}) {
				l.st.Missing("a random selection leads to one route only")
				return t.choose(s, uses[1:], st)
			}
			l.st.Close("the selection is by the addresses of clients: each one always gets the same servers")
		}
		l.st.Done("")
		return site.Choose(cond, rules, t.choose(s, uses[1:], st))
	}
	if s.kind == "listen" && (len(s.all("server")) > 0 || len(s.all("server-template")) > 0) {
		return t.use(s.line, s.name, st)
	}
	if l := s.last("default_backend"); l != nil {
		return t.use(l, l.word(1), st)
	}
	if t.proxyMode() == "tcp" {
		return nil
	}
	return site.Rules{{Answer: 503, Response: st.own, From: st.from}}
}

// dynamic expands the name of a backend that is made from the request.
func (t *translator) dynamic(l *line, format string, cond site.Expr, st state, otherwise site.Rules) site.Rules {
	before, rest, _ := strings.Cut(format, "%[")
	i := strings.LastIndexByte(rest, ']')
	if i < 0 || strings.Contains(rest[i:], "%[") || strings.Contains(rest[:i], "%[") {
		l.st.Missing("the name of a backend can have one variable part")
		return otherwise
	}
	expression, after := rest[:i], rest[i+1:]
	s := parseSample(expression)
	out := otherwise
	at := slices.IndexFunc(s.converters, func(c string) bool { return strings.HasPrefix(c, "map") })
	if at < 0 { // every backend whose name fits
		for _, name := range slices.Backward(t.order()) {
			middle, ok := strings.CutPrefix(name, before)
			if middle, ok2 := strings.CutSuffix(middle, after); ok && ok2 && middle != "" {
				e, why := t.criterion([]string{expression, "--", middle}, l.st)
				if why != "" {
					l.st.Missing(why)
					return otherwise
				}
				out = site.Choose(cond.And(e), t.use(l, name, st), out)
			}
		}
		l.st.Done("")
		return out
	}
	call := s.converters[at]
	how, arg, _ := strings.Cut(strings.TrimSuffix(call, ")"), "(")
	how = strings.TrimPrefix(strings.TrimPrefix(how, "map"), "_")
	file, fallback, _ := strings.Cut(arg, ",")
	entries, why := t.table(file)
	if why != "" {
		l.st.Missing(why)
		return otherwise
	}
	if fallback != "" {
		out = site.Choose(cond, t.use(l, before+fallback+after, st), out)
	}
	base := strings.Join(append([]string{strings.Split(expression, ",")[0]}, s.converters[:at]...), ",")
	if how != "" && how != "reg" && how != "str" { // the longest match counts
		slices.SortStableFunc(entries, func(a, b [2]string) int { return len(b[0]) - len(a[0]) })
	}
	for _, e := range slices.Backward(entries) {
		c, why := t.criterion([]string{base, "-m", cmp.Or(how, "str"), "--", e[0]}, l.st)
		if why != "" {
			l.st.Missing(why)
			return otherwise
		}
		if t.backends[before+e[1]+after] == nil { // HAProxy continues with the next line
			continue
		}
		out = site.Choose(cond.And(c), t.use(l, before+e[1]+after, st), out)
	}
	l.st.Done("")
	return out
}

// order returns the names of the backends as the file has them.
func (t *translator) order() (out []string) {
	for _, s := range t.all {
		if s.kind == "backend" || s.kind == "listen" {
			out = append(out, s.name)
		}
	}
	return out
}

// table reads a map file: a key and a value on each line.
func (t *translator) table(path string) (out [][2]string, why string) {
	f, why := t.file(path)
	if why != "" {
		return nil, why
	}
	defer f.Close() //nolint:errcheck // read only
	for s := bufio.NewScanner(f); s.Scan(); {
		fields := strings.Fields(s.Text())
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		out = append(out, [2]string{fields[0], strings.Join(fields[1:], " ")})
		if len(out) > 1000 {
			return nil, path + " has more than 1000 lines"
		}
	}
	return out, ""
}

// use returns the rules for requests to a backend.
func (t *translator) use(l *line, name string, st state) site.Rules {
	b := t.backends[name]
	if b == nil {
		l.st.Missing("unknown backend " + name)
		return site.Rules{{Answer: 503, Response: st.own, From: st.from}}
	}
	b.used = true
	if l != b.line {
		l.st.Done("")
	}
	if t.proxyMode() == "tcp" {
		return site.Rules{{Pool: t.pool(b), From: []*site.Section{t.front.notes}}}
	}
	st.from = []*site.Section{t.front.notes}
	before := t.proxy
	defer func() { t.proxy = before }()
	then := func(st state) site.Rules {
		r := site.Rule{By: b.line.st, Pool: t.pool(b), Request: st.request, Response: st.response, From: st.from, Keys: slices.Clone(st.keys)}
		if b != t.front && slices.ContainsFunc(b.lines, func(l *line) bool { return l.word(0) == "errorfile" }) {
			r.Keys = append(r.Keys, site.Pair{Key: "error_pages", Value: t.errorPages(b)})
		}
		if c := t.compression(b); c != "" {
			r.Keys = append(r.Keys, site.Pair{Key: "compression", Value: c})
		}
		if st.rewrite != nil {
			r.Keys = append(r.Keys, site.Pair{Key: "rewrite", Value: site.Mapping(st.rewrite...)})
		}
		return site.Rules{r}
	}
	if b == t.front { // a listen section, whose rules are evaluated already
		return then(t.clientFields(b, st))
	}
	response, own := t.responseHeaders(b)
	st.response, st.own = slices.Concat(response, st.response), slices.Concat(own, st.own)
	return t.run(b, t.requestRules(b), t.clientFields(b, st), then)
}

// clientFields adds the fields of unique-id-header, and those of option forwardfor that have other names.
func (t *translator) clientFields(b *section, st state) state {
	if l := t.front.last("unique-id-header"); l != nil {
		l.st.Done("")
		if h := (site.Header{Op: "set", Name: l.word(1), Value: "{request_id}"}); !slices.Contains(st.request, h) {
			st.request = append(slices.Clip(st.request), h)
		}
	}
	for _, s := range []*section{t.front, b} {
		l := s.option("forwardfor")
		if l == nil {
			continue
		}
		l.st.Done("")
		if i := slices.Index(l.words, "header"); i > 0 && i+1 < len(l.words) && !strings.EqualFold(l.words[i+1], "X-Forwarded-For") {
			h := site.Header{Op: "set", Name: l.words[i+1], Value: "{client}"}
			if !slices.Contains(st.request, h) {
				st.request = append(slices.Clip(st.request), h)
			}
		}
	}
	return st
}

// responseHeaders returns a proxy's changes to response headers: for responses of servers, and for its own.
func (t *translator) responseHeaders(s *section) (out, own []site.Header) {
	for x := s; x != nil; x = x.defaults {
		for _, l := range x.lines {
			t.proxy = s
			switch l.words[0] {
			case "http-response", "http-after-response", "rspadd", "rspidel", "rspdel":
			default:
				continue
			}
			words, cond, why := t.condition(l.words)
			if why != "" {
				l.st.Missing(why)
				continue
			}
			if len(cond) == 0 {
				l.st.Done("")
				continue
			}
			if len(cond) != 1 || len(cond[0]) != 0 {
				l.st.Missing("fields of responses do not depend on the request: write routes with these conditions")
				continue
			}
			if h, ok := t.responseHeader(l, words); ok {
				out = append(out, h)
				if l.words[0] == "http-after-response" {
					own = append(own, h)
				}
			}
		}
	}
	return out, own
}

func (t *translator) responseHeader(l *line, words []string) (h site.Header, ok bool) {
	text := strings.Join(words[1:], " ")
	switch words[0] {
	case "rspadd":
		name, value, ok := strings.Cut(text, ":")
		l.st.Done("")
		return site.Header{Op: "add", Name: strings.TrimSpace(name), Value: strings.TrimSpace(value)}, ok
	case "rspidel", "rspdel":
		name := strings.TrimPrefix(strings.ReplaceAll(text, `\`, ""), "^")
		name, _, _ = strings.Cut(name, ":")
		l.st.Done("")
		return site.Header{Op: "remove", Name: strings.TrimSpace(name)}, true
	}
	if len(words) < 3 {
		l.st.Missing("has no counterpart")
		return h, false
	}
	op := map[string]string{"set-header": "set", "add-header": "add", "del-header": "remove"}[words[1]]
	switch {
	case op == "" && slices.Contains([]string{"set-log-level", "capture", "set-nice", "set-mark", "set-tos"}, words[1]):
		l.st.Done("routes do not need it")
		return h, false
	case op == "" && words[1] == "cache-store":
		l.st.Missing("a distributor has no cache: keep one behind it, as a pool")
		return h, false
	case op == "":
		l.st.Missing("fields of responses are set, added and removed as a whole")
		return h, false
	case op == "remove" && len(words) > 3:
		l.st.Missing("a field is removed by its name")
		return h, false
	}
	value, why := t.format(strings.Join(words[3:], " "), state{})
	if why != "" {
		l.st.Missing(why)
		return h, false
	}
	l.st.Done("")
	return site.Header{Op: op, Name: words[2], Value: value}, true
}

// connections returns the rules for the connections of a frontend that are not decrypted.
func (t *translator) connections(s *section) site.Rules {
	t.proxy = s
	for _, l := range s.all("tcp-request") {
		if l.limits {
			continue
		}
		words, _, why := t.condition(l.words)
		text := strings.Join(words, " ")
		switch {
		case strings.HasPrefix(text, "tcp-request inspect-delay"):
			l.st.Done("timeouts: request limits the time of a ClientHello")
		case why != "":
			l.st.Missing(why)
		case text == "tcp-request content accept":
			l.st.Done("")
		case len(words) > 3 && strings.HasPrefix(words[2], "track-sc"):
			l.st.Done("the lines that use the counters are translated on their own")
		default:
			l.st.Missing("a distributor closes connections without a route only: write the conditions of those that are accepted")
		}
	}
	return t.choose(s, s.all("use_backend"), state{from: []*site.Section{s.notes}})
}

// pool returns the name of the pool for a backend, and makes it if it is new.
func (t *translator) pool(b *section) string {
	id := b.name
	servers := slices.Concat(b.all("server"), b.all("server-template"))
	ports := slices.ContainsFunc(servers, func(l *line) bool {
		address, _ := serverAddress(l.word(2 + b2i(l.word(0) == "server-template")))
		_, _, err := net.SplitHostPort(address)
		return err != nil && !strings.HasPrefix(address, site.SocketPrefix)
	})
	if ports { // servers without a port use the listener's
		id += ":" + strconv.Itoa(t.bind.port)
	}
	if name := t.pools[id]; name != "" {
		return name
	}
	p := &site.Pool{Name: t.site.PoolName(b.name), At: b.Place, From: []*site.Section{b.notes}}
	t.pools[id] = p.Name
	t.site.Pools = append(t.site.Pools, p)
	add := func(key, value string) {
		if value != "" {
			p.Keys = append(p.Keys, site.Pair{Key: key, Value: value})
		}
	}
	x := serversOf(t, b, servers)
	if ports {
		add("port", strconv.Itoa(t.bind.port))
	}
	add("protocol", x.protocol)
	add("tls", x.tls)
	if !t.persistence(b, add) {
		t.balance(b, add)
	}
	if l := b.last("cookie"); l != nil && t.proxyMode() == "http" {
		switch {
		case slices.Contains(l.words, "prefix"):
			l.st.Close("the distributor sets a separate cookie, and does not change the application's")
			add("sticky", "true")
		default:
			l.st.Done("")
			add("sticky", site.Mapping(site.Pair{Key: "cookie", Value: site.Quote(l.word(1))}))
		}
	}
	for _, k := range []struct{ name, key string }{{"server", "timeout"}, {"connect", "connect_timeout"}, {"queue", "queue_timeout"}} {
		if l := b.last("timeout", k.name); l != nil {
			if t.proxyMode() == "tcp" && k.name == "server" {
				t.idleLimit(b, l)
				continue
			}
			v, why := duration(l.word(2))
			if why != "" {
				l.st.Missing(why)
				continue
			}
			l.st.Done("")
			add(k.key, v)
		}
	}
	if l := b.last("retries"); l != nil {
		if n, _ := strconv.Atoi(l.word(1)); n == 2 || n == 3 {
			l.st.Done("a request is sent to at most three servers")
		} else {
			l.st.Close("a request is sent to at most three servers")
		}
	}
	add("send_proxy", x.proxy)
	add("lenient_responses", t.lenientResponses(b, x.protocol))
	add("checks", t.checks(b, x.checked))
	add("real_servers", "["+strings.Join(x.list, ", ")+"]")
	return p.Name
}

// lenientResponses returns whether a pool repairs invalid responses, "" if not.
func (t *translator) lenientResponses(b *section, protocol string) string {
	lenient := ""
	for _, name := range []string{"accept-unsafe-violations-in-http-response", "accept-invalid-http-response"} {
		l := b.option(name)
		switch {
		case l == nil:
		case protocol == "h2" || protocol == "h2c" || t.proxyMode() == "tcp":
			l.st.Done("it is for HTTP/1.1")
		default:
			l.st.Done("")
			lenient = "true"
		}
	}
	return lenient
}

// persistence translates a stick table that assigns clients to servers. It reports whether that determines the load balancing method.
func (t *translator) persistence(b *section, add func(key, value string)) bool {
	cookie := b.last("cookie") != nil && t.proxyMode() == "http"
	byAddress := false
	for _, l := range b.all("stick") {
		i := slices.IndexFunc(l.words, func(w string) bool { return w == "on" || w == "match" || w == "store-request" || w == "store-response" })
		key := parseSample(l.word(i + 1))
		switch {
		case i < 0 || slices.Contains(l.words, "if") || slices.Contains(l.words, "unless"):
		case cookie:
			l.st.Done("the cookie keeps clients at their servers")
		case key.fetch == "src" && len(key.converters) == 0:
			l.st.Close("the server depends on a hash of the client's address")
			byAddress = true
		case (key.fetch == "cook" || key.fetch == "res.cook") && t.proxyMode() == "http":
			l.st.Close("a cookie of the distributor keeps clients at their servers")
			add("sticky", "true")
			cookie = true
		}
	}
	if !byAddress || cookie {
		return false
	}
	b.last("balance").done("")
	add("hash", "client")
	return true
}

func (t *translator) balance(b *section, add func(key, value string)) {
	l := b.last("balance")
	if l == nil {
		add("balance", "roundrobin")
		return
	}
	l.st.Done("")
	name, arg, _ := strings.Cut(strings.TrimSuffix(l.word(1), ")"), "(")
	switch name {
	case "roundrobin", "static-rr":
		add("balance", "roundrobin")
	case "leastconn", "random":
	case "source":
		add("hash", "client")
	case "uri":
		if len(l.words) > 2 {
			l.st.Close("all of the path counts")
		}
		add("hash", "path")
	case "hdr":
		add("hash", site.Mapping(site.Pair{Key: "by", Value: "header"}, site.Pair{Key: "name", Value: site.Quote(arg)}))
	case "hash":
		s := parseSample(strings.TrimPrefix(strings.TrimPrefix(strings.Join(l.words[2:], " "), "("), ")"))
		switch s.fetch {
		case "src":
			add("hash", "client")
		case "path":
			add("hash", "path")
		case "hdr":
			add("hash", site.Mapping(site.Pair{Key: "by", Value: "header"}, site.Pair{Key: "name", Value: site.Quote(s.arg)}))
		case "cook":
			add("hash", site.Mapping(site.Pair{Key: "by", Value: "cookie"}, site.Pair{Key: "name", Value: site.Quote(s.arg)}))
		default:
			l.st.Missing("requests are hashed by client, path, a cookie or a header field")
		}
	default:
		l.st.Missing("balance is leastconn instead: Drover has no " + name)
	}
}

// members are the servers of a backend with their common settings.
type members struct {
	list                 []string
	checked              []string // options of the checks of the first one that has any; nil: none
	protocol, tls, proxy string
}

func serversOf(t *translator, b *section, lines []*line) (out members) {
	var standard []string
	var from []*line // of each word in standard
	for x := b; x != nil; x = x.defaults {
		for _, l := range x.lines {
			if l.word(0) == "default-server" {
				standard, from = slices.Concat(l.words[1:], standard), slices.Concat(slices.Repeat([]*line{l}, len(l.words)-1), from)
				l.st.Done("")
			}
		}
	}
	for _, l := range lines {
		at, options := 2, l.words[min(3, len(l.words)):]
		if l.word(0) == "server-template" {
			at, options = 3, l.words[min(4, len(l.words)):]
		}
		address, why := serverAddress(l.word(at))
		if why != "" {
			l.st.Missing(why)
			continue
		}
		l.st.Done("")
		s := serverOptions(t, l, from, standard, options)
		switch {
		case out.list == nil:
			out.protocol, out.tls, out.proxy = s.protocol, s.tls, s.proxy
		case out.protocol != s.protocol || out.proxy != s.proxy:
			l.st.Missing("all servers of a pool have the same protocol: this one needs a pool of its own")
			continue
		case out.tls != s.tls:
			l.st.Close("the TLS settings are the same for all servers of a pool: those of the first apply")
		}
		s.pairs = append([]site.Pair{{Key: "address", Value: site.Quote(address)}}, s.pairs...)
		if len(s.pairs) == 1 {
			out.list = append(out.list, s.pairs[0].Value)
		} else {
			out.list = append(out.list, site.Mapping(s.pairs...))
		}
		if s.check && out.checked == nil {
			out.checked = append([]string{}, slices.Concat(standard, options)...)
		}
	}
	return out
}

// serverAddress returns the address of a real server, or why it cannot be one.
func serverAddress(s string) (address, why string) {
	family, rest, ok := strings.Cut(s, "@")
	if !ok || strings.HasPrefix(s, "/") {
		family, rest = "", s
	}
	switch strings.TrimPrefix(family, "stream+") {
	case "", "ipv4", "ipv6", "tcp", "tcp4", "tcp6":
		s = rest
	case "unix":
		if !strings.HasPrefix(rest, "/") {
			return "", "write the absolute path of the Unix socket"
		}
		s = rest
	case "abns", "abnsz":
		return "", "a distributor connects to Unix sockets by their path: give this one a path"
	default:
		return "", "a distributor reaches servers over TCP and Unix sockets only"
	}
	if strings.HasPrefix(s, "/") {
		return site.SocketPrefix + s, ""
	}
	host, port := s, ""
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.HasSuffix(s, "]") { // also behind an IPv6 address without brackets
		host, port = s[:i], s[i+1:]
	}
	if host = strings.Trim(host, "[]"); strings.Contains(host, ":") {
		if _, err := netip.ParseAddr(host); err != nil {
			return "", fmt.Sprintf("%q is not an address with a port", s)
		}
	}
	if strings.HasPrefix(port, "+") || strings.HasPrefix(port, "-") {
		return "", "write the port: it cannot depend on the listener's"
	}
	if strings.HasPrefix(host, "_") {
		return "", "SRV records are not used: write the names of the servers with their port"
	}
	if port == "" {
		return host, ""
	}
	return net.JoinHostPort(host, port), ""
}

type server struct {
	pairs                []site.Pair
	check                bool
	protocol, tls, proxy string
}

// serverOptions reads what follows the address of a server. standard are the options that apply to all servers, and from their lines.
func serverOptions(t *translator, l *line, from []*line, standard, options []string) (out server) {
	list := slices.Concat(standard, options)
	encrypted, h2, verify := false, false, "required"
	var ca, crt, sni, name string
	set := map[string]string{}
	for i := 0; i < len(list); i++ {
		next := func() string {
			if i++; i < len(list) {
				return list[i]
			}
			return ""
		}
		at := l
		if i < len(standard) {
			at = from[i]
		}
		switch w := list[i]; w {
		case "check":
			out.check = true
		case "no-check":
			out.check = false
		case "weight", "maxconn":
			set[w] = next()
		case "disabled":
			set["weight"] = "0"
		case "enabled":
			delete(set, "weight")
		case "backup":
			set[w] = "true"
		case "ssl":
			encrypted = true
		case "no-ssl":
			encrypted = false
		case "verify":
			verify = next()
		case "ca-file":
			ca = next()
		case "crt":
			crt = next()
		case "sni":
			sni = next()
		case "verifyhost":
			name = next()
		case "send-proxy":
			out.proxy = "v1"
		case "send-proxy-v2":
			out.proxy = "v2"
		case "send-proxy-v2-ssl", "send-proxy-v2-ssl-cn":
			out.proxy = "v2"
			l.st.Close("the PROXY protocol has no fields about TLS")
		case "alpn", "proto":
			h2 = h2 || next() == "h2"
		case "inter", "fastinter", "downinter", "rise", "fall", "port", "addr", "check-sni", "check-alpn", "check-proto": // see checks
			next()
		case "check-ssl", "check-send-proxy", "no-check-ssl", "check-via-socks4":
		case "cookie", "id", "resolvers", "init-addr", "resolve-prefer", "resolve-opts", "resolve-net", "pool-max-conn", "pool-purge-delay", "pool-low-conn", "minconn", "maxqueue", "observe",
			"error-limit", "on-error", "on-marked-down", "on-marked-up", "slowstart", "ciphers", "ciphersuites", "track", "agent-port", "agent-inter", "agent-addr", "agent-send", "ws", "max-reuse",
			"tcp-ut", "namespace", "shard", "log-bufsize", "curves", "sigalgs":
			v := next()
			if w == "track" || w == "slowstart" {
				at.st.Close(w + " " + v + ": Drover has no such setting")
			}
		case "agent-check":
			at.st.Close("agents are not queried: drover-realserver reports the weight")
		case "source", "usesrc", "interface":
			next()
			at.st.Close("the kernel chooses the source address")
		case "ssl-min-ver", "ssl-max-ver", "crl-file":
			next()
		case "force-tlsv12", "force-tlsv13", "no-sslv3", "no-tlsv10", "no-tlsv11", "no-tlsv12", "no-tlsv13", "no-ssl-reuse", "ssl-reuse", "tfo", "no-tfo", "stick", "non-stick", "no-backup", "tls-tickets", "no-tls-tickets", "allow-0rtt", "check-reuse-pool":
		default:
			at.st.Missing("unknown option " + w)
		}
	}
	if w := set["weight"]; w != "" && w != "1" {
		out.pairs = append(out.pairs, site.Pair{Key: "weight", Value: site.Quote(w)})
	}
	if m := set["maxconn"]; m != "" {
		out.pairs = append(out.pairs, site.Pair{Key: "max_connections", Value: site.Quote(m)})
	}
	if set["backup"] != "" {
		out.pairs = append(out.pairs, site.Pair{Key: "backup", Value: "true"})
	}
	switch {
	case encrypted && h2:
		out.protocol = "h2"
	case encrypted:
		out.protocol = "https"
	case h2:
		out.protocol = "h2c"
	}
	if encrypted {
		out.tls = t.serverTLS(l, verify, ca, crt, sni, name)
	}
	return out
}

func (t *translator) serverTLS(l *line, verify, ca, crt, sni, name string) string {
	var pairs []site.Pair
	if s := parseSample(sni); s.fetch == "str" {
		name = cmp.Or(name, strings.Trim(s.arg, `'"`))
	} else if sni != "" && name == "" {
		l.st.Close("the server name cannot depend on the request: write it into server_name")
	}
	if v := t.global.last("ssl-server-verify"); v != nil && v.word(1) == "none" {
		verify = "none"
		v.st.Done("")
	}
	if name == "" && verify != "none" {
		host, _ := serverAddress(l.word(2))
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		name = host
		l.st.Close("the certificate has to have the name " + host + ": HAProxy does not compare names without verifyhost")
	}
	if name != "" {
		pairs = append(pairs, site.Pair{Key: "server_name", Value: site.Quote(name)})
	}
	if verify == "none" {
		pairs = append(pairs, site.Pair{Key: "verify", Value: "false"})
	} else if ca != "" && ca != "@system-ca" {
		if base := t.global.last("ca-base"); base != nil && !strings.HasPrefix(ca, "/") {
			ca = base.word(1) + "/" + ca
			base.st.Done("")
		}
		pairs = append(pairs, site.Pair{Key: "ca", Value: site.Quote(ca)})
	}
	if crt != "" {
		pairs = append(pairs, site.Pair{Key: "cert", Value: site.Quote(crt)}, site.Pair{Key: "key", Value: site.Quote(crt)})
	}
	return site.Mapping(pairs...)
}

// checks returns the health checks of a pool. options are the options of a checked server, nil if none is checked.
func (t *translator) checks(b *section, options []string) string {
	if options == nil {
		return ""
	}
	pairs := []site.Pair{{Key: "type", Value: "tcp"}}
	add := func(key, value string) { pairs = append(pairs, site.Pair{Key: key, Value: value}) }
	find := func(name string) string {
		if i := slices.Index(options, name); i >= 0 && i+1 < len(options) {
			return options[i+1]
		}
		return ""
	}
	encrypted := slices.Contains(options, "check-ssl") || slices.Contains(options, "ssl") && find("port") == ""
	if l := b.option("httpchk"); l != nil {
		l.st.Done("")
		pairs[0].Value = "http"
		if encrypted {
			pairs[0].Value = "https"
			add("verify", "false")
		}
		t.httpCheck(b, l, add)
	} else if encrypted || b.option("ssl-hello-chk") != nil {
		pairs = []site.Pair{{Key: "type", Value: "tls"}, {Key: "verify", Value: "false"}}
		b.option("ssl-hello-chk").done("")
	} else if l := b.option("smtpchk"); l != nil {
		l.st.Done("")
		pairs[0].Value = "smtp"
	}
	for _, name := range []string{"mysql-check", "pgsql-check", "redis-check", "ldap-check", "spop-check"} {
		if l := b.option(name); l != nil {
			l.st.Close("the check accepts any server that accepts connections")
		}
	}
	if l := b.option("tcp-check"); l != nil {
		l.st.Done("")
	}
	for _, l := range b.all("tcp-check") {
		if l.word(1) == "connect" && len(l.words) == 2 {
			l.st.Done("")
		} else {
			l.st.Close("the check accepts any server that accepts connections")
		}
		if l.word(1) == "expect" {
			l.st.Missing("a check of type tcp does not read responses: use a script check in a service of directors")
		}
	}
	for _, k := range []struct{ name, key string }{{"inter", "interval"}, {"fastinter", "fast_interval"}, {"rise", "rise"}, {"fall", "fall"}, {"port", "port"}} {
		v := find(k.name)
		if k.name == "inter" && v == "" {
			v = "2000"
		}
		if v != "" && strings.HasSuffix(k.name, "inter") {
			v, _ = duration(v)
		}
		if k.name == "rise" && v == "" {
			v = "2"
		}
		if v != "" && (k.key != "rise" || v != "2") && (k.key != "fall" || v != "3") {
			add(k.key, v)
		}
	}
	if l := b.last("timeout", "check"); l != nil {
		if v, why := duration(l.word(2)); why == "" {
			l.st.Done("")
			add("timeout", v)
		}
	}
	return "[" + site.Mapping(pairs...) + "]"
}

// httpCheck adds what a check requests, and which responses are good.
func (t *translator) httpCheck(b *section, option *line, add func(key, value string)) {
	method, uri, host := "OPTIONS", "/", ""
	args := option.words[2:]
	switch len(args) {
	case 0:
	case 1:
		uri = args[0]
	default:
		method, uri = args[0], args[1]
		for _, h := range strings.Split(strings.Join(args[2:], " "), "\r\n") { // HTTP/1.1\r\nHost:\ www
			if name, value, ok := strings.Cut(h, ":"); ok && strings.EqualFold(strings.TrimSpace(name), "host") {
				host = strings.TrimSpace(value)
			}
		}
	}
	var fields []string
	for _, l := range b.all("http-check") {
		switch l.word(1) {
		case "send":
			l.st.Done("")
			for i := 2; i < len(l.words); i++ {
				value := l.word(i + 1)
				switch l.words[i] {
				case "meth":
					method = value
				case "uri":
					uri = value
				case "ver":
				case "hdr":
					if i++; strings.EqualFold(value, "host") {
						host = l.word(i + 1)
					} else {
						fields = append(fields, value+": "+l.word(i+1))
					}
				default:
					l.st.Close(l.words[i] + " is not sent")
				}
				i++
			}
		case "expect":
			t.expect(l, add)
		case "disable-on-404", "send-state":
			l.st.Missing("checks have no such setting")
		default:
			l.st.Missing("a check is one request")
		}
	}
	if method != "GET" {
		add("method", site.Quote(method))
	}
	if uri != "/" {
		add("uri", site.Quote(uri))
	}
	if host != "" {
		add("host", site.Quote(host))
	}
	if fields != nil {
		add("headers", quotedList(fields))
	}
}

// quotedList returns a list of strings in YAML.
func quotedList(list []string) string {
	var out []string
	for _, s := range list {
		out = append(out, site.Quote(s))
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// expect reads which responses of a check are good.
func (t *translator) expect(l *line, add func(key, value string)) {
	words := slices.DeleteFunc(slices.Clone(l.words[2:]), func(w string) bool { return w == "" })
	not := len(words) > 0 && words[0] == "!"
	if not {
		words = words[1:]
	}
	if len(words) < 2 || not && !strings.HasSuffix(words[0], "status") {
		l.st.Missing("a check names the responses that are good")
		return
	}
	value := strings.Join(words[1:], " ")
	l.st.Done("")
	if not || words[0] == "rstatus" {
		switch list, why := statuses(words[0], value, not); {
		case why != "":
			l.st.Missing(why)
		case list != "200-399":
			add("status", list)
		}
		return
	}
	switch words[0] {
	case "status":
		add("status", "["+value+"]")
	case "string":
		add("body", site.Quote(site.Value{Match: site.Contains, Text: value}.Expression()))
	case "rstring":
		add("body", site.Quote(value))
	default:
		l.st.Missing(fmt.Sprintf("a check does not compare by %s", words[0]))
	}
}

// statuses returns the statuses from 100 to 599 that match an expression or a list, or all others.
func statuses(how, value string, not bool) (string, string) {
	var e *regexp.Regexp
	if how == "rstatus" {
		var err error
		if e, err = regexp.Compile(value); err != nil {
			return "", "is not an expression of RE2"
		}
	}
	good := func(n int) bool {
		if e != nil {
			return e.MatchString(strconv.Itoa(n)) != not
		}
		return slices.ContainsFunc(strings.Split(value, ","), func(part string) bool {
			low, high, ranged := strings.Cut(part, "-")
			if !ranged {
				high = low
			}
			a, _ := strconv.Atoi(low)
			b, _ := strconv.Atoi(high)
			return a <= n && n <= b
		}) != not
	}
	var out []string
	for n := 100; n < 600; n++ {
		first := n
		for n < 600 && good(n) {
			n++
		}
		switch n - first {
		case 0:
		case 1:
			out = append(out, strconv.Itoa(first))
		default:
			out = append(out, fmt.Sprintf("%d-%d", first, n-1))
		}
	}
	if out == nil {
		return "", "no response has such a status"
	}
	return site.List(out), ""
}
