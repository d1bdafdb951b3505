package haproxy

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/importer/site"
)

// Read translates the file at path, or all files of a directory that end in .cfg.
func Read(path string) (*site.Site, error) {
	list, root, err := load(path)
	if err != nil {
		return nil, err
	}
	t := &translator{site: &site.Site{Source: path}, root: root, backends: map[string]*section{}, pools: map[string]string{}}
	t.all = sections(list, t.site)
	if t.all == nil {
		return nil, errors.New(path + " has no section such as frontend or backend")
	}
	t.read()
	return t.site, nil
}

// translator turns sections into a site.
type translator struct {
	site     *site.Site
	root     string // directory of the file
	all      []*section
	global   *section
	backends map[string]*section
	pools    map[string]string // names of pools by what they are made from

	front, proxy *section // the one whose connections are accepted, and the one whose rules are read
	bind         bind
	budget       int
	rewritten    bool // an earlier line has changed the path
	logs         bool
	asking       bool              // the condition is of "http-request auth"
	users        string            // list of the users for which the current rules ask
	hashes       map[string]string // of plain passwords
	idle         []*line           // time limits of connections that are not HTTP
}

// bind is an address on which a frontend listens.
type bind struct {
	*line
	address      string
	port         int
	ssl, proxied bool
	certificates []string
	v6only       bool
	ca, verify   string // of client certificates
}

func (t *translator) read() {
	t.global = &section{line: &line{}}
	for _, s := range t.all {
		switch s.kind {
		case "global":
			t.global = s
		case "backend", "listen":
			t.backends[s.name] = s
		}
	}
	taken := map[netip.AddrPort]bool{}
	for _, s := range t.all {
		if s.kind != "frontend" && s.kind != "listen" {
			continue
		}
		for _, b := range t.binds(s) {
			at := netip.AddrPortFrom(netip.MustParseAddr(b.address), uint16(b.port))
			if taken[at] {
				b.st.Missing("another section listens there")
				continue
			}
			taken[at] = true
			t.listener(s, b)
		}
	}
	for _, s := range t.all {
		t.logs = t.logs || s.kind != "global" && s.last("log") != nil
	}
	t.settings()
	for _, s := range t.all {
		for _, l := range s.lines {
			t.untranslated(s, l)
		}
	}
}

// binds returns where a section listens. An address for both families is two.
func (t *translator) binds(s *section) (out []bind) {
	type place struct {
		*line
		address string
		options []string
	}
	var places []place
	if a := s.line.word(2); a != "" && a != "from" && s.line.word(1) != "from" { // as in earlier versions
		places = append(places, place{s.line, a, nil})
	}
	for _, l := range s.lines {
		if l.word(0) == "bind" {
			places = append(places, place{l, l.word(1), l.words[min(2, len(l.words)):]})
		}
	}
	for _, p := range places {
		b := bind{line: p.line}
		t.bindOptions(&b, p.options)
		for _, text := range strings.Split(p.address, ",") {
			addresses, first, last, why := bindAddress(text)
			if why != "" {
				p.st.Missing(why)
				continue
			}
			if last-first > 100 {
				p.st.Missing("that are more than 100 ports: list those that are needed")
				continue
			}
			p.st.Done("")
			for port := first; port <= last; port++ {
				for _, a := range addresses {
					if a == "0.0.0.0" && len(addresses) == 2 && (b.v6only || slices.ContainsFunc(places, func(o place) bool {
						return o.address == "*:"+strconv.Itoa(port) || o.address == ":"+strconv.Itoa(port) || o.address == "0.0.0.0:"+strconv.Itoa(port)
					})) {
						continue
					}
					b.address, b.port = a, port
					out = append(out, b)
				}
			}
		}
	}
	return out
}

// bindAddress reads an address with a port or a range of ports.
func bindAddress(s string) (addresses []string, first, last int, why string) {
	if family, rest, ok := strings.Cut(s, "@"); ok {
		switch family {
		case "ipv4", "ipv6", "tcp", "tcp4", "tcp6":
			s = rest
		case "quic4", "quic6":
			return nil, 0, 0, "HTTP/3 is not supported: clients use HTTP/2"
		default:
			return nil, 0, 0, "a distributor listens at TCP ports only"
		}
	}
	if strings.HasPrefix(s, "/") {
		return nil, 0, 0, "a distributor listens at TCP ports only"
	}
	i := strings.LastIndexByte(s, ':')
	if i < 0 {
		return nil, 0, 0, fmt.Sprintf("%q has no port", s)
	}
	low, high, ranged := strings.Cut(s[i+1:], "-")
	first, err := strconv.Atoi(low)
	last = first
	if ranged && err == nil {
		last, err = strconv.Atoi(high)
	}
	if err != nil || first < 1 || last > 65535 || last < first {
		return nil, 0, 0, fmt.Sprintf("%q is not a port", s[i+1:])
	}
	switch host := strings.Trim(s[:i], "[]"); host {
	case "", "*", "0.0.0.0":
		return []string{"0.0.0.0"}, first, last, ""
	case "::":
		return []string{"0.0.0.0", "::"}, first, last, ""
	case "localhost":
		return []string{"127.0.0.1"}, first, last, ""
	default:
		a, err := netip.ParseAddr(host)
		if err != nil {
			return nil, 0, 0, fmt.Sprintf("%q is not an address: write the address of the name", host)
		}
		return []string{a.String()}, first, last, ""
	}
}

// bindOptions reads what follows an address.
func (t *translator) bindOptions(b *bind, list []string) {
	for i := 0; i < len(list); i++ {
		next := func() string {
			if i++; i < len(list) {
				return list[i]
			}
			return ""
		}
		switch w := list[i]; w {
		case "ssl":
			b.ssl = true
		case "crt":
			b.certificates = append(b.certificates, t.certificates(b, next())...)
		case "crt-list":
			file := next()
			lines, why := t.patterns(file)
			if why != "" {
				b.st.Missing(why)
				b.certificates = append(b.certificates, "site.pem")
				break
			}
			for _, l := range lines {
				name, _, _ := strings.Cut(l, " ")
				name, _, _ = strings.Cut(name, "[")
				b.certificates = append(b.certificates, t.certificates(b, strings.TrimSpace(name))...)
			}
		case "accept-proxy":
			b.proxied = true
		case "v6only":
			b.v6only = true
		case "alpn", "npn", "name", "ciphers", "ciphersuites", "curves", "ecdhe", "id", "level", "mode", "uid", "gid", "user", "group", "backlog", "maxconn", "process", "thread", "nice", "mss",
			"tcp-ut", "shards", "interface", "proto", "dhparam", "sigalgs":
			next()
		case "v4v6", "transparent", "defer-accept", "tfo", "prefer-client-ciphers", "allow-0rtt", "strict-sni", "no-sslv3", "no-tlsv10", "no-tlsv11", "generate-certificates", "tls-tickets", "no-alpn":
		case "no-tls-tickets":
			b.st.Done(ticketKeys)
		case "no-tlsv12":
			b.st.Close("TLS 1.2 is accepted, too")
		case "no-tlsv13":
			b.st.Close("TLS 1.3 is accepted, too")
		case "ssl-min-ver", "ssl-max-ver":
			b.st.Became(versions(w, next()))
		case "ca-file":
			b.ca = next()
		case "verify":
			b.verify = next()
		case "crl-file", "ca-ignore-err", "crt-ignore-err", "ca-verify-file", "ca-sign-file":
			next()
			b.st.Missing(w + ": certificates of clients are verified by the authorities in a file only")
		default:
			b.st.Missing("unknown option " + w)
		}
	}
}

// certificates returns the files that an argument of crt refers to.
func (t *translator) certificates(b *bind, path string) []string {
	if !filepath.IsAbs(path) {
		if base := t.global.last("crt-base"); base != nil {
			path = filepath.Join(base.word(1), path)
			base.st.Done("")
		} else if abs, err := filepath.Abs(filepath.Join(t.root, path)); err == nil {
			path = abs
		}
	}
	st, err := os.Stat(path)
	switch {
	case err == nil && st.IsDir():
		files, _ := filepath.Glob(filepath.Join(path, "*"))
		files = slices.DeleteFunc(files, func(f string) bool {
			return slices.Contains([]string{".key", ".issuer", ".ocsp", ".sctl", ".dh"}, filepath.Ext(f))
		})
		if len(files) > 0 {
			return files
		}
	case err == nil, filepath.Ext(path) != "" && !strings.HasSuffix(path, "/"):
		return []string{path}
	}
	b.st.Close("the directory is not here: list its files in certificates")
	return []string{filepath.Join(path, "site.pem")}
}

func (t *translator) mode(s *section) string {
	if l := s.last("mode"); l != nil {
		l.st.Done("")
		return l.word(1)
	}
	return "tcp"
}

func (t *translator) proxyMode() string { return t.mode(t.front) }

// listener makes the listener of an address.
func (t *translator) listener(s *section, b bind) {
	t.front, t.proxy, t.bind, t.budget = s, s, b, 2000
	l := &site.Listener{Address: b.address, Port: b.port, Protocol: "http", From: []*site.Section{s.notes}}
	if b.proxied {
		l.Keys = append(l.Keys, site.Pair{Key: "proxy_from", Value: "[0.0.0.0/0, '::/0']"})
	}
	if n := t.connectionLimit(s); n > 0 {
		l.Keys = append(l.Keys, site.Pair{Key: "max_connections_per_client", Value: strconv.Itoa(n)})
	}
	switch mode := t.proxyMode(); {
	case mode == "http" || mode == "health":
		if b.ssl {
			l.Protocol = "https"
			var pairs []string
			for _, c := range b.certificates {
				key := c
				if _, err := os.Stat(c + ".key"); err == nil {
					key += ".key"
				}
				pairs = append(pairs, site.Mapping(site.Pair{Key: "cert", Value: site.Quote(c)}, site.Pair{Key: "key", Value: site.Quote(key)}))
			}
			if pairs == nil {
				b.st.Missing("the configuration names no certificate: replace site.pem")
				pairs = []string{"{cert: site.pem, key: site.pem}"}
			}
			l.Keys = append(l.Keys, site.Pair{Key: "certificates", Value: "[" + strings.Join(pairs, ", ") + "]"})
			if b.ca != "" && b.verify != "none" {
				if base := t.global.last("ca-base"); base != nil && !filepath.IsAbs(b.ca) {
					b.ca = filepath.Join(base.word(1), b.ca)
					base.st.Done("")
				}
				auth := []site.Pair{{Key: "ca", Value: site.Quote(b.ca)}}
				if b.verify == "optional" {
					auth = append(auth, site.Pair{Key: "mode", Value: "optional"})
				}
				l.Keys = append(l.Keys, site.Pair{Key: "client_auth", Value: site.Mapping(auth...)})
			}
		}
		if pages := t.errorPages(s); pages != "" {
			l.Keys = append(l.Keys, site.Pair{Key: "error_pages", Value: pages})
		}
		if done, rules := t.statistics(s, b); done {
			return
		} else if l.Rules = rules; rules == nil {
			l.Rules = t.requests(s)
		}
	case mode == "tcp":
		if b.ssl {
			b.st.Missing("connections that are not HTTP cannot be decrypted: the servers have to do it, or mode http")
			return
		}
		l.Protocol = "tcp"
		t.idleLimit(s, s.last("timeout", "client"))
		for _, x := range s.lines {
			if strings.Contains(strings.Join(x.words, " "), "ssl_sni") || strings.Contains(strings.Join(x.words, " "), "ssl_hello_type") {
				l.Protocol = "tls"
			}
		}
		l.Rules = t.connections(s)
	default:
		b.st.Missing("unknown mode " + mode)
		return
	}
	if len(l.Rules) > 0 {
		t.site.Listeners = append(t.site.Listeners, l)
	}
}

func (l *line) done(why string) {
	if l != nil {
		l.st.Done(why)
	}
}

// settings translates the settings for all clients.
func (t *translator) settings() {
	var out []site.Pair
	add := func(key string, names ...string) {
		value := ""
		for _, name := range names {
			for _, s := range t.all {
				for _, l := range s.lines {
					if l.word(0) != "timeout" || l.word(1) != name || s.kind == "backend" && name != "tunnel" || name == "client" && (s.kind == "frontend" || s.kind == "listen") && t.mode(s) == "tcp" {
						continue
					}
					v, why := duration(l.word(2))
					switch {
					case why != "":
						l.st.Missing(why)
					case value == "" || value == v:
						value = v
						l.st.Done("")
					default:
						l.st.Close("all listeners have the same time limits for clients: " + key + " is " + value)
					}
				}
			}
			if value != "" {
				break
			}
		}
		if value != "" {
			out = append(out, site.Pair{Key: key, Value: value})
		}
	}
	add("request", "http-request")
	add("keep_alive", "http-keep-alive")
	add("client", "client")
	add("tunnel", "tunnel")
	if v := t.tunnel(out); v != "" {
		out = append(out, site.Pair{Key: "tunnel", Value: v})
	}
	if l := t.global.last("hard-stop-after"); l != nil {
		if v, why := duration(l.word(1)); why == "" {
			l.st.Done("")
			out = append(out, site.Pair{Key: "drain", Value: v})
		}
	}
	if out != nil {
		t.site.Top = append(t.site.Top, site.Pair{Key: "timeouts", Value: site.Mapping(out...)})
	}
	if t.logs {
		t.site.Top = append(t.site.Top, site.Pair{Key: "distributor", Value: "{access_log: '-'}"})
	}
}

// idleLimit records the time limit of a section for connections that are not HTTP. HAProxy ignores it if there is a timeout for tunnels.
func (t *translator) idleLimit(s *section, l *line) {
	if l == nil {
		return
	}
	if s.last("timeout", "tunnel") != nil {
		l.st.Done("timeout tunnel replaces it")
		return
	}
	t.idle = append(t.idle, l)
}

// tunnel returns the longest time limit for connections that are not HTTP, "" if there is none or timeouts contains tunnel already.
func (t *translator) tunnel(timeouts []site.Pair) (add string) {
	value := ""
	if i := slices.IndexFunc(timeouts, func(p site.Pair) bool { return p.Key == "tunnel" }); i >= 0 {
		value = timeouts[i].Value
	} else {
		longest := time.Duration(0)
		for _, l := range t.idle {
			v, _ := duration(l.word(2))
			if d, err := time.ParseDuration(v); err == nil && d > longest {
				longest, add = d, v
			}
		}
		value = add
	}
	for _, l := range t.idle {
		switch v, why := duration(l.word(2)); {
		case why != "":
			l.st.Missing(why)
		case v != value:
			l.st.Close("idle connections of all tcp and tls listeners are closed after the same time: tunnel is " + value)
		default:
			l.st.Done("")
		}
	}
	return add
}

// duration reads a time, in milliseconds unless it has a unit.
func duration(s string) (string, string) {
	units := []struct {
		name   string
		factor int64
	}{{"ms", 1}, {"us", 0}, {"s", 1000}, {"m", 60_000}, {"h", 3_600_000}, {"d", 86_400_000}, {"", 1}}
	for _, u := range units {
		if n, err := strconv.ParseInt(strings.TrimSuffix(s, u.name), 10, 40); err == nil && strings.HasSuffix(s, u.name) {
			return site.Milliseconds(n * u.factor)
		}
	}
	return "", fmt.Sprintf("%q is not a time", s)
}
