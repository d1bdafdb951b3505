package proxymodel

import (
	"reflect"
	"slices"
	"strings"
)

// maxCombined limits the pairs of rules that Combine considers.
const maxCombined = 40_000

// Combine returns the rules that apply to each request the merger of its actions in a and in b. merge returns nil to close it.
func Combine(a, b Rules, causes []Cause, merge func(x, y *Action) *Action) Rules {
	closed := CloseFor(causes)
	merged := func(x Rule, y Rule) Rule {
		if y.Action = merge(x.Action, y.Action); y.Action == nil {
			y.Action = closed[0].Action
		}
		return y
	}
	if slices.EqualFunc(a, b, sameConditions) {
		out := slices.Clone(b)
		for i := range out {
			out[i] = merged(a[i], b[i])
		}
		return out
	}
	if len(a) > 1 && len(b) > 1 && len(a)*len(b) > maxCombined {
		return closed
	}
	var out Rules
	for i, x := range slices.Backward(a) {
		var inner Rules
		for _, y := range b {
			both := slices.Concat(x.literals(), y.literals())
			taken := slices.ContainsFunc(a[:i], func(e Rule) bool { return termImplies(both, e.literals()) })
			if termImplies(x.literals(), y.literals()) {
				inner = append(inner, Rule{Action: merged(x, y).Action})
				break
			} else if x.overlaps(y) && !taken {
				inner = append(inner, merged(x, y))
			}
		}
		if inner = reachable(append(inner, closed...)); out == nil {
			out = inner // the last rule of a has all remaining requests
		} else {
			out = Choose(Expr{x.literals()}, inner, out)
		}
	}
	return out
}

func (r Rule) random() bool {
	return slices.ContainsFunc(r.When, func(a Atom) bool { return a.Key == KeyPercent })
}

// Refuses reports whether the action is an error response.
func (a *Action) Refuses() bool { return a.Answer != nil && a.Answer.Status >= 400 }

// Same reports whether two actions are the same route.
func (a *Action) Same(b *Action) bool { return a == b || reflect.DeepEqual(a.Settings, b.Settings) }

// either returns the rules for requests to which a or b applies, when it is not known which.
func either(a, b Rules, causes []Cause) Rules {
	return Combine(a, b, causes, func(x, y *Action) *Action {
		if x.Causes != nil && y.Causes != nil {
			both := *x
			both.draft = nil
			both.Causes = slices.Concat(x.Causes, slices.DeleteFunc(slices.Clone(y.Causes),
				func(c Cause) bool { return slices.Contains(x.Causes, c) }))
			return &both
		}
		out, other := *x, *y
		out.Request, out.Response, other.Request, other.Response = nil, nil, nil, nil
		request, requestDiffers := commonChanges(x.Request, y.Request)
		response, responseDiffers := commonChanges(x.Response, y.Response)
		flags, merged := eitherCookieFlags(x.CookieFlags, y.CookieFlags)
		out.CookieFlags, other.CookieFlags = flags, flags
		open := x.Causes == nil && y.Causes == nil && merged
		if !open || !out.Same(&other) || slices.Contains(request, Header{Op: OpRemove, Name: "Host"}) {
			return nil
		}
		out.Request, out.Response = request, response
		for _, c := range causes {
			if !reflect.DeepEqual(x.CookieFlags, y.CookieFlags) {
				c.By.Approximate(c.Err.Error() + "; cookies get the attributes whether or not this condition holds")
			}
			if requestDiffers || responseDiffers {
				c.By.Omit(c.Err.Error() + "; header fields that depend on this condition are never added, and removed if it could overwrite them")
			}
		}
		return &out
	})
}

// commonChanges returns the changes that both lists have, and removes the fields that only one of them overwrites.
func commonChanges(a, b []Header) (out []Header, differs bool) {
	var others []Header
	unmatched := slices.Clone(b) // a list can add the same field twice
	for _, h := range a {
		if i := slices.Index(unmatched, h); i >= 0 {
			out, unmatched = append(out, h), slices.Delete(unmatched, i, i+1)
		} else {
			others = append(others, h)
		}
	}
	others = append(others, unmatched...)
	for _, h := range others {
		if h.Op == OpSet || h.Op == OpRemove {
			if strings.EqualFold(h.Name, "Host") {
				h.Name = "Host"
			}
			out = Apply(out, Header{Op: OpRemove, Name: h.Name})
		}
	}
	return out, others != nil
}

// Restrict closes the connections that rules forward, but that other does not.
func Restrict(rules, other Rules, cause Cause) Rules {
	return Combine(other, rules, []Cause{cause}, func(x, y *Action) *Action {
		if x.Pool == "" && y.Pool != "" {
			return nil
		}
		return y
	})
}
