package proxymodel

import (
	"reflect"
	"slices"
	"strings"
)

// sharedPolicy returns the policy keys that the listener can have instead of its routes.
func (l *Listener) sharedPolicy() (p Policy) {
	forwards := slices.DeleteFunc(slices.Clone(l.Rules), func(r Rule) bool { return r.Pool == "" })
	responds := slices.DeleteFunc(slices.Clone(l.Rules), func(r Rule) bool {
		return r.Pool == "" && (r.Answer == nil || r.Causes != nil || r.By == nil && r.ErrorPages == nil)
	})
	translated := slices.DeleteFunc(slices.Clone(l.Rules), func(r Rule) bool { return r.guard })
	p.BasicAuth = commonValue(translated, func(r Rule) *BasicAuth { return r.BasicAuth })
	p.ForwardAuth = commonValue(translated, func(r Rule) *ForwardAuth { return r.ForwardAuth })
	p.RateLimit = commonValue(translated, func(r Rule) *RateLimit { return r.RateLimit })
	p.Compression = commonValue(forwards, func(r Rule) *Compression { return r.Compression })
	p.ErrorPages = commonValue(responds, func(r Rule) Fields { return r.ErrorPages })
	counts := map[string]int{}
	for _, r := range forwards { // the most frequent limit, as a route can override it
		if r.MaxBodySize == "" {
			p.MaxBodySize = ""
			break
		}
		if r.MaxBodySize == SmallestBodySize { // a route that is added later must not inherit it
			continue
		}
		if counts[r.MaxBodySize]++; counts[r.MaxBodySize] >= counts[p.MaxBodySize] {
			p.MaxBodySize = r.MaxBodySize
		}
	}
	return p
}

// commonValue returns the value that all rules have, or the zero value.
func commonValue[T any](rules Rules, get func(Rule) T) (none T) {
	if len(rules) == 0 || slices.ContainsFunc(rules, func(r Rule) bool { return !reflect.DeepEqual(get(r), get(rules[0])) }) {
		return none
	}
	return get(rules[0])
}

// commonHeaders returns the changes that all lists have, unless one of them also changes the same field in another way.
func commonHeaders(lists [][]Header) (out []Header) {
	if len(lists) == 0 {
		return nil
	}
	for _, h := range lists[0] {
		if !slices.ContainsFunc(lists, func(list []Header) bool {
			same := slices.DeleteFunc(slices.Clone(list), func(o Header) bool { return !strings.EqualFold(o.Name, h.Name) })
			return len(same) != 1 || same[0] != h
		}) {
			out = append(out, h)
		}
	}
	return out
}

// split returns the listener with the settings that its rules share, and the rules without them.
func (l *Listener) split() (listener, Rules) {
	out := listener{Addresses: l.Addresses, Port: l.Port, Protocol: l.Protocol, ListenerSettings: l.ListenerSettings, Policy: l.sharedPolicy()}
	if l.Protocol == HTTP {
		out.Protocol = ""
	}
	var requests, responses [][]Header
	for _, r := range l.Rules {
		if r.Pool != "" {
			requests = append(requests, r.Request)
			responses = append(responses, r.Response)
		}
	}
	for _, r := range l.Rules {
		if r.Pool != "" || r.Causes != nil || r.By == nil && r.Response == nil { // closures and guards may have any fields
			continue
		}
		var removals []Header // which do not affect a response of the distributor
		if len(requests) > 0 {
			removals = slices.DeleteFunc(slices.Clone(responses[0]), func(h Header) bool { return h.Op != OpRemove })
		}
		responses = append(responses, Apply(removals, r.Response...))
	}
	request, response := commonHeaders(requests), commonHeaders(responses)
	out.Changes = Changes{rulesOf(request), rulesOf(response)}
	return out, withSegments(l.Rules).Map(func(a *Action) {
		a.removeHeaders(request, response)
		if a.draft != nil {
			a.draft = new(*a.draft)
			a.draft.removeHeaders(request, response)
		}
		own, shared := reflect.ValueOf(&a.Policy).Elem(), reflect.ValueOf(out.Policy)
		for i := range own.NumField() {
			if reflect.DeepEqual(own.Field(i).Interface(), shared.Field(i).Interface()) {
				own.Field(i).SetZero()
			}
		}
	})
}

// removeHeaders removes the changes of header fields that the listener has.
func (s *Settings) removeHeaders(request, response []Header) {
	s.Request = slices.DeleteFunc(slices.Clone(s.Request), func(h Header) bool { return slices.Contains(request, h) })
	s.Response = slices.DeleteFunc(slices.Clone(s.Response), func(h Header) bool { return slices.Contains(response, h) })
}

// withSegments shortens conditions such as ^/app/ to the prefix /app/, which also matches /app, if an earlier rule takes that path.
func withSegments(rules Rules) Rules {
	out, index := slices.Clone(rules), indexOf(rules)
	for i, r := range rules {
		at := slices.IndexFunc(r.When, func(a Atom) bool { return a.Key == KeyPath && len(a.Values) == 1 && a.Values[0].Match == Begins })
		if at < 0 {
			continue
		}
		dir, ok := strings.CutSuffix(r.When[at].Values[0].Text, "/")
		term := r.literals()
		term[at].Values = []Value{{Exact, dir}}
		if ok && slices.ContainsFunc(rules[:i].at(index.implied(term, false)), func(e Rule) bool { return termImplies(term, e.literals()) }) {
			out[i].When = slices.Clone(r.When)
			out[i].When[at].Values = []Value{{Segments, dir + "/"}}
		}
	}
	return out
}

// SmallestBodySize is the smallest value of max_body_size.
const SmallestBodySize = "1"
