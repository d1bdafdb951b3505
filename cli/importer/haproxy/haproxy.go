package haproxy

import (
	"errors"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// spellings matches the targets whose path has parameters, or encodes a character that needs no encoding. HAProxy compares both as is.
const spellings = `^[^?]*(?:;|` + proxymodel.NeedlessEscape + `)`

// Read translates the file at path, or all files of a directory that end in .cfg.
func Read(path string) (*proxymodel.Site, error) {
	t := &translator{
		site: &proxymodel.Site{Source: path, Spellings: spellings}, global: &section{line: &line{}},
		backends: map[string]*section{}, hashes: map[string]string{}, files: map[string][]string{},
	}
	list, err := t.load(path)
	if err != nil {
		return nil, err
	}
	t.all = t.sections(list, t.site)
	if !slices.ContainsFunc(t.all, func(s *section) bool { return s.st != nil }) {
		return nil, errors.New(path + " has no section such as frontend or backend")
	}
	for _, s := range t.all {
		switch s.kind {
		case "global":
			t.global.lines = append(t.global.lines, s.lines...)
		case "backend", "listen":
			t.backends[s.name] = s
		}
	}
	global := newReader(t.global)
	global.takeAll("ssl-default-bind-options")
	global.takeAll("external-check")
	t.headerLimit = headerLimit(global)
	t.closedAll = global.finish(nil)
	t.setClientTimeout()
	for _, b := range t.binds() {
		t.listener(b)
	}
	for _, p := range t.singleRequest { // only now, so that each frontend has found the pools of earlier ones unchanged
		p.SingleRequest = true
	}
	t.reduceOpenPages()
	t.settings()
	t.site.Resolve()
	t.site.ShareTunnelTimeout()
	noteDefaults(t.site)
	t.noteRest()
	return t.site, nil
}

// translator turns sections into a site.
type translator struct {
	loader
	site      *proxymodel.Site
	all       []*section
	global    *section
	closedAll []proxymodel.Cause // unknown lines in global
	backends  map[string]*section
	hashes    map[string]string   // of plain passwords
	files     map[string][]string // patterns by file name
	logs      bool
	pagePool  string

	headerLimit   proxymodel.HeaderLimit
	singleRequest []*proxymodel.Pool // see closeAfterRequests

	*frontend // whose rules are being built
}

// frontend is a section on one of its addresses.
type frontend struct {
	bind      *bind
	front     *section
	http      bool // the listener reads requests
	budget    int  // rules that may still be evaluated
	pools     map[poolKey]backend
	pages     proxymodel.Fields
	limits    map[*line]bool     // rules that the listener enforces
	setSource *line              // the rule that client_header replaces; may be nil
	trusted   proxymodel.Proxies // of setSource

	// What the conditions have looked at.
	readsHello, readsHostPort, readsHostCase bool
	racing                                   *line // the first one that may read the ClientHello before it has arrived
	ambiguities                              []proxymodel.Ambiguity
}

// maxSteps limits the rules that are evaluated for one listener.
const maxSteps = 100_000

// listener adds the listener for an address.
func (t *translator) listener(b *bind) {
	s := b.section
	t.frontend = &frontend{bind: b, front: s, http: t.readsRequests(s), budget: maxSteps, pools: map[poolKey]backend{},
		limits: map[*line]bool{}}
	l := &proxymodel.Listener{Addresses: []string{b.address}, Port: b.port, Protocol: proxymodel.TCP, From: []*proxymodel.Section{s.notes},
		By: b.st}
	causes := slices.Concat(t.closedAll, b.causes, t.frontendSettings(l))
	if causes != nil {
		t.site.CloseListener(l, causes...)
		return
	}
	if t.http {
		l.Rules = t.byHostSpelling()
	} else if l.Rules = t.helloRules(); t.readsHello {
		l.Protocol, l.Plain = proxymodel.TLS, t.frontendRules(state{})
	}
	if b.ssl && l.Protocol == proxymodel.TLS {
		t.site.CloseListener(l, proxymodel.Cause{By: b.st, Err: errors.New("decrypted data is not inspected; use ssl_fc_sni")})
		return
	}
	l.Ambiguities = t.ambiguities
	if b.strictSNI {
		l.Rules = t.requireServerName(l.Rules)
	}
	t.logs = t.logs || s.last("log") != nil && s.last("no", "log") == nil
	t.site.Listeners = append(t.site.Listeners, l)
}

// readsRequests reports whether a frontend has mode http, or passes all connections to backends with that mode.
func (t *translator) readsRequests(s *section) bool {
	uses := append(s.own("use_backend"), s.inherited("default_backend")...)
	return s.mode() == "http" || len(uses) > 0 && len(s.own("server")) == 0 && !slices.ContainsFunc(uses, func(l *line) bool {
		return t.backends[l.word(1)] == nil || t.backends[l.word(1)].mode() != "http"
	})
}

// frontendSettings translates the lines of the frontend that are not rules. It returns the reasons to have no listener.
func (t *translator) frontendSettings(l *proxymodel.Listener) []proxymodel.Cause {
	r, b := newReader(t.front), t.bind
	for _, words := range [][]string{{"bind"}, {"default_backend"}, {"monitor-uri"}, {"monitor", "fail"}, {"unique-id-header"},
		{"compression"}} {
		r.takeAll(words...) // see frontendRules and forward
	}
	r.takeAll("option", "forwardfor")
	r.takeAll("option", "originalto")
	if mode := r.take("mode"); mode != nil && mode.word(1) != "tcp" && mode.word(1) != "http" {
		r.fail(mode, errors.New("a distributor has the modes tcp and http"))
	}
	if b.proxied {
		l.ProxyFrom = []string{"0.0.0.0/0", "::/0"}
	}
	t.pages, l.MaxPerClient = t.errorPages(r), t.connectionLimit()
	if t.http {
		l.Protocol, l.HeaderLimit = proxymodel.HTTP, t.headerLimit
		t.trustProxies(l)
	}
	if b.ssl {
		l.Certificates, l.MinTLSVersion, l.ClientAuth = b.certificates, b.minVersion, b.clientAuth()
		if t.http {
			l.Protocol = proxymodel.HTTPS
		} else if slices.Contains(b.words, "alpn") {
			b.st.Approximate("no protocol is negotiated; add alpn to the routes if all clients offer one")
		}
	}
	return r.finish(backendOnly)
}

// settings translates the settings for all clients.
func (t *translator) settings() {
	t.setListenerTimeouts()
	out := &t.site.Globals
	out.Timeouts.Drain = t.global.last("hard-stop-after").timeout()
	if t.logs {
		out.Distributor.AccessLog.Path = "-"
	}
}
