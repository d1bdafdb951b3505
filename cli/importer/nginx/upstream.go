package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

var protocols = map[string]string{"https": "https", "grpc": "h2c", "grpcs": "h2"}

// pool returns the name of the pool for a target with the settings of the leaf.
func (l *leaf) pool(to target) string {
	p := proxymodel.Pool{Name: strings.TrimSuffix(strings.TrimPrefix(to.host, "unix:/"), ":"+defaultPorts[to.scheme]), At: to.Place}
	p.Protocol, p.TLS = protocols[to.scheme], l.serverTLS(to)
	p.BufferRequests = l.buffersRequests(to)
	p.Timeout = l.take(to.prefix + "read_timeout").timeout()
	p.ConnectTimeout = l.take(to.prefix + "connect_timeout").timeoutUpTo(proxymodel.MaxConnectTimeout)
	if d := l.take(to.prefix + "send_timeout"); d != nil && d.timeout() != cmp.Or(p.Timeout, time.Minute) {
		d.st.Approximate("the pool's timeout applies to reads and writes")
	}
	p.RetryOn = l.retryOn(to, cmp.Or(p.Timeout, time.Minute))
	p.LenientResponses = to.prefix == "proxy_" && !to.stream
	p.SingleRequest = to.prefix == "proxy_" && !to.stream && !l.keepsConnections(to)
	if l.take("proxy_protocol").arg(0) == "on" {
		p.SendProxy = "v1"
	}
	if upstream := l.upstreams[strings.ToLower(to.host)]; upstream != nil {
		p.At, p.From = upstream.Place, upstream.section
		l.upstream(upstream, &p)
	} else if address, err := withPort(to.host, defaultPorts[to.scheme]); err != nil {
		l.fail(to.directive, err)
	} else {
		p.Servers = []proxymodel.Server{{Address: address}}
		if p.Servers[0].HasName() && !strings.Contains(to.arg(0), "$") {
			to.st.Differs(proxymodel.ResolvedAgain)
		}
	}
	l.resolver(&p)
	if l.causes != nil {
		return ""
	}
	name, err := l.site.AddPool(p)
	if err != nil {
		l.fail(to.directive, err)
	}
	return name
}

// keepsConnections reports whether the configuration asks nginx to reuse its connections to a target. Since version 1.29.7, keepalive is
// enough for that, so the other directives only count if they turn it off.
func (l *leaf) keepsConnections(to target) bool {
	upstream := l.upstreams[strings.ToLower(to.host)]
	if upstream == nil {
		return false
	}
	if d := own(upstream.block, "keepalive"); d == nil || d.arg(0) == "0" {
		return false
	}
	for _, d := range l.scope.all("proxy_set_header") {
		if strings.EqualFold(d.arg(0), "Connection") && !variable.MatchString(d.arg(1)) && d.arg(1) != "" {
			return !strings.EqualFold(d.arg(1), "close")
		}
	}
	return l.scope.last("proxy_http_version").arg(0) != "1.0"
}

// retryOn translates proxy_next_upstream, but not its default. timeout is the pool's.
func (l *leaf) retryOn(to target, timeout time.Duration) (out []any) {
	d := l.take(to.prefix + "next_upstream")
	if d == nil || to.stream && d.arg(0) == "on" {
		return nil
	}
	limit, _ := parseDuration(l.scope.last(d.name + "_timeout").arg(0))
	for _, arg := range d.args {
		switch status, err := strconv.Atoi(strings.TrimPrefix(arg, "http_")); {
		case arg == "off":
			d.st.Approximate("another server is still tried if one cannot be reached")
			return nil
		case arg == "error", arg == "timeout" && limit > 0 && limit <= timeout:
		case arg == "timeout":
			out = append(out, arg)
		case err == nil && to.prefix == "proxy_" && proxymodel.CanRetryOn(status):
			out = append(out, status)
		default:
			d.st.Approximate(arg + " causes no retry")
		}
	}
	d.st.Differs(proxymodel.RetriesOnce)
	if l.scope.last(d.name+"_tries").arg(0) == "1" {
		return nil
	}
	return out
}

// resolver translates the directive of that name for a pool with host names.
func (l *leaf) resolver(p *proxymodel.Pool) {
	d := l.take("resolver")
	if d == nil || !slices.ContainsFunc(p.Servers, proxymodel.Server.HasName) {
		return
	}
	if strings.HasPrefix(d.arg(0), "127.0.0.") { // usually Docker or systemd-resolved
		d.st.Differs(proxymodel.SystemResolver)
	} else {
		d.st.Approximate(proxymodel.SystemResolver)
	}
	if valid, err := parseDuration(d.option("valid")); err == nil {
		p.MaxTTL = min(max(valid, time.Second), time.Hour)
	}
}

// serverTLS returns the TLS settings for connections to servers.
func (l *leaf) serverTLS(to target) (out proxymodel.ServerTLS) {
	take := func(name string) *directive { return l.take(to.prefix + "ssl_" + name) }
	verify, sni := take("verify").arg(0) == "on", take("server_name").arg(0) == "on"
	name, ca, cert, key := take("name"), take("trusted_certificate"), take("certificate"), take("certificate_key")
	if to.scheme != "https" && to.scheme != "grpcs" {
		return out
	}
	if verify || sni {
		out.ServerName = strings.ReplaceAll(l.expand(cmp.Or(name.arg(0), "$proxy_host"), l.state), "${proxy_host}", to.hostField())
		if host, _, err := net.SplitHostPort(out.ServerName); err == nil {
			out.ServerName = host
		}
	}
	if cert != nil {
		out.Cert, out.Key = l.absolute(cert.arg(0)), l.absolute(key.arg(0))
	}
	if variable.MatchString(out.ServerName + out.Cert) {
		l.fail(to.directive, errors.New("the TLS server name and certificate of a pool cannot depend on the request"))
	}
	if !verify {
		out.Verify = new(false)
	} else if ca != nil {
		out.CA = l.absolute(ca.arg(0))
	}
	return out
}

// upstream translates an upstream block. An unknown directive in it closes the leaf.
func (l *leaf) upstream(block *directive, p *proxymodel.Pool) {
	p.Balance = "roundrobin"
	var servers []*directive
	for _, d := range block.block {
		d.st.Done("")
		switch d.name {
		case "server":
			servers = append(servers, d)
			l.upstreamServer(d, p)
		case "least_conn", "random":
			d.st.Differs(proxymodel.LeastConn)
			p.Balance = ""
		case "ip_hash":
			d.st.Differs(proxymodel.OtherHash + "; it covers the whole IPv4 address instead of its first three bytes")
			p.Balance, p.Hash = "", proxymodel.Hash{By: "client"}
		case "hash":
			l.hash(d, p)
		case "sticky":
			sticky(d, p)
		case "resolver":
			d.st.Approximate(proxymodel.SystemResolver)
		case "keepalive", "keepalive_requests", "keepalive_time", "keepalive_timeout":
			if !p.SingleRequest {
				d.st.Differs(proxymodel.Reuses)
			}
		case "zone", "resolver_timeout":
			d.st.Unneeded("tunes nginx")
		case "include":
			if err := l.missing[d]; err != nil {
				l.fail(d, err)
			}
		default:
			l.fail(d, proxymodel.ErrUnknown)
		}
	}
	for _, d := range servers {
		if d.option("max_fails") != servers[0].option("max_fails") || d.option("fail_timeout") != servers[0].option("fail_timeout") {
			d.st.Approximate("max_fails and fail_timeout are the same for all servers of a pool")
		}
	}
}

// sessionVariable matches an expanded key that may identify a session. That of a cache begins with the host or the URL.
var sessionVariable = regexp.MustCompile(`^[^$]*\$\{(?:remote_addr\}|arg_|cookie_|http_(?:[^h]|h[^o]))`)

func (l *leaf) hash(d *directive, p *proxymodel.Pool) {
	key := l.expand(d.arg(0), state{})
	name := variableName(key)
	switch kind, rest, _ := strings.Cut(name, "_"); {
	case strings.ContainsAny(name, "${}"):
	case name == "remote_addr":
		p.Hash.By = "client"
	case name == "request_uri":
		d.st.Approximate("the hash ignores the query")
		fallthrough
	case name == "request_path":
		p.Hash.By = "path"
	case kind == "cookie":
		p.Hash = proxymodel.Hash{By: "cookie", Name: strings.Trim(d.arg(0), "${}")[len("cookie_"):]}
	case kind == "http":
		p.Hash = proxymodel.Hash{By: "header", Name: fieldName(rest)}
	}
	switch {
	case p.Hash.By != "":
		d.st.Differs(proxymodel.OtherHash)
	case sessionVariable.MatchString(key):
		p.Hash.By = "client"
		d.st.Approximate(proxymodel.HashesClient)
	default:
		d.st.Omit("servers take turns, as a pool hashes only the client, the path, a cookie or a header field")
		return
	}
	p.Balance = ""
}

func (l *leaf) upstreamServer(d *directive, p *proxymodel.Pool) {
	address, err := withPort(d.arg(0), "80")
	s, ramp := proxymodel.Server{Address: address}, time.Duration(0)
	for _, arg := range d.args[min(1, len(d.args)):] {
		key, value, _ := strings.Cut(arg, "=")
		n, invalid := strconv.Atoi(value)
		switch {
		case key == "backup":
			s.Backup = true
		case key == "down", key == "resolve":
		case key == "fail_timeout":
			p.FailTimeout, invalid = parseDuration(value)
			err = cmp.Or(err, invalid)
		case key == "slow_start":
			ramp, invalid = parseDuration(value)
			err = cmp.Or(err, invalid)
		case invalid != nil:
			err = fmt.Errorf("unknown or invalid option %s", key)
		case key == "weight":
			s.Weight = &n
		case key == "max_conns":
			s.MaxConnections = n
		case key == "max_fails":
			p.MaxFails = &n
		default:
			err = fmt.Errorf("unknown option %s", key)
		}
	}
	if d.option("fail_timeout") != "" && p.FailTimeout == 0 { // a failed server is used again at once
		p.MaxFails = new(0)
	}
	limitFailures(p, d)
	p.AddSlowStart(ramp, d.st)
	if slices.Contains(d.args, "down") {
		s.Weight = new(0)
	} else if s.Weight != nil && *s.Weight == 1 {
		s.Weight = nil
	}
	if err != nil {
		l.fail(d, err)
	}
	noteServer(d, s)
	p.AddServer(s, d.st)
}

// noteServer reports the options of a server that have another meaning in a distributor.
func noteServer(d *directive, s proxymodel.Server) {
	if s.MaxConnections > 0 {
		d.st.Differs("above max_conns, requests wait for up to 5s and then get 503; they do not go to a backup server")
	}
	if d.option("max_fails") != "0" && d.option("max_fails")+d.option("fail_timeout") != "" {
		d.st.Differs("only consecutive failures count, statuses do not, and fail_timeout doubles with each further ejection")
	}
	if s.HasName() && !slices.Contains(d.args, "resolve") {
		d.st.Differs(proxymodel.ResolvedAgain)
	}
}

// limitFailures moves max_fails and fail_timeout into the ranges that a distributor accepts.
func limitFailures(p *proxymodel.Pool, by *directive) {
	const maxFails = 1000
	if p.MaxFails != nil && *p.MaxFails > maxFails {
		p.MaxFails = new(maxFails)
		by.st.Approximate("max_fails is 1000, the limit of a distributor")
	}
	if nearest := min(max(p.FailTimeout, 100*time.Millisecond), time.Hour); p.FailTimeout != 0 && nearest != p.FailTimeout {
		p.FailTimeout = nearest
		by.st.Approximate("fail_timeout is " + proxymodel.FormatDuration(nearest) + ": a distributor accepts 100ms to 1h")
	}
}
