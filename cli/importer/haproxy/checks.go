package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// checkOptions select the kind of health check.
var checkOptions = []string{
	"httpchk", "tcp-check", "smtpchk", "ssl-hello-chk", "mysql-check", "pgsql-check", "redis-check", "ldap-check", "external-check",
}

var errCheck = errors.New("a distributor cannot run this check, which might decide which server is the primary")

// checks translates the health checks of a backend. A check that is not translated completely closes it.
func (t *translator) checks(r *reader, servers []server, p *proxymodel.Pool) {
	var option *line // the last one applies
	for _, l := range r.inherited("option") {
		if slices.Contains(checkOptions, l.word(1)) {
			option, r.used[l] = r.option(l.word(1)), true
		}
	}
	r.takeAll("http-check")
	r.takeAll("tcp-check")
	r.takeAll("external-check")
	timeout := r.take("timeout", "check")
	first := slices.IndexFunc(servers, func(s server) bool { return s.has("check") })
	if first < 0 {
		return
	}
	s := servers[first]
	option.done()
	compareChecks(r, s, servers)
	p.Checks = t.probes(r, option, s)
	for i := range p.Checks {
		c := &p.Checks[i]
		s.schedule(c, timeout)
		c.SelectsRole = importer.SelectsRole(c.URI) ||
			slices.ContainsFunc(c.Steps, func(x proxymodel.Step) bool { return importer.SelectsRole(x.Expect) })
	}
	p.FailClosed = true
	p.CloseWhenDown = slices.ContainsFunc(servers, func(s server) bool { return s.options["on-marked-down"] == "shutdown-sessions" })
	if slices.ContainsFunc(p.Checks, func(c proxymodel.Check) bool { return c.Port != 0 }) { // which replaces the ports of the servers
		for i := range p.Servers {
			p.Servers[i].CheckPort = 0
		}
	}
}

// encryptsCheck reports whether a check uses TLS by default.
func (s server) encryptsCheck() bool {
	return s.has("check-ssl") || s.has("ssl") && !s.has("port") && !s.has("addr")
}

// compareChecks reports the servers whose checks differ from the first server's, as a pool has the same checks for all.
func compareChecks(r *reader, first server, servers []server) {
	for _, s := range servers {
		differs := func(option string) bool { return s.options[option] != first.options[option] }
		switch {
		case !s.has("check"):
			s.st.Approximate("the server is checked like the others, and gets no traffic unless it passes")
		case s.encryptsCheck() != first.encryptsCheck():
			r.fail(s.line, errors.New("all servers of a pool have the same checks"))
		case slices.ContainsFunc([]string{"inter", "fastinter", "rise", "fall", "check-sni", "on-marked-down"}, differs):
			s.st.Approximate("all servers of a pool have the same settings for checks")
		case s.has("check-send-proxy") && (s.has("port") || s.has("addr")):
			s.st.Approximate("checks on another port do not send the PROXY protocol")
		}
	}
}

// schedule sets the timing of a check.
func (s server) schedule(c *proxymodel.Check, timeout *line) {
	duration := func(text string) time.Duration {
		d, _ := parseDuration(text)
		return min(max(d, checks.MinInterval), checks.MaxInterval)
	}
	c.Interval = duration(cmp.Or(s.options["inter"], "2s"))
	c.FastInterval = min(duration(cmp.Or(s.options["fastinter"], s.options["inter"], "2s")), c.Interval)
	c.Timeout = min(cmp.Or(timeout.timeout(), c.Interval), checks.MaxTimeout)
	if n, _ := strconv.Atoi(s.options["rise"]); n != checks.DefaultRise {
		c.Rise = min(n, checks.MaxRiseFall)
	}
	if n, _ := strconv.Atoi(s.options["fall"]); n != checks.DefaultFall {
		c.Fall = min(n, checks.MaxRiseFall)
	}
	if c.Timeout < timeout.timeout() {
		timeout.st.Differs("the timeout is " + proxymodel.FormatDuration(c.Timeout) + ", the limit for a check")
	}
	for i, option := range []string{"inter", "fastinter"} {
		used := []time.Duration{c.Interval, c.FastInterval}[i]
		if written, _ := parseDuration(s.options[option]); written != used {
			s.written[option].Differs(option + " is " + proxymodel.FormatDuration(used) + ", the nearest value that a check accepts")
		}
	}
	for _, option := range []string{"rise", "fall"} {
		if n, _ := strconv.Atoi(s.options[option]); n > checks.MaxRiseFall {
			s.written[option].Differs(option + " is " + strconv.Itoa(checks.MaxRiseFall) + ", the limit for a check")
		}
	}
}

// checkRules returns the http-check or tcp-check lines of a backend, or of its defaults if it has none.
func checkRules(b *section, keyword string) []*line {
	for ; b != nil; b = b.defaults {
		if lines := b.own(keyword); lines != nil {
			return lines
		}
	}
	return nil
}

// probes returns the checks without their timing.
func (t *translator) probes(r *reader, option *line, s server) []proxymodel.Check {
	c := proxymodel.Check{Type: "tcp"}
	encrypted := s.encryptsCheck()
	switch option.word(1) {
	case "":
	case "httpchk":
		c, encrypted = httpCheck(r, option, encrypted)
	case "tcp-check":
		return t.tcpChecks(r, s)
	case "ssl-hello-chk":
		option.st.Differs("the check completes a TLS handshake")
		encrypted = true
	case "smtpchk":
		if len(option.words) > 2 {
			option.st.Differs("the check sends its own greeting")
		}
		if c.Type = "smtp"; encrypted {
			r.fail(option, errCheck)
		}
	default:
		if c.Steps = protocolSteps(option); c.Steps == nil {
			r.fail(option, errCheck)
		}
	}
	if encrypted {
		t.encrypt(&c, s)
	}
	return []proxymodel.Check{c}
}

func (t *translator) encrypt(c *proxymodel.Check, s server) {
	c.Type = map[string]string{"http": "https", "tcp": "tls"}[c.Type]
	c.Verify, c.ServerName = new(false), cmp.Or(c.ServerName, s.options["check-sni"])
	if s.has("crt") {
		c.Cert = t.below("crt-base", s.options["crt"])
		c.Key = c.Cert
	}
}

// connect reads the options of a connect rule into a check, and reports whether it uses TLS.
func connect(r *reader, l *line, c *proxymodel.Check, byDefault bool) (encrypted bool) {
	for i := 2; i < len(l.words); i++ {
		switch l.words[i] {
		case "default":
			encrypted = encrypted || byDefault
		case "ssl":
			encrypted = true
		case "linger":
			l.st.Differs("linger is not carried over")
		case "port":
			i++
			var err error
			if c.Port, err = strconv.Atoi(l.word(i)); err != nil {
				r.fail(l, errCheck)
			}
		case "sni":
			i++
			c.ServerName = l.word(i)
		case "comment", "alpn":
			l.st.Differs(l.words[i] + " is not carried over")
			i++
		default:
			r.fail(l, errCheck)
		}
	}
	return encrypted
}

// expectation returns the arguments of an expect rule without the options that only affect logs.
func expectation(l *line) (negated bool, kind, value string) {
	words := l.from(2)
	for len(words) > 2 && slices.Contains([]string{"comment", "ok-status", "error-status", "tout-status", "on-success", "on-error",
		"min-recv"}, words[0]) {
		l.st.Differs(words[0] + " is not carried over")
		words = words[2:]
	}
	if len(words) > 0 && words[0] == "!" {
		negated, words = true, words[1:]
	}
	if len(words) != 2 && (len(words) != 4 || words[2] != "comment") {
		return false, "", ""
	}
	kind, marked := strings.CutPrefix(words[0], "!")
	return negated || marked, kind, words[1]
}
