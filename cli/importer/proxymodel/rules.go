package proxymodel

import (
	"slices"
)

// Rule is a future route: an action for the requests that meet all conditions.
type Rule struct {
	When []Atom
	Not  []Atom // none of these may match
	*Action

	Unless [][]Atom // groups whose atoms must not all match; only Resolve adds them

	room *room // set in the first rule of a list that prepend has built
}

// Rules is a list in which the first match applies. Until Resolve, every request matches one of them.
type Rules []Rule

// maxRules limits the rules of a listener. Small parts, such as the servers of a large site, may add up to maxRulesInParts.
const maxRules, smallPart, maxRulesInParts = 20_000, 1000, 90_000

// tooMany reports whether rules exceed their limit after a part was added to them.
func tooMany(all, part Rules) bool {
	if len(part) <= smallPart {
		return len(all) > maxRulesInParts
	}
	return len(all) > maxRules
}

// Do returns the rules that apply an action to all requests.
func Do(a Action) Rules { return Rules{{Action: &a}} }

// Close returns the rules that refuse all requests, because a directive that might restrict, redirect or overwrite is not translated.
func Close(by *Statement, err error) Rules { return CloseFor([]Cause{{by, err}}) }

// CloseFor is Close for several directives.
func CloseFor(causes []Cause) Rules {
	return Do(Action{Settings: Settings{Answer: &Answer{Status: 501}}, Causes: causes, By: causes[0].By})
}

// Map returns the rules with changed copies of their actions.
func (r Rules) Map(change func(*Action)) Rules {
	out := slices.Clone(r)
	for i := range out {
		a := *out[i].Action
		change(&a)
		out[i].Action = &a
	}
	return out
}

// Branch returns the rules that apply then to requests that meet a condition, and otherwise to the others. If routes cannot evaluate
// the condition for a request, and the two sides treat it differently, it is closed. A side that no request takes is not evaluated.
func Branch(c Cond, then, otherwise func() Rules) Rules {
	switch {
	case c.IsAlways():
		return then()
	case c.IsNever():
		return otherwise()
	}
	a, b := then(), otherwise()
	if c.causes != nil {
		b = Choose(c.may, either(a, b, c.causes), b)
	}
	out := Choose(c.must, a, b)
	if tooMany(out, a) {
		return Close(a[0].By, ErrTooComplex)
	}
	return out
}

// If is Branch for rules that are evaluated already.
func If(c Cond, then, otherwise Rules) Rules {
	return Branch(c, func() Rules { return then }, func() Rules { return otherwise })
}

// sameRule reports whether two rules are equal, and stem from the same directive. Equal rules of different directives remain separate
// routes, so that the result resembles its source.
func sameRule(a, b Rule) bool { return a.By == b.By && sameConditions(a, b) && a.Same(b.Action) }

func sameConditions(a, b Rule) bool {
	same := func(x, y Atom) bool { return x.sameProperty(y) && slices.Equal(x.Values, y.Values) }
	return slices.EqualFunc(a.When, b.When, same) && slices.EqualFunc(a.Not, b.Not, same)
}

// Choose returns the rules that apply then to requests that match e, and otherwise to the others.
func Choose(e Expr, then, otherwise Rules) Rules {
	if slices.EqualFunc(then, otherwise, sameRule) && !then.closes() {
		return then
	}
	out := otherwise
	for _, term := range slices.Backward(e) {
		out = choose(term, then, out)
		if tooMany(out, then) {
			return Close(then[0].By, ErrTooComplex)
		}
	}
	return out
}

func (r Rules) closes() bool {
	return slices.ContainsFunc(r, func(x Rule) bool { return x.Causes != nil })
}

func choose(term []Literal, then, otherwise Rules) Rules {
	if len(term) == 0 {
		return then
	}
	inner := then
	for i, l := range term {
		if l.Not {
			inner = inner.without(l.Atom)
			continue
		}
		var ok bool
		if inner, ok = inner.only(l.Atom); !ok {
			// A route has one condition on the path, but any number of exclusions: first dispose of the requests that do not match.
			return slices.Concat(otherwise.without(l.Atom), choose(slices.Delete(slices.Clone(term), i, i+1), then, otherwise))
		}
	}
	if len(term) == 1 && term[0].Not { // only requests that match the atom are left
		otherwise = slices.DeleteFunc(slices.Clone(otherwise), func(r Rule) bool { return r.excludes(term[0].Atom) })
	}
	return prepend(inner, otherwise)
}

// room is an array whose end is a list of rules, and whose beginning is free.
type room struct {
	array Rules
	free  int
}

// prepend returns head followed by tail. Lists of rules grow at the front, one condition at a time, so it reserves room there as append
// does at the end. The result may share memory with tail.
func prepend(head, tail Rules) Rules {
	if len(head) == 0 || len(tail) == 0 {
		return slices.Concat(head, tail)
	}
	x := tail[0].room
	if x == nil || x.free < len(head) || &x.array[x.free] != &tail[0] || x.free+len(tail) != len(x.array) {
		x = &room{free: len(head) + len(tail)/2}
		x.array = make(Rules, x.free+len(tail))
		copy(x.array[x.free:], tail)
	}
	x.free -= len(head)
	out := x.array[x.free:]
	copy(out, head)
	out[0].room = x
	return out
}

// excludes reports whether it is known that the rule matches no request that meets a condition.
func (r Rule) excludes(a Atom) bool {
	return slices.ContainsFunc(r.Not, a.implies) || slices.ContainsFunc(r.When, func(w Atom) bool { return !w.Overlaps(a) })
}

// only restricts the rules to requests that meet a condition. ok is false if a route cannot express the result.
func (r Rules) only(a Atom) (out Rules, ok bool) {
	for _, x := range r {
		if x.excludes(a) {
			continue
		}
		i := slices.IndexFunc(x.When, a.sameProperty)
		switch {
		case slices.ContainsFunc(x.When, func(w Atom) bool { return !a.captures && w.implies(a) }):
		case i < 0 || a.listed():
			x.When = append(slices.DeleteFunc(slices.Clone(x.When), a.implies), a)
		default:
			x.When = slices.Clone(x.When)
			if x.When[i], ok = x.When[i].intersect(a); !ok {
				return nil, false
			}
		}
		x.Not = slices.DeleteFunc(slices.Clone(x.Not), func(n Atom) bool { return !n.Overlaps(a) })
		out = append(out, x)
	}
	return out, true
}

// without restricts the rules to requests that do not meet a condition.
func (r Rules) without(a Atom) (out Rules) {
	for _, x := range r {
		if slices.ContainsFunc(x.When, func(w Atom) bool { return w.implies(a) }) {
			continue
		}
		if !x.excludes(a) {
			x.Not = append(slices.Clip(x.Not), a)
		}
		out = append(out, x)
	}
	return out
}

// literals returns the conditions of a rule as a term.
func (r Rule) literals() (term []Literal) {
	for _, a := range r.When {
		term = append(term, Literal{Atom: a})
	}
	for _, a := range r.Not {
		term = append(term, Literal{a, true})
	}
	return term
}

// path returns the rule's condition on the path.
func (r Rule) path() (_ Atom, ok bool) {
	i := slices.IndexFunc(r.When, func(a Atom) bool { return a.Key == KeyPath })
	if i < 0 {
		return Atom{Key: KeyPath, Values: []Value{{Begins, "/"}}}, false
	}
	return r.When[i], true
}

// overlaps reports whether a request could match both rules.
func (r Rule) overlaps(other Rule) bool {
	return !slices.ContainsFunc(other.When, r.excludes) && !slices.ContainsFunc(r.When, other.excludes)
}
