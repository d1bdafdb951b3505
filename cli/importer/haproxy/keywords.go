package haproxy

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// keyword returns the name under which the tables list a line. Options are listed as option:NAME.
func (l *line) keyword() string {
	if l.word(0) == "option" || l.word(0) == "timeout" {
		return l.word(0) + ":" + l.word(1)
	}
	return l.word(0)
}

// harmless lists the lines that neither restrict nor change requests and responses, with the reason.
var harmless = proxymodel.NewKeywords(map[string]string{
	"mode enabled disabled description id node localpeer setenv presetenv default-path ca-base crt-base ssl-server-verify": "",
	"daemon user group uid gid chroot pidfile master-worker mworker-max-reloads nbproc nbthread thread-group* cpu-map cpu-policy " +
		"cpu-set numa-cpu-mapping bind-process ulimit-n fd-hard-limit strict-limits quiet debug zero-warning set-dumpable setcap " +
		"cpu-affinity max-threads-per-group prealloc-fd no-memory-trimming anonkey debug.counters warn-blocked-traffic-after " +
		"stats-file guid expose-* insecure-* unix-bind grace " +
		"hard-stop-after close-spread-time cluster-secret": "set in the systemd unit, or not needed",
	"maxconn maxsslconn maxpipes maxzlibmem maxcomp* fullconn backlog": "a distributor sizes its own resources",
	"tune.* spread-checks max-spread-checks busy-polling noepoll nopoll nosplice noreuseport nogetaddrinfo hash-type hash-balance-factor " +
		"http-reuse max-keep-alive-queue noevports nokqueue noktls limited-quic harden.reject-privileged-ports.quic hash-preserve-affinity " +
		"max-session-srv-conns pp2-never-send-local h2-workaround-bogus-websocket-clients profiling.* httpclient.* " +
		"timeout:client-fin timeout:server-fin timeout:tarpit " +
		"timeout:client-hs option:splice-* option:tcp-smart-* " +
		"option:nolinger option:abortonclose option:prefer-last-server option:http-no-delay option:http-buffer-request " +
		"option:http-use-htx option:idle-close-on-response option:independent-streams option:independant-streams " +
		"option:http-ignore-probes": "tunes HAProxy",
	"log log-* error-log-format capture declare unique-id-format option:httplog option:httpslog option:tcplog option:dontlog* " +
		"option:logasap option:log-* option:socket-stats option:contstats": "requests are logged to the journal, in the distributor's format",
	"option:http-server-close option:http-keep-alive option:httpclose option:forceclose option:http-pretend-keepalive": "connections are kept",

	"clitcpka-* srvtcpka-* option:tcpka option:clitcpka option:srvtcpka": "TCP keepalive is always on",

	"option:redispatch": "a request is sent to another server if one cannot be reached",
	"timeout:client timeout:http-request timeout:http-keep-alive timeout:tunnel": "",
	"server-state-* load-server-state-from-file":                                 "a reload keeps the state of servers",
	"ssl-default-bind-ciphers* ssl-default-server-ciphers* ssl-default-bind-curves ssl-default-server-curves ssl-default-server-options " +
		"ssl-dh-param-file ssl-load-extra-* ssl-mode-async ssl-engine ssl-provider* ssl-propquery " +
		"ssl-skip-self-issued-ca": "a distributor selects secure TLS parameters",
	"h1-case-adjust* acl stick-table lua-load* lua-prepend-path " +
		"51degrees* deviceatlas* wurfl* set-var*": "has no effect unless a rule uses it",
})

const streamsBodies = "request bodies are streamed; buffer_requests of a pool collects up to 16 MiB"

// differing has the consequences of the lines that close nothing, but whose absence clients, servers or operators can notice. The report
// lists the other harmless lines as not needed.
var differing = proxymodel.NewKeywords(map[string]string{
	"maxconn maxsslconn fullconn":        "only memory and file descriptors limit the connections of clients",
	"hash-type hash-preserve-affinity":   "hashes are consistent, with the distributor's function",
	"option:http-buffer-request":         streamsBodies,
	"option:redispatch":                  redispatches,
	"option:prefer-last-server":          "each request is balanced separately, unless it authenticates its connection",
	"option:httpclose option:forceclose": keepsClients,
	"dynamic-cookie-key":                 "cookies have the distributor's values, so each session can move once",
	"stick-table":                        "a distributor has no such table; only the rules that use it are translated",
	"stats":                              "a distributor has its own page and socket",
	"retry-on":                           redispatches,
	"tcp-response":                       "responses are not inspected",
	"grace close-spread-time":            "timeouts: drain limits a stop",
	"ssl-default-* ssl-dh-param-file":    proxymodel.OwnTLS,

	"timeout:client-fin timeout:server-fin timeout:client-hs":                    "a distributor has no separate timeout for this phase",
	"timeout:client timeout:http-request timeout:http-keep-alive timeout:tunnel": "no route or listener uses this value",
	"http-reuse option:http-server-close max-keep-alive-queue":                   proxymodel.Reuses,

	"log log-format* capture option:dontlog-normal": "all requests are logged to the journal, in the distributor's format",
})

// equivalent lists the harmless lines that describe a distributor.
var equivalent = []string{"option redispatch", "option http-keep-alive", "http-reuse always", "option clitcpka", "option abortonclose"}

// omitted lists the lines that change the behaviour, but whose absence opens nothing, with the consequence.
var omitted = proxymodel.NewKeywords(map[string]string{
	"option:h1-case-adjust-*": "field names keep the letter case of their sender",
	"ocsp-update.*":           "no OCSP responses are sent",
	"email-alert":             "no mail is sent; notify: of the directors reports events",
	"source":                  "the kernel selects the source address",

	"maxconnrate maxsessrate maxsslrate rate-limit": "new connections are accepted at once instead of at a limited rate",

	"errorloc* errorfiles http-error":                                                    "clients get the distributor's own error responses",
	"ignore-persist force-persist option:persist appsession persist":                     "clients stay on a server only while it is up",
	"option:accept-invalid-http-request option:accept-unsafe-violations-in-http-request": "invalid requests always get 400",
})

// ruleKeywords are evaluated in order for each request.
var ruleKeywords = proxymodel.NewKeywords(map[string]string{
	"tcp-request http-request http-response http-after-response redirect use_backend use-server stats": "",
})

// The known settings that apply to only one side of a proxy. Defaults and listen sections have both kinds.
var (
	frontendOnly = proxymodel.NewKeywords(map[string]string{"bind default_backend monitor monitor-uri unique-id-header": ""})
	backendOnly  = proxymodel.NewKeywords(map[string]string{
		"server server-template default-server balance cookie dynamic-cookie-key stick retries timeout:server timeout:connect " +
			"retry-on timeout:queue timeout:check http-check tcp-check external-check tcp-response dispatch http-send-name-header use-fcgi-app " +
			"option:httpchk option:smtpchk option:ssl-hello-chk option:tcp-check option:mysql-check option:pgsql-check " +
			"option:redis-check option:ldap-check option:external-check option:allbackups option:checkcache option:forwarded " +
			"option:accept-invalid-http-response option:accept-unsafe-violations-in-http-response": "",
	})
)

// finish returns why the section is closed: it has failed, or has a line that is neither translated nor known to be safe. otherSide
// has the settings that the reader is not responsible for.
func (r *reader) finish(otherSide proxymodel.Keywords) []proxymodel.Cause {
	for s := r.section; s != nil; s = s.defaults {
		if s.err != nil {
			r.fail(s.line, s.err)
		}
	}
	for _, l := range r.inherited() {
		keyword := l.keyword()
		consequence, isOmitted := omitted.Lookup(keyword)
		switch {
		case keyword == "bind" && isQUIC(l.word(1)) && !strings.Contains(l.word(1), ","): // it has no listener, even in an .if block
		case otherSide.Has(keyword), ruleKeywords.Has(keyword) && keyword != "stats", keyword == "acl":
		case l.err != nil && (!harmless.Has(keyword) || keyword == "mode" || keyword == "disabled" || keyword == "enabled"):
			r.fail(l, l.err)
		case r.used[l], harmless.Has(keyword) && !isOmitted, keyword == "stats":
		case r.hasNoEffect(l):
		case isOmitted:
			l.st.Omit(consequence)
		case keyword == "use-fcgi-app":
			r.fail(l, proxymodel.ErrWebServer)
		default:
			r.fail(l, proxymodel.ErrUnknown)
		}
	}
	return r.causes
}

// hasNoEffect reports whether a line disables something, is disabled by a later line, or only declares a filter that rules control.
func (s *section) hasNoEffect(l *line) bool {
	switch l.word(0) {
	case "no":
		return l.word(1) == "option" || l.word(1) == "log"
	case "option":
		return s.option(l.word(1)) == nil
	}
	return l.word(0) == "filter" && slices.Contains([]string{"compression", "cache", "trace"}, l.word(1))
}

// otherSections explains the sections that are neither proxies nor global. Lines that refer to them are translated on their own.
var otherSections = map[string]string{
	"program":     "the program is not started",
	"log-forward": "logs are not forwarded, so its ports have no listener",
	"peers":       "each distributor counts on its own",
	"acme":        "certificates are no longer renewed; use acme: in the https listener",
}

// noteRest records the outcome of the lines that have none. Each section in use has been checked, so these are harmless, overridden,
// or in a place from which no request is served.
func (t *translator) noteRest() {
	for _, s := range t.all {
		if consequence := otherSections[s.kind]; consequence != "" {
			s.st.Omit(consequence)
		}
		for _, l := range s.lines {
			why, isHarmless := harmless.Lookup(l.keyword())
			switch difference, differs := differing.Lookup(l.keyword()); {
			case l.st.Outcome != 0:
			case s.kind == "userlist": // user and group have another meaning in global
				l.done()
			case slices.Contains(equivalent, strings.Join(l.words, " ")):
				l.st.Done(why)
			case differs:
				l.st.Differs(difference)
			case l.word(0) == "no" && slices.Contains(equivalent, strings.Join(l.from(1), " ")):
				l.st.Differs("a distributor always behaves as with this option")
			case isHarmless:
				l.st.Unneeded(why)
			default:
				l.st.Done("applies to no request that a route serves")
			}
		}
	}
}

var errIncomplete = errors.New("the line is not complete")
