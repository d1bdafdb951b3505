package nginx

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

var (
	errRealIP = errors.New("routes see another client address than nginx: a distributor takes it from a header field or the PROXY " +
		"protocol, in the same way for all servers on a port")
	errLastAddress = errors.New("nginx uses the last address in X-Forwarded-For, and a distributor the last one that is not trusted; " +
		"set real_ip_recursive on")
	errRecursive = errors.New("nginx skips trusted addresses in a list, and a distributor uses the last one; set real_ip_recursive off")
)

// unknownProxies replaces the header if the trusted networks are not known. No field has this name.
const unknownProxies = "?"

// realIP is how a server determines the client's address.
type realIP struct {
	header   string // in lower case; "" if the server uses the address of the connection
	networks string // trusted, separated by spaces
	by       *directive
}

func (s *server) realIP(defaultHeader string) (out realIP) {
	header, from := s.take("real_ip_header"), s.takeAll("set_real_ip_from")
	s.take("real_ip_recursive")
	if from == nil {
		return out
	}
	out = realIP{header: strings.ToLower(cmp.Or(header.arg(0), defaultHeader)), by: from[0]}
	for _, d := range from {
		if p, err := proxymodel.ParseNetwork(d.arg(0)); err == nil {
			out.networks += p.String() + " "
		} else if d.arg(0) != distconf.SocketPrefix {
			return realIP{header: unknownProxies, networks: "0.0.0.0/0 ::/0", by: d}
		}
	}
	return out
}

// clients translates which proxies may report the client's address. If a server's $remote_addr can differ from the client of routes,
// its conditions on it become uncertain.
func (t *translator) clients(l *proxymodel.Listener) {
	x := t.socket
	defaultHeader := "X-Real-IP"
	if l.Protocol == proxymodel.TCP {
		defaultHeader = "proxy_protocol"
	}
	first, uniform := x.servers[0].realIP(defaultHeader), true
	for _, s := range x.servers {
		own := s.realIP(defaultHeader)
		uniform = uniform && own.header == first.header && own.networks == first.networks
	}
	switch {
	case x.proxy && uniform && first.header == "proxy_protocol":
		l.ProxyFrom = strings.Fields(first.networks)
	case x.proxy:
		l.ProxyFrom = []string{"0.0.0.0/0", "::/0"}
		x.by.Approximate("the client's address is always taken from the PROXY protocol")
	case uniform && first.header == "x-forwarded-for":
		l.ForwardedFrom, x.forwarded = strings.Fields(first.networks), true
	case uniform && first.networks != "" && !slices.Contains([]string{"proxy_protocol", "forwarded", unknownProxies}, first.header):
		l.ForwardedFrom, x.forwarded = strings.Fields(first.networks), true
		l.ClientHeader = cmp.Or(x.servers[0].scope.last("real_ip_header").arg(0), defaultHeader)
		x.proxies = proxymodel.Proxies{Networks: l.ForwardedFrom, ClientHeader: l.ClientHeader}
		cmp.Or(x.servers[0].scope.last("real_ip_header"), first.by).st.Differs(proxymodel.InvalidClient)
	}
	for _, s := range x.servers {
		s.client = x.clientView(s, s.realIP(defaultHeader), uniform)
	}
}

// clientView returns the function that turns a condition on the client of a route into one on the server's $remote_addr.
func (x *socket) clientView(s *server, ip realIP, uniform bool) func(proxymodel.Cond) proxymodel.Cond {
	unless := func(differs proxymodel.Cond, by *proxymodel.Statement, err error) func(proxymodel.Cond) proxymodel.Cond {
		return func(c proxymodel.Cond) proxymodel.Cond { return pick(differs, proxymodel.Unknown(by, err), c) }
	}
	recursive, mismatch := ip.header == "x-forwarded-for", errRecursive // of the distributor
	if recursive {
		mismatch = errLastAddress
	} else if d := s.scope.last("real_ip_recursive"); x.forwarded && d.arg(0) == "on" {
		d.st.Differs("if the field is a list, its last address is the client")
	}
	switch {
	case x.proxy && (!uniform || ip.header != "proxy_protocol"):
		return unless(proxymodel.Always, x.by, errRealIP)
	case x.proxy, ip.header == "", ip.header == "proxy_protocol", x.forwarded && s.scope.on("real_ip_recursive") == recursive:
		return func(c proxymodel.Cond) proxymodel.Cond { return c }
	case x.forwarded:
		if recursive {
			s.scope.last("real_ip_header").st.Differs("the client is the last address that is not trusted, as with real_ip_recursive on")
		}
		list := proxymodel.Test(proxymodel.KeyHeader, http.CanonicalHeaderKey(ip.header), proxymodel.Value{Match: proxymodel.Contains, Text: ","})
		return unless(list, ip.by.st, mismatch)
	}
	ip.by.st.Omit(errRealIP.Error())
	var trusted []proxymodel.Value
	for text := range strings.FieldsSeq(ip.networks) {
		trusted = append(trusted, proxymodel.Value{Text: text})
	}
	return unless(proxymodel.Test(proxymodel.KeyClient, "", trusted...), ip.by.st, errRealIP)
}

// connectionLimit translates limit_conn. A distributor has one limit for each listener, which is the lowest of all.
func (t *translator) connectionLimit(l *proxymodel.Listener) {
	for _, s := range t.socket.servers {
		for _, d := range slices.Concat(s.takeAll("limit_conn"), descendants(s.block, "limit_conn")) {
			n, err := strconv.Atoi(d.arg(1))
			switch key := variableName(t.zone("limit_conn_zone", d.arg(0)).arg(0)); {
			case key == "server_name" || key == "host":
				d.st.Omit("the connections to a server are not limited; max_connections of a pool limits those to its real servers")
			case err != nil || n < 1 || key != "binary_remote_addr" && key != "remote_addr":
				s.close(d, errors.New("a distributor limits connections by the client's address only"))
			default:
				l.MaxPerClient = min(cmp.Or(l.MaxPerClient, n), n)
				d.st.Approximate("the lowest limit applies to all connections of a client to the port, also to idle ones")
			}
		}
	}
}

// zone returns the directive that defines a shared memory zone, or nil.
func (t *translator) zone(directiveName, name string) *directive {
	for _, d := range t.top.all(directiveName) {
		if slices.ContainsFunc(d.args, func(a string) bool { return strings.HasPrefix(a, "zone="+name+":") }) {
			d.st.Done("")
			return d
		}
	}
	return nil
}
