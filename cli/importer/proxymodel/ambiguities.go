package proxymodel

import (
	"net/http"
	"regexp/syntax"
	"slices"
	"strings"
)

// Ambiguity is a class of malformed requests in which the old proxy and a route read a header field differently. If a route depends on
// the field, they get 400.
type Ambiguity struct {
	Field, Expression string
}

// FirstField is a condition that the old proxy evaluates on the first field with a name, whereas a route tries all of them.
type FirstField struct {
	Field          string
	Values, Others []Value // Others match the fields that decide against the condition; nil if no expression is known
	By             *Statement
}

// guardAmbiguities returns the rules that refuse the requests for which a condition could have another result than in the old proxy.
func guardAmbiguities(l *Listener, rules Rules) (guards Rules) {
	if !slices.ContainsFunc(rules, Rule.serves) {
		return nil
	}
	var atoms []Atom
	add := func(key, name string, v Value) {
		a := Atom{Key: key, Name: name, Values: []Value{v}}
		same := func(have Atom) bool { return have.sameProperty(a) && slices.Contains(have.Values, v) }
		fits := func(have Atom) bool {
			return have.sameProperty(a) && len(have.expression())+len(v.Text) < maxExpression
		}
		if i := slices.IndexFunc(atoms, fits); i < 0 && !slices.ContainsFunc(atoms, same) {
			atoms = append(atoms, a)
		} else if !slices.ContainsFunc(atoms, same) {
			atoms[i].Values = append(atoms[i].Values, v)
		}
	}
	for _, a := range comparedTexts(rules) {
		for _, x := range l.Ambiguities {
			if a.isField(x.Field) {
				add(a.Key, a.Name, Value{Regexp, x.Expression})
			}
		}
		for _, e := range misread(a) {
			add(a.Key, a.Name, Value{Regexp, e})
		}
	}
	for _, a := range atoms {
		guards = append(guards, refusal(a, http.StatusBadRequest, "The conditions below would misread these values.")...)
	}
	return append(guards, guardRepeatedFields(l.FirstFields, rules)...)
}

func (a Atom) isField(name string) bool { return a.Key == KeyHeader && strings.EqualFold(a.Name, name) }

// comparedTexts returns the distinct conditions on the path and on header fields, with one value each. It omits Host and
// the target, which are ASCII.
func comparedTexts(rules Rules) (out []Atom) {
	type key struct {
		name string
		Value
	}
	seen := map[key]bool{}
	for _, r := range rules {
		rewrite := Atom{Key: KeyPath, Values: []Value{{Regexp, r.Rewrite.Regexp}}}
		for _, a := range slices.Concat(r.When, r.Not, []Atom{rewrite}) {
			for _, v := range a.Values {
				if k := (key{a.Name, v}); (a.Key == KeyPath || a.Key == KeyHeader && a.Name != "Host" && a.Name != Target) && !seen[k] {
					seen[k] = true
					out = append(out, Atom{Key: a.Key, Name: a.Name, Values: []Value{v}})
				}
			}
		}
	}
	return out
}

// misread returns expressions for the texts that PCRE and RE2 may match differently with an atom of one value.
func misread(a Atom) (out []string) {
	re, err := parseRegexp(a.Values[0].Text)
	if a.Values[0].Match != Regexp || err != nil {
		return nil
	}
	if e := miscounted(a.Values[0].Text); e != "" {
		out = append(out, e)
	}
	if a.Key != KeyPath && foldsBeyondASCII(re) { // for paths, see guardCharacters
		out = append(out, `[\x{17f}\x{212a}]`)
	}
	if a.Key == KeyPath && strings.Contains(strings.ToLower(a.Values[0].Text), `\s`) { // which includes the vertical tab only in PCRE
		out = append(out, `\v`)
	}
	return out
}

// guardRepeatedFields refuses the requests whose repeated fields contradict each other, if a match exempts them from a restriction.
func guardRepeatedFields(list []FirstField, rules Rules) (guards Rules) {
	for _, f := range list {
		match := Atom{Key: KeyHeader, Name: f.Field, Values: f.Values}
		if !exempts(rules, match) {
			continue
		}
		if f.Others == nil {
			f.By.Approximate("a request with several " + f.Field + " fields passes a restriction if any of them matches, not only the first")
			continue
		}
		g := refusal(match, http.StatusBadRequest, "The old proxy compared only the first of these fields.")[0]
		g.When = append(g.When, Atom{Key: KeyHeader, Name: f.Field, Values: f.Others})
		if !slices.ContainsFunc(guards, func(have Rule) bool { return sameConditions(have, g) }) {
			guards = append(guards, g)
		}
	}
	return guards
}

// exempts reports whether a request can avoid a restriction by meeting a condition on a header field.
func exempts(rules Rules, match Atom) bool {
	same := func(a Atom) bool {
		return a.sameProperty(match) && slices.ContainsFunc(a.Values, func(v Value) bool { return slices.Contains(match.Values, v) })
	}
	protects := protection(rules)
	for i, r := range rules {
		evaded := func(later Rule) bool {
			return (!r.Refuses() && later.restricts() || r.Pool != "" && protects(later)) && r.overlaps(later)
		}
		if protects(r) && slices.ContainsFunc(r.Not, same) || slices.ContainsFunc(r.When, same) && slices.ContainsFunc(rules[i+1:], evaded) {
			return true
		}
	}
	return false
}

// Complement returns a value for the texts that match none of the values. ok is false unless these are fixed texts or prefixes.
func Complement(values []Value) (_ Value, ok bool) {
	const end = "\n" // which no field has
	var words []string
	fold := ""
	for _, v := range values {
		if v.Match == Regexp && strings.HasPrefix(v.Text, "(?i)") {
			fold = "(?i)"
		}
		re, err := parseRegexp(strings.TrimPrefix(v.Expression(), "(?i)"))
		if err != nil || sequenceOf(re)[0].Op != syntax.OpBeginText {
			return shortComplement(values)
		}
		parts := slices.Clone(sequenceOf(re)[1:])
		if last := len(parts) - 1; last >= 0 && parts[last].Op == syntax.OpEndText {
			parts[last] = &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune(end)}
		}
		words = append(words, finiteWords(&syntax.Regexp{Op: syntax.OpConcat, Sub: parts})...)
	}
	for i := 0; fold != "" && i < len(words); i++ {
		words[i] = strings.ToLower(words[i])
	}
	out := Value{Regexp, fold + "^" + otherWords(words)}
	return out, len(out.Text) < maxExpression/2 && len(Atom{Values: values}.expression()) < maxExpression/10 && isComplement(out, values)
}

// otherWords is NotStartingWith for words in which a newline stands for the end of the text.
func otherWords(words []string) string {
	e := NotStartingWith(words, "", "", "$")
	return strings.NewReplacer("(?:$|[^\n", "(?:[^", "\n", "").Replace(e)
}

// shortComplement returns the complement of the tests for a value that is not empty, or not 0.
func shortComplement(values []Value) (_ Value, ok bool) {
	for _, v := range []Value{{Exact, ""}, {Regexp, "^0?$"}} {
		if isComplement(v, values) {
			return v, true
		}
	}
	return Value{}, false
}

func isComplement(v Value, values []Value) bool {
	e := Atom{Values: values}.expression()
	return !satisfiable([]string{v.Expression(), e}, []string{`\n`}) && !satisfiable(nil, []string{v.Expression(), e, `\n`})
}
