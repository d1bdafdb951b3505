package haproxy

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// poolKey identifies the pool of a backend, or of one of its servers.
type poolKey struct {
	backend *section
	server  string
}

// backend is the translation of a backend's settings.
type backend struct {
	pool   string // "" if it has no server
	pages  proxymodel.Fields
	causes []proxymodel.Cause
}

// backend translates the lines of a backend that are not rules.
func (t *translator) backend(b *section, only string) backend {
	key := poolKey{b, only}
	if out, ok := t.pools[key]; ok {
		return out
	}
	r := newReader(b)
	p := proxymodel.Pool{Name: strings.TrimSuffix(b.name+"-"+only, "-"), At: b.Place, From: b.notes}
	servers := t.servers(r, only)
	t.members(r, servers, &p)
	t.checks(r, servers, &p)
	t.balance(r, &p)
	boundLoad(r, &p)
	t.persistence(r, &p)
	keepSessions(r, servers, &p)
	t.poolOptions(r, &p)
	if !slices.ContainsFunc(servers, func(s server) bool { return s.has("observe") }) {
		p.MaxFails = new(0) // only checks take a server out of service
	}
	out := backend{pages: t.errorPages(r)}
	for _, page := range t.pages {
		if !slices.ContainsFunc(out.pages, func(f proxymodel.Field) bool { return f.Name == page.Name }) {
			out.pages = append(out.pages, page)
		}
	}
	if only != "" && len(servers) == 0 {
		r.fail(b.line, errors.New("use-server names no server of the backend"))
	}
	out.causes = r.finish(frontendOnly)
	if len(p.Servers) > 0 && !b.disabled() { // a closed backend needs its pool for the draft of its route
		var err error
		out.pool, err = t.site.AddPool(p)
		if err != nil && out.causes == nil {
			out.causes = []proxymodel.Cause{{By: b.st, Err: err}}
		}
	}
	t.pools[key] = out
	return out
}

func (t *translator) poolOptions(r *reader, p *proxymodel.Pool) {
	r.takeAll("compression") // see forward
	r.takeAll("option", "forwardfor")
	r.takeAll("option", "originalto")
	r.takeAll("retry-on")
	r.takeAll("tcp-response", "inspect-delay")
	p.ConnectTimeout = r.take("timeout", "connect").timeoutUpTo(proxymodel.MaxConnectTimeout)
	p.QueueTimeout = r.take("timeout", "queue").timeout()
	if p.QueueTimeout == 0 && slices.ContainsFunc(p.Servers, func(s proxymodel.Server) bool { return s.MaxConnections > 0 }) {
		p.QueueTimeout = p.ConnectTimeout // HAProxy's default
	}
	if server := r.take("timeout", "server"); t.http {
		p.Timeout = server.timeout()
		p.RetryOn = t.retryOn(r)
	}
	if l := r.take("retries"); l != nil && l.word(1) != "2" && l.word(1) != "3" {
		l.st.Approximate("a request is sent to at most three servers")
	} else {
		l.statement().Differs("up to three servers are tried without a pause, and again for queue_timeout, at most 10s, if all refuse")
	}
	if l := r.takeOption("forwarded"); l != nil && t.http {
		l.st.Approximate("servers get the X-Forwarded- fields instead; client_fields: [forwarded] of the pool sends Forwarded")
	}
	lenient := cmp.Or(r.takeOption("accept-unsafe-violations-in-http-response"), r.takeOption("accept-invalid-http-response"))
	lenient.statement().Differs("invalid header lines are dropped instead of forwarded")
	p.LenientResponses = t.http && !strings.HasPrefix(p.Protocol, "h2")
}

// unsafeMethods matches the conditions that only select requests which a distributor never repeats.
var unsafeMethods = regexp.MustCompile(`^(?:unless METH_GET|if ! ?METH_GET|if(?: (?:METH_(?:POST|PUT|DELETE)|or|\|\|))+)$`)

// retryOn translates retry-on.
func (t *translator) retryOn(r *reader) (out []any) {
	l := r.take("retry-on")
	for _, word := range l.from(1) {
		switch status, err := strconv.Atoi(word); {
		case err == nil && proxymodel.CanRetryOn(status):
			out = append(out, status)
		case word == "response-timeout":
			out = append(out, "timeout")
		case word == "all-retryable-errors":
			out = append(out, "timeout", 500, 502, 503, 504)
			l.st.Approximate("empty and invalid responses cause no retry")
		case word == "none":
			l.st.Approximate("another server is still tried if one cannot be reached")
		case word != "conn-failure":
			l.st.Approximate(word + " causes no retry")
		}
	}
	if out == nil || r.last("retries").word(1) == "0" {
		return nil
	}
	for _, x := range slices.Concat(t.front.inherited("http-request", "disable-l7-retry"), r.inherited("http-request", "disable-l7-retry")) {
		if !unsafeMethods.MatchString(strings.Join(x.from(2), " ")) {
			l.st.Omit("no request is repeated, because retry_on cannot exclude the requests of disable-l7-retry")
			return nil
		}
	}
	l.st.Differs(proxymodel.RetriesOnce)
	return out
}

func (t *translator) balance(r *reader, p *proxymodel.Pool) {
	l := r.take("balance")
	x, _ := parseSample(cmp.Or(l.word(1), "roundrobin"))
	if x.fetch == "hash" {
		x, _ = parseSample(l.word(2))
	}
	switch x.fetch {
	case "roundrobin", "static-rr":
		p.Balance = "roundrobin"
	case "leastconn", "random":
		l.st.Differs(proxymodel.LeastConn)
	case "source", "src":
		p.Hash.By = "client"
	case "uri", "path":
		if p.Hash.By = "path"; x.fetch == "uri" && len(l.words) > 2 {
			l.st.Approximate("the hash covers the whole path, and no query")
		}
	case "hdr":
		p.Hash = proxymodel.Hash{By: "header", Name: x.arg}
	case "cook":
		p.Hash = proxymodel.Hash{By: "cookie", Name: x.arg}
	case "first":
		l.st.Approximate("the next server is used only while the earlier ones are down, not when they are full")
		for i := range p.Servers {
			p.Servers[i].Backup, p.Backups = i > 0, "one"
		}
	case "url_param", "rdp-cookie":
		l.st.Approximate(proxymodel.HashesClient)
		p.Hash.By = "client"
		return
	default:
		r.fail(l, proxymodel.ErrUnknown)
	}
	if p.Hash.By != "" {
		l.st.Differs(proxymodel.OtherHash + "; it covers the whole value")
	}
}

// boundLoad translates hash-balance-factor, which applies only to consistent hashes.
func boundLoad(r *reader, p *proxymodel.Pool) {
	n, _ := strconv.Atoi(r.last("hash-balance-factor").word(1))
	if n > 100 && p.Hash.By != "" && r.last("hash-type").word(1) == "consistent" {
		r.take("hash-balance-factor")
		p.Hash.Factor = min(n, distconf.NoBalanceLimit)
	}
}

// keepSessions lets the sessions of drained servers finish, as HAProxy does.
func keepSessions(r *reader, servers []server, p *proxymodel.Pool) {
	if p.Sticky == nil {
		return
	}
	p.Sticky.DrainTimeout = proxymodel.SessionDrain
	if l := r.last("cookie"); l != nil {
		if d, err := time.ParseDuration(l.after("maxlife")); err == nil && d > 0 {
			p.Sticky.DrainTimeout = min(d, 24*time.Hour)
		}
	}
	for _, s := range servers {
		if s.options["weight"] == "0" && !s.has("disabled") {
			s.st.Approximate("a server keeps its sessions only for drain_timeout after its weight becomes 0, and none if it starts that way")
		}
	}
}

// persistence translates cookies and stick tables that keep clients on their servers.
func (t *translator) persistence(r *reader, p *proxymodel.Pool) {
	r.takeAll("dynamic-cookie-key")
	if l := r.take("cookie"); l != nil && t.http {
		p.Sticky = insertedCookie(l)
		l.st.Differs("only the name, secure, SameSite and the first domain are carried over; sticky has keys for other attributes")
		if r.option("redispatch") == nil {
			l.st.Differs("a session moves as soon as its server refuses a connection, as with option redispatch")
		}
		if !slices.Contains(l.words, "insert") {
			l.st.Approximate("the distributor sets a cookie of its own, and does not change the application's")
			p.Sticky = &proxymodel.Sticky{Enabled: true}
		}
	}
	t.stickRules(r, p)
}

// resolvers translates the section that a server names for its host name.
func (t *translator) resolvers(name string, p *proxymodel.Pool) {
	for _, s := range t.all {
		if s.kind != "resolvers" || s.name != name {
			continue
		}
		for _, l := range s.lines {
			switch {
			case l.word(0) == "parse-resolv-conf":
				l.done()
			case l.word(0) != "nameserver":
				l.st.Differs("a distributor has its own rules for lookups; hold valid becomes max_ttl, from 1s to 1h")
			case strings.Contains(l.word(2), "127.0.0."): // usually Docker or systemd-resolved
				l.st.Differs(proxymodel.SystemResolver)
			default:
				l.st.Approximate(proxymodel.SystemResolver)
			}
		}
		if valid, err := parseDuration(s.last("hold", "valid").word(2)); err == nil {
			p.MaxTTL = min(max(valid, time.Second), time.Hour)
		}
	}
}
