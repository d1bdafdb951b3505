package proxymodel

import (
	"errors"
	"slices"
	"strings"
)

const (
	maxTerms      = 200  // alternatives of a condition
	maxExpression = 3000 // bytes of a generated regular expression; a distributor accepts 4096
)

// ErrTooComplex is the reason for conditions whose combinations would need too many routes.
var ErrTooComplex = errors.New("the conditions have too many combinations for routes")

// Literal is an atom or its negation.
type Literal struct {
	Atom
	Not bool
}

// Expr is true if all literals of one of its terms hold: nil is false, and a term without literals is true.
type Expr [][]Literal

// The constant expressions.
var (
	True = Expr{{}}
)

// And returns the conjunction, without terms that contradict themselves.
func (e Expr) And(other Expr) (out Expr) {
	for _, x := range e {
		for _, y := range other {
			term, possible := slices.Clip(x), true
			for _, l := range y {
				possible = possible && !slices.ContainsFunc(term, l.contradicts)
				if !slices.ContainsFunc(term, func(have Literal) bool { return have.implies(l) }) {
					term = append(term, l)
				}
			}
			if possible {
				out = out.Or(Expr{term})
			}
		}
	}
	return out
}

func (l Literal) implies(m Literal) bool {
	switch {
	case l.Not && m.Not:
		return m.Atom.implies(l.Atom)
	case m.Not:
		return !l.Overlaps(m.Atom)
	}
	return !l.Not && l.Atom.implies(m.Atom)
}

func (l Literal) contradicts(m Literal) bool { return l.implies(Literal{m.Atom, !m.Not}) }

// Or returns the disjunction. Alternatives for one property become one atom.
func (e Expr) Or(other Expr) Expr {
	out := slices.Clone(e)
	simple := func(term []Literal) bool {
		return len(term) == 1 && !term[0].Not && !term[0].listed() && term[0].singleValued()
	}
	for _, term := range other {
		if len(term) == 0 || len(out) == 1 && len(out[0]) == 0 {
			return True
		}
		i := slices.IndexFunc(out, func(have []Literal) bool { return simple(term) && simple(have) && have[0].sameProperty(term[0].Atom) })
		switch {
		case i >= 0:
			merged := out[i][0]
			merged.Values = slices.Concat(merged.Values, term[0].Values)
			out[i] = []Literal{merged}
		case !slices.ContainsFunc(out, func(have []Literal) bool { return termImplies(term, have) }):
			out = append(out, term)
		}
	}
	return out
}

// termImplies reports whether all literals of b are known to hold if all literals of a do.
func termImplies(a, b []Literal) bool {
	return !slices.ContainsFunc(b, func(m Literal) bool { return !slices.ContainsFunc(a, func(l Literal) bool { return l.implies(m) }) })
}

// negate returns the negation, unless it has more terms than a limit that is not negative.
func (e Expr) negate(limit int) (_ Expr, ok bool) {
	out := True
	for _, term := range e {
		var one Expr
		for _, l := range term {
			one = append(one, []Literal{{l.Atom, !l.Not}})
		}
		if out = out.And(one); limit >= 0 && len(out) > limit {
			return nil, false
		}
	}
	return out, true
}

// Cause is a directive that cannot be translated, with the reason.
type Cause struct {
	By  *Statement
	Err error
}

// Cond is a condition of the source. It holds for all requests that match must, and for none that does not match may. The two differ
// only if there are causes. The zero value never holds.
type Cond struct {
	must, may Expr
	causes    []Cause
}

// The constant conditions.
var (
	Always = Cond{must: True, may: True}
	Never  = Cond{}
)

// Constant returns Always or Never.
func Constant(b bool) Cond {
	if b {
		return Always
	}
	return Never
}

// Unknown returns a condition that routes cannot evaluate.
func Unknown(by *Statement, err error) Cond { return Cond{may: True, causes: []Cause{{by, err}}} }

// Test returns the condition that a property of a request matches one of the values.
func Test(key, name string, values ...Value) (out Cond) {
	a := Atom{Key: key, Name: name}
	if strings.EqualFold(name, "Host") && key == KeyHeader {
		a.Name = "Host"
	}
	size := 0
	for _, v := range values {
		switch {
		case v.Match == Regexp && !satisfiable([]string{v.Text}, nil), key == KeyPath && a.disjoint(v, Value{Begins, "/"}):
			continue
		case (key == KeyPath || name == Target) && a.subset(Value{Begins, "/"}, v):
			return Always
		case v.MatchesAll():
			v = Value{Match: Present}
		}
		if size += len(v.Expression()) + 5; a.listed() && size > maxExpression && a.Values != nil { // its values share one expression
			out.must = append(out.must, []Literal{{Atom: a}})
			a.Values, size = nil, len(v.Expression())
		}
		a.Values = append(a.Values, v)
	}
	if a.Values != nil {
		out.must = append(out.must, []Literal{{Atom: a}})
	}
	out.may = out.must
	return out
}

// IsAlways reports whether the condition holds for all requests.
func (c Cond) IsAlways() bool { return len(c.must) == 1 && len(c.must[0]) == 0 }

// IsNever reports whether the condition holds for no request.
func (c Cond) IsNever() bool { return len(c.may) == 0 }

// Assumed returns the requests for which the condition is known to hold, as an exact condition.
func (c Cond) Assumed() Cond { return Cond{must: c.must, may: c.must} }

// Causes returns why the condition is not exact, nil if it is.
func (c Cond) Causes() []Cause { return c.causes }

// And returns the conjunction.
func (c Cond) And(other Cond) Cond { return c.combine(other, Expr.And) }

// Or returns the disjunction.
func (c Cond) Or(other Cond) Cond { return c.combine(other, Expr.Or) }

func (c Cond) combine(other Cond, op func(a, b Expr) Expr) Cond {
	out := Cond{must: op(c.must, other.must), causes: slices.Concat(c.causes, other.causes)}
	out.may = out.must
	if out.causes != nil {
		out.may = op(c.may, other.may)
	}
	switch {
	case out.IsNever():
		return Never
	case out.IsAlways():
		return Always
	case len(out.must) > maxTerms || len(out.may) > maxTerms:
		return Unknown(nil, ErrTooComplex)
	}
	return out
}

// Not returns the negation.
func (c Cond) Not() Cond {
	must, ok := c.may.negate(maxTerms)
	may := must
	if ok && c.causes != nil {
		may, ok = c.must.negate(maxTerms)
	}
	if !ok {
		return Unknown(nil, ErrTooComplex)
	}
	return Cond{must, may, c.causes}
}

// Of returns the condition with by as the directive of its causes that have none.
func (c Cond) Of(by *Statement) Cond {
	c.causes = slices.Clone(c.causes)
	for i := range c.causes {
		if c.causes[i].By == nil {
			c.causes[i].By = by
		}
	}
	return c
}

// Networks returns the networks of a condition that only tests the client's address; otherwise nil.
func (c Cond) Networks() (out []string) {
	for _, term := range c.must {
		switch {
		case c.causes != nil:
			return nil
		case len(term) == 0:
			return []string{"0.0.0.0/0", "::/0"}
		case len(term) > 1 || term[0].Not || term[0].Key != KeyClient:
			return nil
		}
		out = append(out, term[0].Texts()...)
	}
	return out
}
