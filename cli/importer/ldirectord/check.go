package ldirectord

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// ports maps ports to the services that ldirectord assumes for them.
var ports = map[uint16]string{
	21: "ftp", 25: "smtp", 53: "dns", 80: "http", 110: "pop", 119: "nntp", 143: "imap", 389: "ldap", 443: "https", 587: "submission",
	636: "ldaps", 993: "imaps", 995: "pops", 1521: "oracle", 1812: "radius", 3128: "http_proxy", 3306: "mysql", 5432: "pgsql", 5060: "sip",
}

// checks returns the check for all real servers. If they differ, the first one applies.
func (s *section) checks(svc *service) []spec.Check {
	settings := *s // the check of each real server searches them, so they are separated from the real servers
	settings.own = slices.DeleteFunc(slices.Clone(s.own), func(l *line) bool { return l.key == "real" || l.key == "real6" })
	s = &settings
	kind, word := s.kind(svc)
	if kind == "off" {
		for i := range svc.RealServers {
			svc.RealServers[i].Weight = 0
		}
		last(s.own, "checktype").mark(importer.Approximated,
			"ldirectord does not add these servers to the kernel's table: they have weight 0 here")
	}
	var first spec.Check
	for i := range svc.reals {
		r := &svc.reals[i]
		c := s.timing(kind)
		if !s.probe(svc, kind, word, r, &c) {
			return nil
		}
		if port := s.port(r, word); c.Kind != checks.ICMP && (svc.Port == 0 || port != svc.RealServers[i].Port) {
			c.Port = port
		}
		if c.Port == 0 && svc.Port == 0 && c.Kind != checks.ICMP {
			if c.Kind != checks.ScriptKind {
				s.head.mark(importer.NotTranslated, "the servers are not checked: neither checkport nor a real server has a port")
				return nil
			}
			c.Port = 1
			s.head.mark(importer.Approximated, "port: 1 only fills the required key of the check: the program does not use it")
		}
		switch {
		case i == 0:
			first = c
		case c != first:
			r.line.mark(importer.NotTranslated, "it is checked like %s, as the checks of a service are the same for all of its real servers",
				svc.RealServers[0].Addr)
		}
	}
	if first.Kind == "" {
		return nil
	}
	return []spec.Check{first}
}

// kind returns the checktype, and the service that it negotiates with.
func (s *section) kind(svc *service) (kind, word string) {
	kind, word = "negotiate", "none"
	if svc.FWMark == 0 && ports[svc.Port] != "" {
		word = ports[svc.Port]
	}
	if l := last(s.own, "service"); l != nil {
		word = l.text()
	}
	l := last(s.own, "checktype")
	if l == nil {
		return kind, word
	}
	if digits.MatchString(l.value) {
		l.mark(importer.Approximated, "ldirectord connects this many times between two requests; here each check is a request")
		return kind, word
	}
	return regexp.MustCompile(`[\w-]+`).FindString(l.value), word
}

// port returns the port of a check.
func (s *section) port(r *real, word string) uint16 {
	if l := last(s.own, "checkport"); l != nil {
		return uint16(l.number(1, 65535, int64(r.port)))
	}
	if r.port != 0 {
		return r.port
	}
	for port, name := range ports {
		if name == word {
			return port
		}
	}
	return 0
}

// timing returns how often a check runs, and how many failures count. The defaults are ldirectord's.
func (s *section) timing(kind string) spec.Check {
	c := spec.Check{Check: checks.Check{Rise: 1}, Path: spec.PathRIP}
	interval := last(s.global, "checkinterval")
	if own := last(s.own, "checkinterval"); own != nil {
		if s.text("fork", "no") == "yes" {
			interval = own
		} else {
			own.mark(importer.Translated, "it has no effect without fork=yes")
		}
	}
	c.Interval = time.Duration(interval.number(1, 3600, 10)) * time.Second
	c.Fast = c.Interval
	// Each of the two timeouts is the default of the other one, and the service's settings have precedence.
	keys, def := []string{"checktimeout", "negotiatetimeout"}, int64(5)
	if kind == "negotiate" {
		keys, def = []string{"negotiatetimeout", "checktimeout"}, 30
	}
	var timeout *line
	for _, lines := range [][]*line{s.own, s.global} {
		for _, key := range keys {
			if l := last(lines, key); l != nil && timeout == nil {
				timeout = l
			}
		}
	}
	c.Timeout = time.Duration(timeout.number(1, 60, def)) * time.Second
	c.Fall = int(s.get("failurecount").number(1, 100, 1))
	if attempts := s.get("checkcount").number(1, 100, 1); kind == "ping" && attempts > 1 {
		c.Fall = min(c.Fall*int(attempts), 100)
		c.Fast = min(c.Timeout, c.Interval)
	}
	return c
}

// probe sets what a check sends and expects. It returns false if the servers are not checked.
func (s *section) probe(svc *service, kind, word string, r *real, c *spec.Check) bool {
	switch kind {
	case "negotiate":
		return s.negotiate(svc, word, r, c)
	case "connect":
		c.Kind = checks.TCP
		if svc.Protocol == ipvs.UDP {
			c.Kind = checks.ICMP
		}
	case "ping":
		c.Kind = checks.ICMP
	case "external", "external-perl":
		c.Kind = checks.ScriptKind
		c.Script = checks.Script{User: "root", Command: s.program(svc, kind, r)}
	case "on", "off":
		return false
	default:
		last(s.own, "checktype").mark(importer.NotTranslated, "no such type, and ldirectord rejects the file: the servers are not checked")
		return false
	}
	return true
}

// program returns the command of an external check: ldirectord passes the virtual service and the real server as arguments.
func (s *section) program(svc *service, kind string, r *real) string {
	l := last(s.own, "checkcommand")
	command := "/bin/true"
	if l != nil {
		command = l.text()
	}
	var words []string
	if kind == "external-perl" {
		words = append(words, "/usr/bin/perl")
	}
	fields := strings.Fields(command)
	if len(fields) > 1 {
		l.mark(importer.Approximated, "ldirectord reads the whole text as the path of a program; here %s gets arguments", fields[0])
	}
	for _, f := range fields {
		words = append(words, quoting.ShellQuoted(f)) // script_commands of earlier imports have these quotes
	}
	virtual, rip := strconv.FormatUint(uint64(svc.FWMark), 10), "$DROVER_RIP"
	if svc.FWMark == 0 {
		virtual = svc.Addr.String()
	}
	if svc.Family == ipvs.IPv6 {
		if rip = "[$DROVER_RIP]"; svc.FWMark == 0 {
			virtual = "'[" + virtual + "]'"
		}
	}
	port := strconv.Itoa(int(r.port))
	if last(s.own, "checkport") == nil && slices.ContainsFunc(svc.reals, func(o real) bool { return o.port != r.port }) {
		port = `"$DROVER_PORT"`
	}
	return fmt.Sprintf("/bin/sh\n-c\nexec %s %s %d %q %s", strings.Join(words, " "), virtual, svc.Port, rip, port)
}

// negotiate makes a check of the protocol of the service, or of its port where there is none for that protocol.
func (s *section) negotiate(svc *service, word string, r *real, c *spec.Check) bool {
	switch word {
	case "none":
		return false
	case "http", "https":
		s.http(word, r, c)
	case "dns":
		c.Kind, c.Name, c.Record = checks.DNS, checks.DefaultDNSName, checks.DefaultDNSRecord
		c.Transport = spec.DNSTransport("", svc.Protocol)
		if name := strings.TrimPrefix(s.request(r), "/"); name != "" {
			c.Name, c.Record = strings.TrimSuffix(name, ".")+".", "A"
		}
		if l := last(s.own, "receive"); l != nil {
			l.mark(importer.NotTranslated, "any response without an error is accepted")
		}
	case "smtp", "submission":
		c.Kind, c.Helo = checks.SMTP, checks.DefaultHelo
	default:
		s.exchange(svc, word, r, c)
	}
	return true
}

// only notes that a check does not speak the protocol of the service.
func (s *section) only(word, what string) {
	head := s.head
	if l := last(s.own, "service"); l != nil {
		head = l
	}
	head.mark(importer.NotTranslated, "Drover has no check for %s: this one %s", word, what)
	for _, key := range []string{"request", "receive", "login", "passwd", "database", "secret"} {
		if l := last(s.own, key); l != nil {
			l.mark(importer.NotTranslated, "Drover has no check for %s", word)
		}
	}
}

// request returns the request for a real server.
func (s *section) request(r *real) string {
	if r.own {
		return r.request
	}
	if l := last(s.own, "request"); l != nil {
		return l.text()
	}
	return ""
}

func (s *section) http(word string, r *real, c *spec.Check) {
	c.Kind = checks.HTTP
	if word == "https" {
		c.Kind, c.TLS.Insecure = checks.HTTPS, true
	}
	c.HTTP = checks.Request{Method: "GET", URI: "/" + escape(strings.TrimLeft(s.request(r), "/")), Status: "200-399"}
	c.SelectsRole = importer.SelectsRole(c.HTTP.URI)
	if l := last(s.own, "httpmethod"); l != nil {
		c.HTTP.Method = strings.ToUpper(l.text())
	}
	if l := last(s.own, "virtualhost"); l != nil {
		c.HTTP.Host = l.text()
	}
	l := last(s.own, "receive")
	expected := r.receive
	if !r.own && l != nil {
		expected = l.text()
	}
	if l == nil || r.own {
		l = r.line
	}
	if expected == "" {
		s.redirects("a redirect counts as a success")
		return
	}
	c.HTTP.Status = "200-299"
	s.redirects("the response itself must match")
	if _, err := regexp.Compile(expected); err != nil {
		l.mark(importer.NotTranslated, "%v", err)
		return
	}
	c.HTTP.Body = perlTokens.ReplaceAllStringFunc(expected, func(token string) string {
		if token == "$" { // in Perl, it also matches before a final newline
			return `\n?$`
		}
		return token
	})
}

// perlTokens matches an escaped character, a class, or the anchor $.
var perlTokens = regexp.MustCompile(`\\.|\[\^?\]?(?:\\.|[^\]])*\]|\$`)

// redirects records that a check does not follow redirects, at the line that requests it if there is one.
func (s *section) redirects(instead string) {
	l := s.head
	for _, key := range []string{"service", "request"} {
		if own := last(s.own, key); own != nil {
			l = own
		}
	}
	l.mark(importer.Approximated, "ldirectord follows redirects; here %s", instead)
}

// escape encodes the bytes that are not valid in a request line.
func escape(uri string) string {
	var b strings.Builder
	for i := 0; i < len(uri); i++ {
		if c := uri[i]; c <= ' ' || c > '~' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
