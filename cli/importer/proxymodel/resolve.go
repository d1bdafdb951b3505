package proxymodel

import (
	"cmp"
	"errors"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Resolve completes a translation. It removes the rules that no request reaches and the pools that no rule uses, merges equal
// listeners, closes whatever a distributor would reject, and records the closures.
func (s *Site) Resolve() {
	var kept []*Listener
	for _, l := range s.mergedListeners() {
		if err := checkListener(l); err != nil {
			s.CloseListener(l, Cause{l.By, err})
			continue
		}
		l.Rules, l.Plain = s.resolveRules(l, l.Rules), s.resolveRules(l, l.Plain)
		if len(l.Rules)+len(l.Plain) > 0 {
			kept = append(kept, l)
		} else {
			l.By.Approximate(l.String() + " has no listener, as no connection would reach a server")
		}
	}
	s.Listeners = kept
	s.closeWildcards()
	used := map[string]bool{}
	for _, l := range s.Listeners {
		for _, r := range slices.Concat(l.Rules, l.Plain) {
			for _, name := range r.pools() {
				used[name] = true
			}
		}
	}
	s.keepDraftPools(used)
	s.pools = poolIndex{}
	s.Pools = slices.DeleteFunc(s.Pools, func(p *Pool) bool { return !used[p.Name] })
	slices.SortStableFunc(s.Pools, func(a, b *Pool) int { return cmp.Or(cmp.Compare(a.At.File, b.At.File), a.At.Line-b.At.Line) })
	s.noteRateLimits()
	for _, c := range s.Closures {
		for _, cause := range c.Causes {
			cause.By.Became(importer.NotTranslated, cause.Err.Error())
		}
	}
}

// mergedListeners joins listeners that differ only in their address, such as those for IPv4 and IPv6.
func (s *Site) mergedListeners() (out []*Listener) {
	for _, l := range s.Listeners {
		i := slices.IndexFunc(out, func(o *Listener) bool {
			return o.Port == l.Port && o.Protocol == l.Protocol && reflect.DeepEqual(o.ListenerSettings, l.ListenerSettings) &&
				slices.EqualFunc(o.Rules, l.Rules, sameRule) && slices.EqualFunc(o.Plain, l.Plain, sameRule) && len(o.Addresses) < 60
		})
		if i < 0 {
			out = append(out, l)
		} else {
			out[i].Addresses = append(out[i].Addresses, l.Addresses...)
		}
	}
	return out
}

// resolveRules returns the final rules of a listener.
func (s *Site) resolveRules(l *Listener, rules Rules) Rules {
	rules = reachable(rules)
	if l.requests() {
		rules = slices.Concat(guardRefusals(rules, s.Refusals), guardAmbiguities(l, rules), s.guardSpellings(rules),
			guardInvalidClients(l, rules))
	}
	var parsed distconf.File
	parsed.Listeners = []distconf.Listener{{Protocol: distconf.HTTPS}}
	for i := range rules {
		var route distconf.Route
		rules[i], route = accepted(rules[i])
		parsed.Routes = append(parsed.Routes, route)
	}
	for _, i := range slices.Backward(parsed.ShadowedRoutes()) {
		rules = slices.Delete(rules, i, i+1)
	}
	s.recordClosures(l, rules)
	if !l.requests() {
		return s.connectionRules(l, rules)
	}
	return rules
}

// maxEarlier limits the earlier conditions on the path whose union is compared with a rule.
const maxEarlier = 30

// reachable removes the rules that no request reaches, and those that the next rule makes redundant.
func reachable(rules Rules) (out Rules) {
	var index ruleIndex // also has the positions of removed rules
	for _, r := range rules {
		r, live := r.withoutDeadValues(out, &index)
		if !live || !isReachable(r, out.at(index.implied(r.literals(), true))) {
			continue
		}
		for len(out) > 0 && r.replaces(out[len(out)-1]) {
			out = out[:len(out)-1]
		}
		r = r.withoutRedundancy(out, &index)
		index.add(r, len(out))
		out = append(out, r)
	}
	return out
}

// replaces reports whether the rule does the same as the one before it for all requests of that one.
func (r Rule) replaces(before Rule) bool {
	return before.By == r.By && slices.Equal(before.Causes, r.Causes) && before.Same(r.Action) && termImplies(before.literals(), r.literals())
}

// withoutRedundancy removes a condition if an earlier rule takes the requests that fail only this condition.
func (r Rule) withoutRedundancy(earlier Rules, index *ruleIndex) Rule {
	term := r.literals()
	for i := len(term) - 1; i >= 0; i-- {
		if term[i].captures || term[i].Key == KeyPercent {
			continue
		}
		term[i].Not = !term[i].Not
		taken := slices.ContainsFunc(earlier.at(index.implied(term, false)), func(e Rule) bool { return termImplies(term, e.literals()) })
		term[i].Not = !term[i].Not
		if taken {
			term = slices.Delete(term, i, i+1)
		}
	}
	r.When, r.Not = nil, nil
	for _, l := range term {
		if l.Not {
			r.Not = append(r.Not, l.Atom)
		} else {
			r.When = append(r.When, l.Atom)
		}
	}
	return r
}

// isReachable returns false if it is known that the earlier rules take all requests that match r.
func isReachable(r Rule, earlier Rules) bool {
	term := r.literals()
	path, _ := r.path()
	var taken []string // paths
	for _, a := range r.Not {
		if a.Key == KeyPath {
			taken = append(taken, a.expression())
		}
	}
	for _, e := range earlier {
		if termImplies(term, e.literals()) {
			return false
		}
		own, ok := e.path()
		others := slices.DeleteFunc(e.literals(), func(l Literal) bool { return l.Key == KeyPath && !l.Not })
		if ok && len(taken) < maxEarlier && termImplies(term, others) && own.Overlaps(path) {
			taken = append(taken, own.expression())
		}
	}
	return len(taken) == 0 || satisfiable(path.domain(path.expression()), taken)
}

// connectionRules returns the rules with a pool, as only these match connections. Each excludes what earlier rules refuse.
func (s *Site) connectionRules(l *Listener, rules Rules) (out Rules) {
	allowed := Always
	for _, r := range rules {
		if r.Pool == "" {
			refused := Expr{r.literals()}
			allowed = allowed.And(Cond{must: refused, may: refused}.Not())
			continue
		}
		if allowed.causes != nil {
			s.Closures = append(s.Closures, Closure{Subject: describe(l, r), Effect: "is now closed", Causes: allowed.Of(l.By).causes})
		}
		for _, term := range allowed.must {
			restricted, err := r.restrictedTo(term)
			if err != nil {
				effect := "is now closed, as are the connections for later routes"
				s.Closures = append(s.Closures, Closure{Subject: describe(l, r), Effect: effect, Causes: []Cause{{l.By, err}}})
				return out
			}
			out = append(out, slices.DeleteFunc(restricted, func(x Rule) bool { return !isReachable(x, out) })...)
		}
	}
	return out
}

var errTwoExpressions = errors.New("a route has one regular expression for the server name, and these connections must match two")

// restrictedTo returns the rule with further conditions, or no rule if they contradict its own.
func (r Rule) restrictedTo(term []Literal) (Rules, error) {
	out, ok := Rules{r}, true
	for _, l := range term {
		if l.Not {
			out = out.without(l.Atom)
		} else if out, ok = out.only(l.Atom); !ok {
			return nil, errTwoExpressions
		}
	}
	if len(out) == 0 {
		return nil, nil
	}
	_, err := checkRule(out[0]) // it may have too many exclusions
	return out, err
}

// noteRateLimits reports the limits that are split, as each route of a distributor counts on its own.
func (s *Site) noteRateLimits() {
	counters := map[*Statement]int{}
	for _, l := range s.Listeners {
		shared := l.sharedPolicy().RateLimit
		for i, r := range l.Rules {
			if r.RateLimit != nil && (shared == nil || i == len(l.Rules)-1) {
				counters[r.RateLimit.By]++
			}
		}
	}
	for by, n := range counters {
		if n > 1 {
			by.Approximate("each listener or route with this limit counts its requests separately")
		}
	}
}
