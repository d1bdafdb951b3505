package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// server is a server line with the options in force, including the ones from default-server. A flag has the value "on".
type server struct {
	*line
	address string
	options map[string]string
	written map[string]*proxymodel.Statement // the line of each option
}

func (s server) has(option string) bool { return s.options[option] != "" }

// The options of servers. Any other closes the backend.
var (
	serverFlags = strings.Fields("check backup disabled ssl check-ssl check-send-proxy send-proxy send-proxy-v2 send-proxy-v2-ssl " +
		"send-proxy-v2-ssl-cn force-tlsv12 force-tlsv13 sslv3 tlsv10 tlsv11 tlsv12 tlsv13 ssl-reuse tfo stick non-stick tls-tickets " +
		"allow-0rtt check-reuse-pool")
	serverValues = strings.Fields("weight maxconn verify ca-file crt sni verifyhost alpn proto inter fastinter downinter rise fall port " +
		"addr check-sni check-alpn on-marked-down resolvers cookie id init-addr resolve-prefer resolve-opts resolve-net pool-max-conn " +
		"pool-purge-delay pool-low-conn minconn maxqueue error-limit on-error ciphers ciphersuites ws max-reuse tcp-ut shard curves " +
		"sigalgs ssl-min-ver ssl-max-ver guid slowstart")
	// The report names all options but these.
	carriedOptions = strings.Fields("check no-check backup no-backup disabled enabled ssl no-ssl check-ssl send-proxy send-proxy-v2 " +
		"check-send-proxy weight maxconn verify ca-file crt sni verifyhost alpn proto inter fastinter rise fall port addr check-sni " +
		"on-marked-down resolvers slowstart no-sslv3 no-tlsv10 no-tlsv11 no-send-proxy no-send-proxy-v2")
	approximatedOptions = map[string]string{
		"observe":      "only health checks and failed connections take a server out of service",
		"on-marked-up": "connections to a backup server stay open when another server recovers",
		"source":       "the kernel selects the source address",
	}
)

// parseOptions adds the options of a line.
func (s server) parseOptions(r *reader, l *line, words []string) {
	options := s.options
	l.done()
	for i := 0; i < len(words); i++ {
		w := words[i]
		s.written[w] = l.st
		switch name, off := strings.CutPrefix(strings.Replace(w, "enabled", "no-disabled", 1), "no-"); {
		case slices.Contains(serverFlags, name) && off:
			delete(options, name)
		case slices.Contains(serverFlags, name):
			options[name] = "on"
		case i+1 < len(words) && (slices.Contains(serverValues, w) || approximatedOptions[w] != ""):
			i++
			if options[w] = words[i]; approximatedOptions[w] != "" {
				l.st.Approximate(w + ": " + approximatedOptions[w])
			}
		default:
			r.fail(l, fmt.Errorf("a distributor has no option %s, which might select or protect servers", w))
			return
		}
		if !slices.Contains(carriedOptions, w) && approximatedOptions[w] == "" {
			l.st.Differs(w + " is not carried over")
		}
	}
}

// servers returns the servers of a backend, or the one with a name.
func (t *translator) servers(r *reader, only string) (out []server) {
	r.takeAll("default-server")
	r.takeAll("server")
	r.takeAll("server-template")
	var defaults []*line // default-server applies to the lines after it
	for _, l := range r.inherited() {
		at := map[string]int{"server": 2, "server-template": 3}[l.word(0)]
		if l.word(0) == "default-server" {
			defaults = append(defaults, l)
		}
		if at == 0 || only != "" && l.word(1) != only {
			continue
		}
		s := server{line: l, options: map[string]string{}, written: map[string]*proxymodel.Statement{}}
		for _, d := range defaults {
			s.parseOptions(r, d, d.from(1))
		}
		s.parseOptions(r, l, l.from(at+1))
		var err error
		if s.address, err = serverAddress(l.word(at), t.bind.port); err != nil && l.err == nil {
			r.fail(l, err)
		}
		if only != "" {
			delete(s.options, "weight")
			delete(s.options, "backup")
		}
		out = append(out, s)
	}
	return out
}

// serverAddress returns the address of a real server. Without a port, it has the listener's.
func serverAddress(s string, listenerPort int) (string, error) {
	family, rest, ok := strings.Cut(s, "@")
	if !ok || strings.HasPrefix(s, "/") {
		family, rest = "", s
	}
	switch family = strings.TrimPrefix(family, "stream+"); {
	case strings.HasPrefix(rest, "/") && (family == "" || family == "unix"):
		return distconf.SocketPrefix + rest, nil
	case !slices.Contains([]string{"", "ipv4", "ipv6", "tcp", "tcp4", "tcp6"}, family):
		return "", errors.New("a distributor connects over TCP, or to the absolute path of a Unix socket")
	}
	host, port := rest, ""
	if i := strings.LastIndexByte(rest, ':'); i >= 0 && !strings.HasSuffix(rest, "]") { // also after an IPv6 address without brackets
		host, port = rest[:i], rest[i+1:]
	}
	if offset, err := strconv.Atoi(cmp.Or(port, "+0")); err == nil && (port == "" || port[0] == '+' || port[0] == '-') {
		port = strconv.Itoa(listenerPort + offset)
	}
	if strings.HasPrefix(host, "_") {
		return "", errors.New("SRV records are not supported; list the names of the servers with their port")
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), port), nil
}

// members sets the real servers of a pool, and how it connects to them.
func (t *translator) members(r *reader, servers []server, p *proxymodel.Pool) {
	allBackups := r.takeOption("allbackups") != nil
	// Without checks, HAProxy never marks a server down, and so never uses a backup.
	alwaysUp := slices.ContainsFunc(servers, func(s server) bool {
		return !s.has("backup") && !s.has("check") && !s.has("disabled") && s.options["weight"] != "0"
	})
	backups := 0
	for i, s := range servers {
		protocol, tls, proxy := t.transport(r, s)
		if i == 0 {
			p.Protocol, p.TLS, p.SendProxy = protocol, tls, proxy
		} else if protocol != p.Protocol || proxy != p.SendProxy || tls.CA != p.TLS.CA || tls.Cert != p.TLS.Cert ||
			(tls.Verify == nil) != (p.TLS.Verify == nil) {
			r.fail(s.line, errors.New("all servers of a pool have the same protocol and TLS settings"))
		}
		t.resolvers(s.options["resolvers"], p)
		member := s.member(r)
		switch {
		case member.Backup && alwaysUp:
			s.st.Unneeded("never used, as another server has no check")
			continue
		case member.Backup:
			backups++
		}
		if ramp, err := parseDuration(cmp.Or(s.options["slowstart"], "0")); err == nil {
			p.AddSlowStart(ramp, s.st)
		} else {
			r.fail(s.line, err)
		}
		s.noteDifferences(p, member, tls)
		p.AddServer(member, s.st)
	}
	if backups > 1 && !allBackups {
		p.Backups = "one"
	}
}

// noteDifferences reports the options that the pool has only in part. member and tls are the translation of the server.
func (s server) noteDifferences(p *proxymodel.Pool, member proxymodel.Server, tls proxymodel.ServerTLS) {
	sni, _ := parseSample(s.options["sni"])
	h2 := strings.HasPrefix(p.Protocol, "h2")
	for _, x := range []struct {
		applies bool
		why     string
	}{
		{member.HasName() && !s.has("resolvers"), proxymodel.ResolvedAgain},
		{s.word(0) == "server-template", "each address of the name becomes a server, whatever their number"},
		{h2, "upgrades such as WebSocket fail with HTTP/2 servers"},
		{!h2 && s.has("alpn") && s.options["alpn"] != "http/1.1", "alpn: the server gets HTTP/1.1"},
		{tls.ServerName != p.TLS.ServerName || sni.fetch == "str" && sni.arg != tls.ServerName, "a pool has one name for sni and verifyhost"},
		{s.has("check") && s.encryptsCheck() && s.has("ca-file"), "checks do not verify the certificate"},
		{s.has("check-send-proxy") && p.SendProxy == "", "checks only send the PROXY protocol if requests do"},
	} {
		if x.applies {
			s.st.Differs(x.why)
		}
	}
}

func (s server) member(r *reader) proxymodel.Server {
	number := func(option string) int {
		n, err := strconv.Atoi(cmp.Or(s.options[option], "0"))
		if err != nil {
			r.fail(s.line, fmt.Errorf("%s is not a number", option))
		}
		return n
	}
	out := proxymodel.Server{Address: s.address, Backup: s.has("backup"), MaxConnections: number("maxconn")}
	if s.has("check") {
		out.CheckAddress, out.CheckPort = s.options["addr"], number("port")
	}
	if s.has("disabled") {
		out.Weight = new(0)
	} else if s.has("weight") && number("weight") != 1 {
		out.Weight = new(number("weight"))
	}
	return out
}

// transport returns how HAProxy connects to a server.
func (t *translator) transport(r *reader, s server) (protocol string, tls proxymodel.ServerTLS, proxy string) {
	switch {
	case s.has("send-proxy-v2-ssl") || s.has("send-proxy-v2-ssl-cn"):
		s.st.Approximate("the PROXY protocol has no fields about TLS")
		proxy = "v2"
	case s.has("send-proxy-v2"):
		proxy = "v2"
	case s.has("send-proxy"):
		proxy = "v1"
	}
	h2 := t.http && (s.options["proto"] == "h2" || s.has("ssl") && s.options["alpn"] == "h2")
	switch {
	case s.options["proto"] == "fcgi":
		r.fail(s.line, proxymodel.ErrWebServer)
	case s.has("ssl") && !t.http:
		r.fail(s.line, errors.New("a distributor encrypts only HTTP for servers"))
	case s.has("ssl"):
		return map[bool]string{false: "https", true: "h2"}[h2], t.serverTLS(s), proxy
	}
	return map[bool]string{true: "h2c"}[h2], tls, proxy
}

func (t *translator) serverTLS(s server) (out proxymodel.ServerTLS) {
	sni, _ := parseSample(s.options["sni"])
	if out.ServerName = s.options["verifyhost"]; sni.fetch == "str" {
		out.ServerName = cmp.Or(out.ServerName, sni.arg)
	} else if s.has("sni") {
		s.st.Approximate("the TLS server name cannot depend on the request; set server_name in tls of the pool")
	}
	if s.has("crt") {
		out.Cert = t.below("crt-base", s.options["crt"])
		out.Key = out.Cert
	}
	if cmp.Or(s.options["verify"], t.global.last("ssl-server-verify").word(1)) == "none" {
		out.Verify = new(false)
		return out
	}
	if ca := s.options["ca-file"]; ca != "" && ca != "@system-ca" {
		out.CA = t.below("ca-base", ca)
	}
	if out.ServerName == "" {
		s.st.Approximate("the server's certificate must have its name or address, which HAProxy checks only with verifyhost; " +
			"otherwise requests get 502, so set server_name in tls of the pool to a name that the certificate has")
		if at, err := netip.ParseAddrPort(s.address); err == nil {
			out.ServerName = at.Addr().String()
		}
	}
	return out
}
