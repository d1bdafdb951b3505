package haproxy

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// step continues the evaluation of a request, and returns the rules for all that can follow.
type step func(state) proxymodel.Rules

// frontendRules returns the rules for the requests or connections to the frontend.
func (t *translator) frontendRules(s state) proxymodel.Rules {
	f := t.front
	s.proxy, s.inConnection = f, true
	return t.run(f.inherited("tcp-request", "connection"), s, func(s state) proxymodel.Rules {
		s.inConnection = false
		return t.run(f.inherited("tcp-request", "session"), s, func(s state) proxymodel.Rules {
			return t.proxyRules(s, func(s state) proxymodel.Rules { return t.selectBackend(f.own("use_backend"), s) })
		})
	})
}

// rulesOf returns the rules of the current proxy. A backend does not repeat the rules of the defaults that it shares with the frontend.
func (t *translator) rulesOf(p *section, words ...string) []*line {
	if p != t.front && p.defaults == t.front.defaults {
		return p.own(words...)
	}
	return p.inherited(words...)
}

// proxyRules evaluates the rules that frontends and backends share.
func (t *translator) proxyRules(s state, then step) proxymodel.Rules {
	p := s.proxy
	for _, l := range t.rulesOf(p, "tcp-request") {
		if l.word(1) == "inspect-delay" {
			l.st.Differs("timeouts: request limits the wait for the first bytes instead")
		} else if !slices.Contains([]string{"connection", "session", "content"}, l.word(1)) {
			return proxymodel.Close(l.st, proxymodel.ErrUnknown)
		}
	}
	return t.run(t.rulesOf(p, "tcp-request", "content"), s, func(s state) proxymodel.Rules {
		if p.mode() != "http" && (p == t.front || !t.http) {
			for _, l := range slices.Concat(p.own("http-request"), p.own("redirect"), p.own("http-response")) {
				if t.http { // HAProxy warns that it ignores the rule, but applies some once a backend has switched to HTTP
					return proxymodel.Close(l.st, errors.New("the rule needs mode http; add that, or remove the rule"))
				}
				l.st.Omit("HAProxy ignores the rule in mode tcp, and so does the import; add mode http if it should apply")
			}
			return then(s)
		}
		return t.monitor(s, func(s state) proxymodel.Rules {
			return t.run(t.rulesOf(p, "http-request"), s, func(s state) proxymodel.Rules {
				return t.statistics(s, func(s state) proxymodel.Rules { return t.run(p.own("redirect"), s, then) })
			})
		})
	})
}

// monitor answers the requests for monitor-uri.
func (t *translator) monitor(s state, then step) proxymodel.Rules {
	l := s.proxy.last("monitor-uri")
	if l == nil || s.proxy != t.front {
		return then(s)
	}
	l.done()
	rules := t.respond(s, l, proxymodel.Answer{Status: 200})
	for _, fail := range s.proxy.own("monitor", "fail") {
		fail.done()
		if _, c, err := splitRule(fail.words); err != nil {
			rules = proxymodel.Close(fail.st, err)
		} else {
			rules = proxymodel.If(t.test(c, fail, s), t.respond(s, fail, proxymodel.Answer{Status: 503}), rules)
		}
	}
	return proxymodel.If(proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, proxymodel.Value{Text: l.word(1)}), rules, then(s))
}

// run evaluates a set of rules in order, and continues with then. allow and accept skip the rest of the set.
func (t *translator) run(rules []*line, s state, then step) proxymodel.Rules {
	if len(rules) == 0 {
		return then(s)
	}
	l := rules[0]
	l.done()
	next := func(s state) proxymodel.Rules { return t.run(rules[1:], s, then) }
	words, c, err := splitRule(l.words)
	if t.budget--; t.budget < 0 {
		err = proxymodel.ErrTooComplex
	}
	r := rule{translator: t, line: l, next: next, accept: then}
	switch verb := r.parse(words); {
	case t.limits[l]:
		return next(s)
	case l == t.setSource:
		return r.applySource(s)
	case harmlessActions.Has(verb):
		r.noteHarmless(s)
		return t.awaitHello(&r, c, s, next)
	case err != nil:
		return proxymodel.Close(l.st, err)
	case l.err != nil && !errors.Is(l.err, errConditionalBlock):
		return proxymodel.Close(l.st, l.err)
	}
	if rules, ok := t.byUsers(c, l, s, func(s state) proxymodel.Rules { return t.run(rules, s, then) }); ok {
		return rules
	}
	if limited, others, ok := r.limit(c, s); ok {
		return proxymodel.Branch(t.test(others, l, s), func() proxymodel.Rules { return limited(s) }, func() proxymodel.Rules { return next(s) })
	}
	return t.awaitHello(&r, c, s, func(s state) proxymodel.Rules {
		holds := t.test(c, l, s)
		if l.err != nil {
			holds = holds.And(proxymodel.Unknown(l.st, l.err))
		}
		return proxymodel.Branch(holds, func() proxymodel.Rules { return r.apply(s) }, func() proxymodel.Rules { return next(s) })
	})
}

// harmlessActions affect only logs, priorities and counters. A condition on a counter is translated or closed on its own.
var harmlessActions = proxymodel.NewKeywords(map[string]string{
	"disable-l7-retry track-sc* wait-for-handshake": "",
	"sc-inc-* sc-set-* sc-add-*":                    "a distributor has no such counter",
	"capture set-log-level":                         "the access log has the distributor's format",
	"set-nice set-priority-*":                       "all requests have the same priority",
	"wait-for-body":                                 streamsBodies,
	"strict-mode":                                   "changes of fields cannot fail",
})

func (r *rule) noteHarmless(s state) {
	switch why, _ := harmlessActions.Lookup(r.verb); {
	case r.verb == "set-log-level" && r.arg(0) == "silent":
		r.st.Approximate(proxymodel.LogsEverything)
	case r.arg(0) == "src" && r.seesProxy(s):
		r.st.Approximate(errProxyAddress.Error())
	default:
		r.st.Differs(why)
	}
}

// rule is a line with an action.
type rule struct {
	*translator
	*line
	verb, param  string // of an action such as set-var(txn.a)
	args         []string
	next, accept step
}

// parse reads the action, and returns its name.
func (r *rule) parse(words []string) string {
	at := map[string]int{"redirect": 0, "tcp-request": 2}
	i, ok := at[words[0]]
	if !ok {
		i = 1
	}
	if i < len(words) {
		r.verb, r.param, _ = strings.Cut(strings.TrimSuffix(words[i], ")"), "(")
		r.args = words[i+1:]
	}
	return r.verb
}

func (r *rule) arg(i int) string { return (&line{words: r.args}).word(i) }

// apply returns the rules for the requests that meet the condition.
func (r *rule) apply(s state) proxymodel.Rules {
	switch r.verb {
	case "allow", "accept":
		return r.accept(s)
	case "set-var", "set-var-fmt", "unset-var":
		return r.next(r.setVariable(s))
	case "set-header", "add-header", "del-header", "replace-header", "replace-value":
		return r.changeHeader(s)
	case "set-mark", "set-tos", "set-fc-mark", "set-fc-tos", "set-bc-mark", "set-bc-tos":
		r.st.Omit("packets are not marked, so firewall and routing rules for the mark no longer apply")
		return r.next(s)
	case "cache-use", "cache-store":
		r.st.Omit("a distributor has no cache, so servers get every request")
		return r.next(s)
	}
	if s.inResponse {
		return proxymodel.Close(r.st, errors.New("a route can only change the header fields of a response"))
	}
	switch r.verb {
	case "deny", "reject", "tarpit", "silent-drop", "return":
		return r.answer(s)
	case "auth":
		return r.challenge(s, r.after("realm"))
	case "redirect":
		return r.redirect(s)
	case "set-path", "set-pathq", "set-uri", "replace-path", "replace-pathq", "replace-uri":
		return r.changePath(s)
	case "set-src":
		return proxymodel.Close(r.st, errSetSource)
	case "set-timeout":
		return r.setTimeout(s)
	case "normalize-uri":
		r.st.Approximate("servers get the path as the client sent it, and ambiguous paths get 400")
		return r.next(s)
	case "use-service":
		if r.arg(0) == "prometheus-exporter" {
			r.st.Approximate("clients get the distributor's metrics")
			return r.page(s, r.line, proxymodel.Path{To: "/metrics"})
		}
	}
	return proxymodel.Close(r.st, proxymodel.ErrUnknown)
}

func (r *rule) setVariable(s state) state {
	name, _, conditional := strings.Cut(r.param, ",")
	x, _ := parseSample(r.arg(0))
	v := stored{x, new(s)}
	if r.verb != "set-var" || conditional || len(r.args) != 1 {
		v.state = nil
	}
	if _, again := s.vars[name]; again && x.fetch != "str" && x.fetch != "int" && x.fetch != "bool" && x.fetch != "path" {
		v.state = nil // HAProxy keeps the old value if the sample is missing
	}
	if x.fetch == "hdr" && !x.isHost() || x.fetch == "cook" || x.fetch == "urlp" || x.fetch == "url_param" {
		v.state = nil // the variable has only one of the values that an ACL would try
	}
	s.vars = with(s.vars, name, v)
	return s
}
