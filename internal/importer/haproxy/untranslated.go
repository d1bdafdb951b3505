package haproxy

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer"
)

// natural lists statements that need no counterpart: Drover does the same by default, or they tune features that it does not have.
var natural = map[string]string{
	"daemon": "", "user": "the unit of the service has it", "group": "the unit of the service has it", "uid": "the unit of the service has it", "gid": "the unit of the service has it", "chroot": "the unit of the service has it",
	"pidfile": "", "nbproc": "", "nbthread": "one event loop for each processor is the default", "cpu-map": "", "maxconn": "Drover has no such limit", "maxsslconn": "Drover has no such limit", "maxconnrate": "Drover has no such limit",
	"ulimit-n": "the unit of the service has it", "spread-checks": "checks are spread by a tenth", "maxpipes": "", "master-worker": "", "quiet": "", "zero-warning": "", "expose-experimental-directives": "", "strict-limits": "",
	"log": "requests are logged to the journal", "log-tag": "", "log-send-hostname": "", "unique-id-format": "", "description": "", "id": "", "setenv": "", "presetenv": "", "node": "", "localpeer": "", "stats": "drover status, and the page of the distributor",
	"ca-base": "", "crt-base": "", "ssl-dh-param-file": "no finite-field Diffie-Hellman is used", "fullconn": "", "hash-type": "", "acl": "no rule uses it", "option": "", "default-server": "", "default-path": "", "grace": "", "backlog": "",
	"bind-process": "", "enabled": "", "mode": "", "balance": "no frontend uses the backend", "server": "no frontend uses the backend", "timeout": "no frontend uses the backend", "cookie": "no frontend uses the backend", "retries": "no frontend uses the backend",
	"http-check": "no server is checked", "http-reuse": "connections are kept", "max-keep-alive-queue": "", "resolvers": "", "numa-cpu-mapping": "", "thread-groups": "", "insecure-fork-wanted": "", "declare": "", "default_backend": "",
	"http-request": "no frontend uses the backend", "http-response": "no frontend uses the backend", "use_backend": "", "tcp-check": "no server is checked", "redirect": "no frontend uses the backend", "h1-case-adjust": "letter case is kept",
	"server-state-file": "a reload keeps the state of servers", "server-state-base": "a reload keeps the state of servers", "load-server-state-from-file": "a reload keeps the state of servers",
	"stick-table": "the lines that use it are translated on their own", "harden.reject-privileged-ports.tcp": "", "close-spread-time": "", "set-dumpable": "", "busy-polling": "", "noepoll": "", "ssl-load-extra-files": "", "wurfl-data-file": "",
}

// options that need no counterpart.
var options = map[string]string{
	"httplog": "the access log has it", "tcplog": "", "dontlognull": "", "dontlog-normal": "", "httpslog": "", "logasap": "", "log-health-checks": "servers that go up or down are in the journal", "log-separate-errors": "", "clflog": "",
	"http-server-close": "connections are kept", "http-keep-alive": "connections are kept", "httpclose": "", "forceclose": "", "http-tunnel": "", "http-pretend-keepalive": "", "http-no-delay": "", "http-buffer-request": "",
	"redispatch": "a request is sent to another server if one fails", "abortonclose": "", "tcpka": "", "clitcpka": "", "srvtcpka": "", "splice-auto": "large bodies are spliced", "splice-request": "large bodies are spliced", "splice-response": "large bodies are spliced",
	"tcp-smart-accept": "", "tcp-smart-connect": "", "socket-stats": "", "contstats": "", "nolinger": "", "allbackups": "", "prefer-last-server": "", "persist": "", "checkcache": "", "http-ignore-probes": "", "http-use-htx": "", "idle-close-on-response": "",
	"forwardfor": "servers get X-Forwarded-For", "originalto": "", "h1-case-adjust-bogus-client": "", "h1-case-adjust-bogus-server": "", "http-use-proxy-header": "", "tcp-check": "no server is checked", "httpchk": "no server is checked",
	"accept-unsafe-violations-in-http-response": "no frontend uses the backend", "accept-invalid-http-response": "no frontend uses the backend",
	"ssl-hello-chk": "no server is checked", "external-check": "", "http-restrict-req-hdr-names": "",
}

var reasons = map[string]string{
	"lua-load": "no code runs in a distributor", "lua-load-per-thread": "no code runs in a distributor", "filter": "filters are not supported", "email-alert": "notify: of the directors reports events", "mailers": "notify: of the directors reports events",
	"stick": "sticky: true keeps clients at their servers, by a cookie", "dispatch": "write a server", "use-server": "write a pool and a route",
	"nameserver": "names are resolved with /etc/resolv.conf", "hold": "names are resolved again when their TTL expires", "accepted_payload_size": "", "resolve_retries": "", "parse-resolv-conf": "", "source": "the kernel chooses the source address",
	"external-check": "checks run no programs here: use a service of directors", "monitor": "answer: of a route can give a status", "monitor-net": "answer: of a route can give a status", "declare": "", "fcgi-app": "a distributor speaks HTTP to servers",
	"transparent": "servers learn the client's address from X-Forwarded-For or the PROXY protocol", "disabled": "remove the section",
}

// untranslated records the outcome of a statement that no other code has translated.
func (t *translator) untranslated(s *section, l *line) {
	if l.st.Outcome != 0 {
		return
	}
	name := l.word(0)
	if name == "no" {
		name = l.word(1)
	}
	switch {
	case s.kind == "resolvers" && (name == "hold" || name == "timeout" || name == "resolve_retries" || name == "accepted_payload_size" || name == "parse-resolv-conf"):
		l.st.Done("names are resolved again when their TTL expires")
	case name == "nameserver" && strings.Contains(l.word(2), "127.0.0."):
		l.st.Done("names are resolved with /etc/resolv.conf")
	case name == "nameserver":
		l.st.Close("names are resolved with /etc/resolv.conf")
	case s.kind == "backend" && !s.used:
		l.st.Done("no frontend uses the backend")
	case s.kind == "cache":
		l.st.Done("the lines that use it are translated on their own")
	case s.kind == "userlist":
		l.st.Done("no route needs it")
	case strings.HasPrefix(name, "log-format") || name == "error-log-format":
		l.st.Close("the access log has lines of JSON; format: combined has the format of web servers")
	case name == "peer":
		l.st.Close("each distributor counts on its own")
	case name == "retry-on" && strings.Trim(strings.Join(l.words[1:], " "), " ") == "conn-failure":
		l.st.Done("")
	case name == "retry-on":
		l.st.Close("requests are sent to another server if one cannot be reached or has closed the connection")
	case name == "capture":
		if field := strings.ToLower(l.word(3)); field == "host" || field == "user-agent" || field == "referer" {
			l.st.Done("the access log has it")
		} else {
			l.st.Close("the access log has other fields")
		}
	case s.kind == "program":
		l.st.Missing("Drover has no such section")
	case strings.HasPrefix(name, "tune."), strings.HasPrefix(name, "51degrees"), strings.HasPrefix(name, "deviceatlas"):
		l.st.Done("it tunes HAProxy")
	case strings.HasPrefix(name, "ssl-default-"):
		l.st.Became(t.tlsDefaults(l))
	case name == "option":
		option := l.word(slices.Index(l.words, "option") + 1)
		if why, ok := options[option]; ok {
			l.st.Done(why)
		} else if option == "accept-unsafe-violations-in-http-request" || option == "accept-invalid-http-request" {
			l.st.Missing("invalid requests always get 400: servers could read them differently")
		} else {
			l.st.Missing("Drover has no such option")
		}
	case reasons[name] != "":
		l.st.Missing(reasons[name])
	default:
		if why, ok := natural[name]; ok {
			l.st.Done(why)
			return
		}
		l.st.Missing("Drover has no such setting")
	}
}

// ticketKeys is the reason why tickets need not be disabled.
const ticketKeys = "sessions still resume; the distributor changes the keys of tickets each day by itself"

// tlsDefaults returns the outcome of a default for all addresses or servers with TLS.
func (t *translator) tlsDefaults(l *line) (importer.Outcome, string) {
	if !strings.HasSuffix(l.word(0), "-options") {
		return importer.Translated, "a distributor chooses secure ones itself"
	}
	out, why := importer.Translated, ""
	if slices.Contains(l.words, "no-tls-tickets") {
		why = ticketKeys
	}
	for i, w := range l.words {
		o, reason := importer.Translated, ""
		switch w {
		case "no-tlsv12":
			o, reason = importer.Approximated, "TLS 1.2 is accepted, too"
		case "no-tlsv13":
			o, reason = importer.Approximated, "TLS 1.3 is accepted, too"
		case "ssl-min-ver", "ssl-max-ver":
			o, reason = versions(w, l.word(i+1))
		}
		out, why = importer.Heavier(out, why, o, reason)
	}
	return out, why
}

// versions compares a limit of TLS versions with what a distributor accepts.
func versions(option, v string) (importer.Outcome, string) {
	if option == "ssl-min-ver" {
		switch v {
		case "TLSv1.2":
			return importer.Translated, ""
		case "TLSv1.3":
			return importer.Approximated, "TLS 1.2 is accepted, too"
		}
		return importer.Approximated, "only TLS 1.2 and 1.3 are accepted"
	}
	if v == "TLSv1.3" {
		return importer.Translated, ""
	}
	return importer.Approximated, "TLS 1.3 is accepted, too"
}
