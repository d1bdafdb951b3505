package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/site"
	"github.com/drover-lb/drover/internal/conf/prefixtree"
)

// socket is an address with the servers that listen on it.
type socket struct {
	address       string
	port          int
	ssl, proxy    bool
	servers       []*server
	defaultServer *server // for names that no server has
	by            *site.Statement
	causes        []site.Cause // why it gets no listener

	forwarded bool         // the listener has forwarded_from
	proxies   site.Proxies // zero unless it also has client_header

	selected    *site.Cond // the result of selectedByName
	namesDiffer string     // how that differs from nginx; "" if it is exact

	ambiguities []site.Ambiguity
	firstFields []site.FirstField
}

// server is a server block on one socket.
type server struct {
	*directive
	scope *scope
	names []string
	reader
	causes []site.Cause // why it is closed

	client          func(site.Cond) site.Cond // turns a condition on a route's client into one on $remote_addr
	verifies        bool                      // it requests client certificates
	needCertificate *directive
}

// listen adds a server to the sockets on which it listens.
func (t *translator) listen(sockets []*socket, block *server) []*socket {
	listens := slices.DeleteFunc(slices.Clone(block.block), func(d *directive) bool { return d.name != "listen" })
	if len(listens) == 0 {
		listens = []*directive{{Place: block.Place, name: "listen", args: []string{"80"}, st: block.st}}
	}
	for _, d := range listens {
		addresses, port, ok := t.listenAddresses(d)
		for i := 0; ok && i < len(addresses); i++ {
			at := slices.IndexFunc(sockets, func(x *socket) bool { return x.address == addresses[i] && x.port == port })
			if at < 0 {
				at, sockets = len(sockets), append(sockets, &socket{address: addresses[i], port: port, by: d.st})
			}
			s := *block
			s.reader = newReader(s.scope)
			s.used["listen"] = true
			sockets[at].add(&s, d)
		}
	}
	return sockets
}

// add adds a server with the options of its listen directive.
func (x *socket) add(s *server, listen *directive) {
	listen.st.Done("")
	x.servers = append(x.servers, s)
	x.defaultServer = cmp.Or(x.defaultServer, s)
	x.ssl = x.ssl || s.take("ssl").arg(0) == "on"
	for _, option := range listen.args[1:] {
		switch name, _, _ := strings.Cut(option, "="); name {
		case "ssl":
			x.ssl = true
		case "default_server", "default":
			x.defaultServer = s
		case "proxy_protocol":
			x.proxy = true
		case "http2", "ipv6only":
		case "spdy", "reuseport", "deferred", "backlog", "fastopen", "so_keepalive", "rcvbuf", "sndbuf", "bind":
			listen.st.Differs(name + " is not carried over")
		default:
			x.causes = append(x.causes, site.Cause{By: listen.st, Err: fmt.Errorf("unknown option %s", name)})
		}
	}
}

// listenAddresses reads the address of listen. If it gets no listener, it records why.
func (t *translator) listenAddresses(d *directive) (addresses []string, port int, ok bool) {
	s := d.arg(0)
	switch {
	case slices.Contains(d.args, "quic") || slices.Contains(d.args, "http3"):
		d.st.Omit(omitted["http3"])
		return nil, 0, false
	case slices.Contains(d.args, "udp") || strings.HasPrefix(s, site.SocketPrefix):
		cause := site.Cause{By: d.st, Err: errors.New("a distributor listens only on TCP ports; directors balance UDP")}
		t.site.Closures = append(t.site.Closures, site.Closure{Subject: d.summary(), Effect: "now has no listener", Causes: []site.Cause{cause}})
		return nil, 0, false
	}
	host, portText := s, "80"
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.HasSuffix(s, "]") {
		host, portText = s[:i], s[i+1:]
	} else if strings.Trim(s, "0123456789-") == "" {
		host, portText = "*", s
	}
	port, err := strconv.Atoi(portText)
	if err != nil || port < 1 || port > 65535 {
		t.site.CloseListener(&site.Listener{}, site.Cause{By: d.st, Err: fmt.Errorf("%q is not a port from 1 to 65535", portText)})
		return nil, 0, false
	}
	a, err := netip.ParseAddr(cmp.Or(map[string]string{"*": "0.0.0.0", "localhost": "127.0.0.1"}[host], strings.Trim(host, "[]")))
	if err != nil {
		err = fmt.Errorf("%q is not an IP address; replace the name by its address", host)
		t.site.CloseListener(&site.Listener{Addresses: []string{host}, Port: port}, site.Cause{By: d.st, Err: err})
		return nil, 0, false
	}
	if a == netip.IPv6Unspecified() && slices.Contains(d.args, "ipv6only=off") {
		addresses = []string{"0.0.0.0"}
		t.site.AddCaveat(site.MappedAddresses)
	}
	return append(addresses, a.String()), port, true
}

// httpListener completes a listener of http. It returns the reasons to have none.
func (t *translator) httpListener(l *site.Listener) []site.Cause {
	x := t.socket
	for _, s := range x.servers {
		s.used["server_name"] = true
		for _, d := range s.block {
			if d.name == "server_name" {
				s.names = append(s.names, d.args...)
				d.st.Done("")
			}
		}
	}
	if x.ssl {
		t.tls(l)
	}
	t.clients(l)
	t.connectionLimit(l)
	l.HeaderLimit = t.headerLimit()
	l.MaxConnectionAge = x.defaultServer.take("keepalive_time").timeout()
	age := x.defaultServer.scope.last("keepalive_time")
	if slices.ContainsFunc(x.servers, func(s *server) bool { return s.scope.last("keepalive_time") != age }) {
		age.statement().Differs(differing["keepalive_time"])
	}
	memo := map[*server]site.Rules{}
	rules := func(s *server) site.Rules {
		if memo[s] == nil {
			memo[s] = t.serve(s)
		}
		return memo[s]
	}
	l.Rules = rules(x.defaultServer)
	for _, n := range slices.Backward(x.hostNames()) {
		l.Rules = site.If(n.condition(), rules(n.server), l.Rules)
	}
	if x.ssl {
		l.Rules = t.rejectHandshakes(l.Rules)
	}
	return nil
}

// serve returns the rules for the requests to a server.
func (t *translator) serve(s *server) site.Rules {
	t.server, t.budget = s, maxSteps
	if s.causes != nil {
		return site.CloseFor(s.causes)
	}
	for name := range rewriteModule {
		s.used[name] = !t.top.has(name)
	}
	s.used["location"] = !t.top.has("location")
	st := state{scope: s.scope}
	rules := t.run(s.block, st, t.locate)
	if d := s.needCertificate; d != nil {
		verified := site.Test(site.KeyCertificate, "", site.Value{Match: site.Present})
		rules = site.If(verified.Not(), t.respond(st, d, site.Answer{Status: 400}), rules)
	}
	return t.refuseMisdirected(s, rules)
}

// hostName is a name of a server, or several that can be tested together.
type hostName struct {
	values []site.Value // nil for requests without a Host field
	server *server
}

func (n hostName) condition() site.Cond {
	switch {
	case n.values == nil:
		return site.Test(site.KeyHeader, "Host", site.Value{Match: site.Present}).Not()
	case n.values[0].Match == site.Regexp:
		return site.MatchPCRE(n.values[0].Text, n.server.st, func(v site.Value) site.Cond { return testHost(v) })
	}
	return testHost(n.values...)
}

// testHost returns the condition that $host matches one of the values.
func testHost(values ...site.Value) site.Cond {
	var names, expressions []site.Value
	for _, v := range values {
		if (v.Match == site.Exact || v.Match == site.Below) && site.IsHostName(v.Text) {
			names = append(names, v)
		} else if v.Match == site.Exact && strings.HasPrefix(v.Text, "[") {
			names = append(names, site.Value{Text: strings.Trim(v.Text, "[]")})
		} else {
			expressions = append(expressions, site.HostField(v))
		}
	}
	return site.Test(site.KeyHost, "", names...).Or(site.Test(site.KeyHeader, "Host", expressions...))
}

// hostValues returns what a server name or a key of a map with hostnames matches.
func hostValues(name string) []site.Value {
	if e, ok := strings.CutPrefix(name, "~"); ok {
		return []site.Value{{Match: site.Regexp, Text: e}}
	}
	name = strings.ToLower(name)
	if rest, ok := strings.CutSuffix(name, ".*"); ok {
		return []site.Value{{Match: site.Begins, Text: rest + "."}}
	}
	if rest, ok := strings.CutPrefix(name, "*."); ok {
		return []site.Value{{Match: site.Below, Text: rest}}
	}
	if rest, ok := strings.CutPrefix(name, "."); ok {
		return []site.Value{{Text: rest}, {Match: site.Below, Text: rest}}
	}
	return []site.Value{{Text: name}}
}

// compareNames orders patterns as nginx tries them: exact names, the longest leading and trailing wildcards, then expressions.
func compareNames(a, b site.Value) int {
	rank := map[site.Match]int{site.Exact: 0, site.Below: 1, site.Begins: 2, site.Regexp: 3}
	if a.Match == b.Match && (a.Match == site.Below || a.Match == site.Begins) {
		return len(b.Text) - len(a.Text)
	}
	return rank[a.Match] - rank[b.Match]
}

// hostNames returns the names that select a server other than the default one, in the order in which nginx tries them.
func (x *socket) hostNames() (out []hostName) {
	var all []hostName
	seen := map[site.Value]bool{{Text: "_"}: true, {}: true}
	for _, s := range x.servers {
		for _, name := range s.names {
			for _, v := range hostValues(name) {
				if !seen[v] {
					seen[v], all = true, append(all, hostName{[]site.Value{v}, s})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b hostName) int { return compareNames(a.values[0], b.values[0]) })
	out = joinNames(all)
	for i := len(out) - 1; i >= 0; i-- {
		if out[i].server == x.defaultServer && !slices.ContainsFunc(out[i+1:], out[i].overlaps) {
			out = slices.Delete(out, i, i+1)
		}
	}
	i := slices.IndexFunc(x.servers, func(s *server) bool { return s.names == nil || slices.Contains(s.names, "") })
	if i >= 0 && x.servers[i] != x.defaultServer {
		out = append(out, hostName{server: x.servers[i]})
	}
	return out
}

// joinNames joins the ordered names of each server, unless a name of another server in between could match, too.
func joinNames(all []hostName) (out []hostName) {
	last := map[*server]int{}
	var byEnding prefixtree.Tree[int] // positions in out by reversed name
	for _, n := range all {
		v := n.values[0]
		key := []byte("." + v.Text)
		slices.Reverse(key)
		at, joins := last[n.server]
		switch v.Match {
		case site.Exact: // they come first, and differ from each other
		case site.Below:
			byEnding.Related(string(key), func(i *int) { joins = joins && (*i <= at || !n.overlaps(out[*i])) })
		default:
			joins = joins && v.Match != site.Regexp && !slices.ContainsFunc(out[at+1:], n.overlaps)
		}
		if joins {
			out[at].values = append(out[at].values, v)
		} else {
			at, out = len(out), append(out, n)
		}
		last[n.server] = at
		*byEnding.At(string(key) + strconv.Itoa(int(v.Match))) = at
	}
	return out
}

func (n hostName) overlaps(other hostName) bool {
	isRegexp := func(v site.Value) bool { return v.Match == site.Regexp }
	return slices.ContainsFunc(n.values, isRegexp) || slices.ContainsFunc(other.values, isRegexp) ||
		site.Atom{Key: site.KeyHost, Values: n.values}.Overlaps(site.Atom{Key: site.KeyHost, Values: other.values})
}
