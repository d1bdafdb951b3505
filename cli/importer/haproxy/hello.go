package haproxy

import (
	"cmp"
	"errors"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// HAProxy evaluates its rules as soon as it accepts a connection, and only waits for the ClientHello at a tcp-request content rule whose
// result depends on it. Without such a rule, the outcome depends on whether the ClientHello has already arrived.

var errRace = errors.New("HAProxy refuses these connections if their ClientHello arrives late; add tcp-request inspect-delay, and make " +
	"the first tcp-request content rule wait for the ClientHello, such as with accept if { req.ssl_hello_type 1 }")

// waiting marks the connections for which the frontend waits. Their outcome is the same as with an early ClientHello.
var waiting = proxymodel.Action{Settings: proxymodel.Settings{Pool: "(waiting)"}}

// helloRules returns the rules for the connections that begin with a ClientHello. They refuse what HAProxy refuses at either timing.
func (t *translator) helloRules() proxymodel.Rules {
	rules := t.frontendRules(state{hello: true})
	if !t.readsHello {
		return rules
	}
	early := t.frontendRules(state{early: true})
	if t.racing == nil {
		return rules
	}
	t.bind.st.Approximate("HAProxy may evaluate a condition before the ClientHello has arrived, and a distributor always waits for it; " +
		"a rule that matched only by chance now always applies")
	return proxymodel.Restrict(rules, early, proxymodel.Cause{By: t.racing.st, Err: errRace})
}

// isHelloCriterion reports whether the line of an ACL reads the ClientHello.
func isHelloCriterion(acl *line) bool { return isHelloSample(acl.word(2)) }

func isHelloSample(text string) bool {
	x, _ := parseSample(text)
	return x.fetch == "ssl_hello_type" || x.fetch == "ssl_sni"
}

// awaitHello evaluates a rule before the ClientHello has arrived. then evaluates it for the connections for which HAProxy does not wait.
func (t *translator) awaitHello(r *rule, c condition, s state, then step) proxymodel.Rules {
	if !s.early || r.err != nil || !mayWait(r.line, s) {
		return then(s)
	}
	waits := t.undecided(c, s)
	if r.verb == "capture" && isHelloSample(r.arg(0)) {
		waits = waits.Or(t.test(c, r.line, s))
	}
	return proxymodel.Branch(waits.Assumed(), func() proxymodel.Rules {
		if s.backend == nil {
			return proxymodel.Do(waiting)
		}
		late := s
		late.early, late.hello = false, true
		return then(late)
	}, func() proxymodel.Rules { return then(s) })
}

// readHello records that a condition depends on the ClientHello.
func (t *translator) readHello(s state) {
	t.readsHello = true
	if s.early && (s.line == nil || !mayWait(s.line, s)) {
		t.racing = cmp.Or(t.racing, s.line, t.front.line)
	}
}

// mayWait reports whether HAProxy waits at a line if its condition is undecided.
func mayWait(l *line, s state) bool {
	return l.word(0) == "tcp-request" && l.word(1) == "content" && s.proxy.last("tcp-request", "inspect-delay") != nil
}

// undecided returns the connections for which a condition has no result without the ClientHello. HAProxy evaluates the terms of a
// conjunction from left to right, and stops at the first one that is false or undecided.
func (t *translator) undecided(c condition, s state) proxymodel.Cond {
	open, holds := proxymodel.Never, proxymodel.Never
	for _, all := range c.anyOf {
		reached := proxymodel.Always
		for _, x := range all {
			lines := s.definitions(x)
			if !slices.ContainsFunc(lines, isHelloCriterion) {
				reached = reached.And(t.testTerm(x, s))
				continue
			}
			matches := proxymodel.Never
			for _, l := range slices.DeleteFunc(slices.Clone(lines), isHelloCriterion) {
				matches = matches.Or(t.criterion(l.from(2), s))
			}
			open, reached = open.Or(reached.And(matches.Not())), reached.And(matches).And(proxymodel.Constant(!x.negated))
		}
		holds = holds.Or(reached)
	}
	return open.And(holds.Not())
}
