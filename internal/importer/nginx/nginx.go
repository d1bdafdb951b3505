package nginx

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// Read translates the file or directory at path.
func Read(path string) (*site.Site, error) {
	l, list, err := open(path)
	if err != nil {
		return nil, err
	}
	t := &translator{loader: l, site: &site.Site{Source: path}, tables: map[string]*table{}, upstreams: map[string]*directive{}, pools: map[string]string{}, sections: map[*directive]*site.Section{}, warned: map[*server]bool{}, pages: map[*directive]bool{}}
	t.read(list)
	return t.site, nil
}

// translator turns directives into a site.
type translator struct {
	*loader
	site      *site.Site
	http      *scope
	tables    map[string]*table
	upstreams map[string]*directive
	pools     map[string]string // names of pools by what they are made from
	sections  map[*directive]*site.Section

	pages      map[*directive]bool // locations of error pages
	warned     map[*server]bool    // that they have no certificate
	listener   *socket             // whose rules are being made
	serverName string
	budget     int          // of combinations
	idle       []*directive // time limits of connections that are not HTTP
}

// socket is an address with the servers that listen there.
type socket struct {
	address    string
	port       int
	ssl, proxy bool
	stream     bool
	servers    []*server
	standard   *server // for names that no server has
	from       []*site.Section
}

// server is a server block.
type server struct {
	*directive
	scope *scope
	names []string
}

// note gives each directive of a block a statement, in a section of its own for each inner block that a part of the result is made from.
func (t *translator) note(list []*directive, section *site.Section) {
	for _, d := range list {
		in := section
		switch d.name {
		case "server", "location", "upstream", "if", "map", "geo":
			if d.braces && (d.name != "if" || section == nil) && d.name != "map" && d.name != "geo" {
				in = t.site.Section(d.Place, d.String())
			}
		}
		if in == nil {
			in = t.site.Section(d.Place, "settings for all servers")
			section = in
		}
		d.st = in.Add(d.Place, d.String())
		t.sections[d] = in
		if !slices.Contains([]string{"types", "map", "geo", "split_clients"}, d.name) { // their lines are not directives
			t.note(d.block, in)
		}
		if why := t.missing[d]; why != "" {
			d.st.Missing(why)
		}
	}
}

var mainContext = []string{"http", "stream", "events", "mail"}

func (t *translator) read(list []*directive) {
	t.note(list, nil)
	// A file may have only what the main one includes in http, or in a server.
	http := &scope{}
	var stream []*directive
	var locations []*directive
	for _, d := range list {
		switch {
		case d.name == "http":
			http.block = append(http.block, d.block...)
		case d.name == "stream":
			stream = append(stream, d.block...)
		case d.name == "location":
			locations = append(locations, d)
		case !slices.Contains(mainContext, d.name):
			http.block = append(http.block, d)
		}
	}
	t.http = http
	for _, d := range slices.Concat(http.block, stream) {
		switch d.name {
		case "map", "geo", "split_clients":
			name, table := readTable(d)
			t.tables[name] = table
		case "upstream":
			t.upstreams[d.arg(0)] = d
		}
	}
	var sockets []*socket
	for _, d := range http.block {
		if d.name == "server" && d.braces {
			sockets = t.listen(sockets, &server{directive: d, scope: &scope{outer: http, block: d.block}}, false)
		}
	}
	if len(locations) > 0 { // of a server that is elsewhere
		d := &directive{Place: locations[0].Place, name: "server", block: locations, braces: true}
		t.sections[d] = t.sections[locations[0]]
		sockets = t.listen(sockets, &server{directive: d, scope: &scope{outer: http, block: d.block}}, false)
	}
	for _, d := range stream {
		if d.name == "server" && d.braces {
			sockets = t.listen(sockets, &server{directive: d, scope: &scope{outer: &scope{block: stream}, block: d.block}}, true)
		}
	}
	for _, s := range sockets {
		t.socket(s)
	}
	t.timeouts()
	t.accessLog()
	var finish func([]*directive)
	finish = func(list []*directive) {
		for _, d := range list {
			t.untranslated(d)
			finish(d.block)
		}
	}
	finish(list)
}

// listen adds a server to the sockets that it listens at.
func (t *translator) listen(sockets []*socket, s *server, stream bool) []*socket {
	for _, d := range s.block {
		if d.name == "server_name" {
			s.names = append(s.names, d.args...)
			d.st.Done("")
		}
	}
	var listens []*directive
	for _, d := range s.block {
		if d.name == "listen" {
			listens = append(listens, d)
		}
	}
	if listens == nil {
		listens = []*directive{{Place: s.Place, name: "listen", args: []string{"80"}}}
	}
	for _, d := range listens {
		address, port, why := listenAddress(d.arg(0))
		if slices.Contains(d.args, "udp") {
			why = "UDP is not balanced here: use a service of directors"
		} else if slices.Contains(d.args, "quic") || slices.Contains(d.args, "http3") {
			why = "HTTP/3 is not supported: clients use HTTP/2"
		}
		if why != "" {
			d.st.Missing(why)
			continue
		}
		i := slices.IndexFunc(sockets, func(x *socket) bool { return x.address == address && x.port == port })
		if i < 0 {
			i = len(sockets)
			sockets = append(sockets, &socket{address: address, port: port, stream: stream})
		}
		x := sockets[i]
		x.servers = append(x.servers, s)
		x.from = append(x.from, t.sections[s.directive])
		for _, option := range d.args[min(1, len(d.args)):] {
			switch name, _, _ := strings.Cut(option, "="); name {
			case "ssl":
				x.ssl = true
			case "default_server", "default":
				x.standard = s
			case "proxy_protocol":
				x.proxy = true
			case "http2", "spdy", "reuseport", "deferred", "backlog", "fastopen", "ipv6only", "so_keepalive", "rcvbuf", "sndbuf", "setfib", "accept_filter", "bind":
			default:
				d.st.Missing("unknown option " + option)
			}
		}
		if on := own(s.block, "ssl"); on != nil && on.arg(0) == "on" {
			x.ssl = true
			on.st.Done("")
		}
		d.st.Done("")
	}
	return sockets
}

// listenAddress reads the argument of listen.
func listenAddress(s string) (address string, port int, why string) {
	if strings.HasPrefix(s, "unix:") {
		return "", 0, "a distributor listens at TCP ports only"
	}
	if n, err := strconv.Atoi(s); err == nil {
		return checkedPort("0.0.0.0", n)
	}
	host, p := s, "80"
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.HasSuffix(s, "]") {
		host, p = s[:i], s[i+1:]
	}
	n, err := strconv.Atoi(p)
	if err != nil {
		return "", 0, fmt.Sprintf("%q is not a port", p)
	}
	switch host = strings.Trim(host, "[]"); host {
	case "*", "":
		host = "0.0.0.0"
	case "localhost":
		host = "127.0.0.1"
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return "", 0, fmt.Sprintf("%q is not an address: write the address of the name", host)
	}
	return checkedPort(a.String(), n)
}

func checkedPort(address string, n int) (string, int, string) {
	if n < 1 || n > 65535 {
		return "", 0, fmt.Sprintf("%d is not a port", n)
	}
	return address, n, ""
}

// socket makes a listener with the rules of all of its servers.
func (t *translator) socket(x *socket) {
	if x.standard == nil {
		x.standard = x.servers[0]
	}
	l := &site.Listener{Address: x.address, Port: x.port, Protocol: "http", From: x.from}
	t.listener = x
	if x.stream {
		t.streamSocket(x, l)
		return
	}
	if x.ssl {
		l.Protocol = "https"
		l.Keys = append(l.Keys, site.Pair{Key: "certificates", Value: t.certificates(x)})
		t.tlsSettings(x, l)
		t.clientAuth(x, l)
	}
	t.connectionLimit(x, l)
	t.clients(x, l)
	rules := t.server(x.standard)
	names := x.hostNames()
	for _, n := range slices.Backward(names) {
		rules = site.Choose(site.If(site.Atom{Key: "host", Values: n.values}), t.server(n.server), rules)
	}
	l.Rules = rules
	t.site.Listeners = append(t.site.Listeners, l)
}

// named are names of one server, in the order in which nginx looks for them.
type named struct {
	values []site.Value
	server *server
	class  int // exact names, then names below, then beginnings, then expressions
}

func (x *socket) hostNames() []named {
	var list []named
	for _, s := range x.servers {
		for _, name := range s.names {
			for _, v := range hostValues(name) {
				class := map[site.Match]int{site.Exact: 0, site.Below: 1, site.Begins: 2, site.Regexp: 3}[v.Match]
				if !slices.ContainsFunc(list, func(n named) bool { return n.values[0] == v }) {
					list = append(list, named{[]site.Value{v}, s, class})
				}
			}
		}
	}
	slices.SortStableFunc(list, func(a, b named) int {
		if a.class != b.class || a.class == 3 {
			return a.class - b.class
		}
		if a.class == 0 {
			return 0
		}
		return len(b.values[0].Text) - len(a.values[0].Text)
	})
	// Names of the same server are one condition, unless a name of another server that comes between them could match, too.
	var out []named
	for _, n := range list {
		at := -1
		for i := len(out) - 1; i >= 0; i-- {
			if out[i].server == n.server {
				at = i
				break
			}
			if overlap(out[i].values, n.values) {
				break
			}
		}
		if at < 0 {
			out = append(out, n)
		} else {
			out[at].values = append(slices.Clone(out[at].values), n.values...)
		}
	}
	// The names of the standard server need no condition if no later one matches them.
	for i := len(out) - 1; i >= 0; i-- {
		if out[i].server == x.standard && !slices.ContainsFunc(out[i+1:], func(n named) bool { return overlap(n.values, out[i].values) }) {
			out = slices.Delete(out, i, i+1)
		}
	}
	return out
}

func overlap(a, b []site.Value) bool {
	return site.Atom{Key: "host", Values: a}.Overlaps(site.Atom{Key: "host", Values: b})
}

// certificates returns the certificates of all servers of a socket, starting with the default server.
func (t *translator) certificates(x *socket) string {
	var out []string
	for _, s := range slices.Concat([]*server{x.standard}, x.servers) {
		certs, keys := s.scope.all("ssl_certificate"), s.scope.all("ssl_certificate_key")
		for i, c := range certs {
			if i >= len(keys) {
				c.st.Missing("ssl_certificate_key is missing")
				continue
			}
			if strings.Contains(c.arg(0)+keys[i].arg(0), "$") {
				c.st.Missing("a distributor reads all certificates at its start: list them")
				keys[i].st.Missing("a distributor reads all certificates at its start: list them")
				continue
			}
			c.st.Done("")
			keys[i].st.Done("")
			pair := site.Mapping(site.Pair{Key: "cert", Value: site.Quote(t.path(c.arg(0)))}, site.Pair{Key: "key", Value: site.Quote(t.path(keys[i].arg(0)))})
			if !slices.Contains(out, pair) {
				out = append(out, pair)
			}
		}
	}
	if out == nil {
		if !t.warned[x.standard] {
			t.sections[x.standard.directive].Add(x.standard.Place, "ssl_certificate").Missing("the configuration names no certificate: replace fullchain.pem and privkey.pem")
			t.warned[x.standard] = true
		}
		out = []string{"{cert: fullchain.pem, key: privkey.pem}"}
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// path returns the name of a file: relative ones are from the directory of the main file.
func (t *translator) path(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	if abs, err := filepath.Abs(filepath.Join(t.root, p)); err == nil {
		return abs
	}
	return p
}

// tlsSettings compares versions and ciphers with what a distributor does.
func (t *translator) tlsSettings(x *socket, l *site.Listener) {
	for _, s := range x.servers {
		t.stapling(s)
		if d := s.scope.last("ssl_protocols"); d != nil {
			switch old, v12, v13 := slices.ContainsFunc(d.args, func(v string) bool { return v != "TLSv1.2" && v != "TLSv1.3" }), slices.Contains(d.args, "TLSv1.2"), slices.Contains(d.args, "TLSv1.3"); {
			case old:
				d.st.Close("only TLS 1.2 and 1.3 are accepted")
			case v12 && v13:
				d.st.Done("")
			case v12:
				d.st.Close("TLS 1.3 is accepted, too")
			default:
				d.st.Close("TLS 1.2 is accepted, too")
			}
		}
		for _, name := range []string{"ssl_ciphers", "ssl_ecdh_curve", "ssl_conf_command"} {
			if d := s.scope.last(name); d != nil {
				d.st.Done("a distributor chooses secure ones itself")
			}
		}
		if d := s.scope.last("ssl_session_tickets"); d != nil {
			if d.arg(0) == "off" {
				d.st.Done("sessions still resume; the distributor changes the keys of tickets each day by itself")
			} else {
				d.st.Done("")
			}
		}
	}
}

// clients reads from where headers of other proxies are believed.
func (t *translator) clients(x *socket, l *site.Listener) {
	var networks []string
	header := "X-Real-IP"
	for _, s := range x.servers {
		if d := s.scope.last("real_ip_header"); d != nil {
			header = d.arg(0)
		}
	}
	usable := strings.EqualFold(header, "X-Forwarded-For") || strings.EqualFold(header, "proxy_protocol")
	for _, s := range x.servers {
		for _, d := range s.scope.all("set_real_ip_from") {
			p, err := parseNetwork(d.arg(0))
			switch {
			case err != nil:
				d.st.Missing("write the network: a distributor takes no names here")
			case !usable:
				d.st.Missing("the client's address is taken from X-Forwarded-For and the PROXY protocol only, not from " + header)
			default:
				d.st.Done("")
				if !slices.Contains(networks, p.String()) {
					networks = append(networks, p.String())
				}
			}
		}
		for _, name := range []string{"real_ip_header", "real_ip_recursive"} {
			if d := s.scope.last(name); d != nil && s.scope.last("set_real_ip_from") == nil {
				d.st.Done("set_real_ip_from is missing, so it has no effect")
			} else if d != nil && usable {
				d.st.Done("")
			} else if d != nil {
				d.st.Missing("the client's address is taken from X-Forwarded-For and the PROXY protocol only")
			}
		}
	}
	if x.proxy {
		from := networks
		if from == nil {
			from = []string{"0.0.0.0/0", "::/0"}
		}
		l.Keys = append(l.Keys, site.Pair{Key: "proxy_from", Value: site.List(from)})
	}
	if networks != nil && strings.EqualFold(header, "X-Forwarded-For") {
		l.Keys = append(l.Keys, site.Pair{Key: "forwarded_from", Value: site.List(networks)})
	}
}

// timeouts translates the timeouts of clients, which are the same for all listeners.
func (t *translator) timeouts() {
	var out []site.Pair
	add := func(key string, list []*directive) {
		longest := int64(-1)
		var all []*directive
		for _, d := range list {
			n, why := milliseconds(d.arg(0))
			if why != "" {
				d.st.Missing(why)
				continue
			}
			all = append(all, d)
			longest = max(longest, n)
		}
		value, why := site.Milliseconds(longest)
		for _, d := range all {
			if n, _ := milliseconds(d.arg(0)); why != "" {
				d.st.Missing(why)
			} else if n != longest {
				d.st.Close("all listeners have the same time limits for clients: " + key + " is " + value)
			} else {
				d.st.Done("")
			}
		}
		if value != "" {
			out = append(out, site.Pair{Key: key, Value: value})
		}
	}
	add("request", t.allLevels("client_header_timeout"))
	add("keep_alive", t.allLevels("keepalive_timeout"))
	add("client", slices.Concat(t.allLevels("client_body_timeout"), t.allLevels("send_timeout")))
	add("tunnel", t.idle)
	if out != nil {
		t.site.Top = append(t.site.Top, site.Pair{Key: "timeouts", Value: site.Mapping(out...)})
	}
}

// combined is the format of that name.
const combined = `$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"`

// accessLog translates where requests are logged: in one place for all listeners.
func (t *translator) accessLog() {
	path := ""
	for _, d := range t.allLevels("access_log") {
		to := d.arg(0)
		switch {
		case to == "off":
			d.st.Done("")
			continue
		case strings.HasPrefix(to, "syslog:"), to == "/dev/stdout", to == "/dev/stderr", to == "/proc/self/fd/1":
			to = "-"
		case strings.Contains(to, "$"):
			d.st.Missing("the name of the file cannot depend on the request")
			continue
		default:
			to = t.path(to)
		}
		if path == "" {
			path = to
		}
		if to != path {
			d.st.Close("requests of all listeners are logged to " + path)
		} else {
			d.st.Done("")
		}
	}
	for _, d := range t.allLevels("log_format") {
		if !slices.ContainsFunc(t.allLevels("access_log"), func(l *directive) bool { return l.arg(1) == d.arg(0) }) {
			d.st.Done("no log uses it")
			continue
		}
		if strings.Join(strings.Fields(strings.Join(d.args[min(1, len(d.args)):], "")), " ") == combined {
			d.st.Done("")
			continue
		}
		d.st.Close("lines have the combined format; format: json has all there is")
	}
	if path != "" {
		t.site.Top = append(t.site.Top, site.Pair{Key: "distributor", Value: "{access_log: " + site.Mapping(site.Pair{Key: "path", Value: site.Quote(path)}, site.Pair{Key: "format", Value: "combined"}) + "}"})
	}
}

// allLevels returns all directives of that name: first from http, then from servers and locations.
func (t *translator) allLevels(name string) (out []*directive) {
	var walk func([]*directive, bool)
	walk = func(list []*directive, upstream bool) {
		for _, d := range list {
			if d.name == name && !upstream {
				out = append(out, d)
			}
		}
		for _, d := range list {
			walk(d.block, d.name == "upstream")
		}
	}
	walk(t.http.block, false)
	return out
}

// duration reads a time of nginx as a distributor's file has it.
func duration(s string) (string, string) {
	n, why := milliseconds(s)
	if why != "" {
		return "", why
	}
	return site.Milliseconds(n)
}

func seconds(s string) (int64, string) {
	n, why := milliseconds(s)
	return n / 1000, why
}

var timeUnits = map[string]int64{"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000, "M": 2_592_000_000, "y": 31_536_000_000, "": 1000}

var timePart = regexp.MustCompile(`^(\d{1,12})(ms|[smhdwMy]?) *`)

// milliseconds reads a time of nginx, such as 1m30s, in seconds unless it has a unit.
func milliseconds(s string) (total int64, why string) {
	for rest := s; rest != "" || s == ""; {
		m := timePart.FindStringSubmatch(rest)
		if m == nil {
			return 0, fmt.Sprintf("%q is not a time", s)
		}
		n, _ := strconv.ParseInt(m[1], 10, 64)
		total += n * timeUnits[m[2]]
		rest = rest[len(m[0]):]
	}
	return total, ""
}
