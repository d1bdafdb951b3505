package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/conf/prefixtree"
)

// socket is an address with the servers that listen on it.
type socket struct {
	address       string
	port          int
	ssl, proxy    bool
	servers       []*server
	defaultServer *server // for names that no server has
	by            *proxymodel.Statement
	causes        []proxymodel.Cause // why it gets no listener

	forwarded bool               // the listener has forwarded_from
	proxies   proxymodel.Proxies // zero unless it also has client_header

	selected    *proxymodel.Cond // the result of selectedByName
	namesDiffer string           // how that differs from nginx; "" if it is exact

	ambiguities []proxymodel.Ambiguity
	firstFields []proxymodel.FirstField
}

// server is a server block on one socket.
type server struct {
	*directive
	scope *scope
	names []string
	reader
	causes []proxymodel.Cause // why it is closed

	client          func(proxymodel.Cond) proxymodel.Cond // turns a condition on a route's client into one on $remote_addr
	verifies        bool                                  // it requests client certificates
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
			x.causes = append(x.causes, proxymodel.Cause{By: listen.st, Err: fmt.Errorf("unknown option %s", name)})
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
	case slices.Contains(d.args, "udp") || strings.HasPrefix(s, distconf.SocketPrefix):
		cause := proxymodel.Cause{By: d.st, Err: errors.New("a distributor listens only on TCP ports; directors balance UDP")}
		t.site.Closures = append(t.site.Closures, proxymodel.Closure{Subject: d.summary(), Effect: "now has no listener",
			Causes: []proxymodel.Cause{cause}})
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
		t.site.CloseListener(&proxymodel.Listener{}, proxymodel.Cause{By: d.st, Err: fmt.Errorf("%q is not a port from 1 to 65535", portText)})
		return nil, 0, false
	}
	a, err := netip.ParseAddr(cmp.Or(map[string]string{"*": "0.0.0.0", "localhost": "127.0.0.1"}[host], strings.Trim(host, "[]")))
	if err != nil {
		err = fmt.Errorf("%q is not an IP address; replace the name by its address", host)
		t.site.CloseListener(&proxymodel.Listener{Addresses: []string{host}, Port: port}, proxymodel.Cause{By: d.st, Err: err})
		return nil, 0, false
	}
	if a == netip.IPv6Unspecified() && slices.Contains(d.args, "ipv6only=off") {
		addresses = []string{"0.0.0.0"}
		t.site.AddCaveat(proxymodel.MappedAddresses)
	}
	return append(addresses, a.String()), port, true
}

// httpListener completes a listener of http. It returns the reasons to have none.
func (t *translator) httpListener(l *proxymodel.Listener) []proxymodel.Cause {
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
	memo := map[*server]proxymodel.Rules{}
	rules := func(s *server) proxymodel.Rules {
		if memo[s] == nil {
			memo[s] = t.serve(s)
		}
		return memo[s]
	}
	l.Rules = rules(x.defaultServer)
	for _, n := range slices.Backward(x.hostNames()) {
		l.Rules = proxymodel.If(n.condition(), rules(n.server), l.Rules)
	}
	if x.ssl {
		l.Rules = t.rejectHandshakes(l.Rules)
	}
	return nil
}

// serve returns the rules for the requests to a server.
func (t *translator) serve(s *server) proxymodel.Rules {
	t.server, t.budget = s, maxSteps
	if s.causes != nil {
		return proxymodel.CloseFor(s.causes)
	}
	for name := range rewriteModule {
		s.used[name] = !t.top.has(name)
	}
	s.used["location"] = !t.top.has("location")
	st := state{scope: s.scope}
	rules := t.run(s.block, st, t.locate)
	if d := s.needCertificate; d != nil {
		verified := proxymodel.Test(proxymodel.KeyCertificate, "", proxymodel.Value{Match: proxymodel.Present})
		rules = proxymodel.If(verified.Not(), t.respond(st, d, proxymodel.Answer{Status: 400}), rules)
	}
	return t.refuseMisdirected(s, rules)
}

// hostName is a name of a server, or several that can be tested together.
type hostName struct {
	values []proxymodel.Value // nil for requests without a Host field
	server *server
}

func (n hostName) condition() proxymodel.Cond {
	switch {
	case n.values == nil:
		return proxymodel.Test(proxymodel.KeyHeader, "Host", proxymodel.Value{Match: proxymodel.Present}).Not()
	case n.values[0].Match == proxymodel.Regexp:
		return proxymodel.MatchPCRE(n.values[0].Text, n.server.st, func(v proxymodel.Value) proxymodel.Cond { return testHost(v) })
	}
	return testHost(n.values...)
}

// testHost returns the condition that $host matches one of the values.
func testHost(values ...proxymodel.Value) proxymodel.Cond {
	var names, expressions []proxymodel.Value
	for _, v := range values {
		if (v.Match == proxymodel.Exact || v.Match == proxymodel.Below) && proxymodel.IsHostName(v.Text) {
			names = append(names, v)
		} else if v.Match == proxymodel.Exact && strings.HasPrefix(v.Text, "[") {
			names = append(names, proxymodel.Value{Text: strings.Trim(v.Text, "[]")})
		} else {
			expressions = append(expressions, proxymodel.HostField(v))
		}
	}
	return proxymodel.Test(proxymodel.KeyHost, "", names...).Or(proxymodel.Test(proxymodel.KeyHeader, "Host", expressions...))
}

// hostValues returns what a server name or a key of a map with hostnames matches.
func hostValues(name string) []proxymodel.Value {
	if e, ok := strings.CutPrefix(name, "~"); ok {
		return []proxymodel.Value{{Match: proxymodel.Regexp, Text: e}}
	}
	name = strings.ToLower(name)
	if rest, ok := strings.CutSuffix(name, ".*"); ok {
		return []proxymodel.Value{{Match: proxymodel.Begins, Text: rest + "."}}
	}
	if rest, ok := strings.CutPrefix(name, "*."); ok {
		return []proxymodel.Value{{Match: proxymodel.Below, Text: rest}}
	}
	if rest, ok := strings.CutPrefix(name, "."); ok {
		return []proxymodel.Value{{Text: rest}, {Match: proxymodel.Below, Text: rest}}
	}
	return []proxymodel.Value{{Text: name}}
}

// compareNames orders patterns as nginx tries them: exact names, the longest leading and trailing wildcards, then expressions.
func compareNames(a, b proxymodel.Value) int {
	rank := map[proxymodel.Match]int{proxymodel.Exact: 0, proxymodel.Below: 1, proxymodel.Begins: 2, proxymodel.Regexp: 3}
	if a.Match == b.Match && (a.Match == proxymodel.Below || a.Match == proxymodel.Begins) {
		return len(b.Text) - len(a.Text)
	}
	return rank[a.Match] - rank[b.Match]
}

// hostNames returns the names that select a server other than the default one, in the order in which nginx tries them.
func (x *socket) hostNames() (out []hostName) {
	var all []hostName
	seen := map[proxymodel.Value]bool{{Text: "_"}: true, {}: true}
	for _, s := range x.servers {
		for _, name := range s.names {
			for _, v := range hostValues(name) {
				if !seen[v] {
					seen[v], all = true, append(all, hostName{[]proxymodel.Value{v}, s})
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
		case proxymodel.Exact: // they come first, and differ from each other
		case proxymodel.Below:
			byEnding.Related(string(key), func(i *int) { joins = joins && (*i <= at || !n.overlaps(out[*i])) })
		default:
			joins = joins && v.Match != proxymodel.Regexp && !slices.ContainsFunc(out[at+1:], n.overlaps)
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
	isRegexp := func(v proxymodel.Value) bool { return v.Match == proxymodel.Regexp }
	return slices.ContainsFunc(n.values, isRegexp) || slices.ContainsFunc(other.values, isRegexp) ||
		proxymodel.Atom{Key: proxymodel.KeyHost, Values: n.values}.Overlaps(proxymodel.Atom{Key: proxymodel.KeyHost, Values: other.values})
}
