package proxymodel

import (
	"net/http"
	"regexp/syntax"
	"slices"
	"strings"
)

// guardSpellings returns the rules that refuse unusual spellings of restricted paths.
//
// Routes match the decoded path without parameters, whereas the old proxy keeps the parameters, and perhaps the encoding. So
// /a;x.php would pass a rule against .php, and /public;x/ would count as /public/. spellings matches such targets, and the guards apply
// the conditions to them literally.
func (s *Site) guardSpellings(rules Rules) Rules {
	if s.Spellings == "" || !slices.ContainsFunc(rules, Rule.serves) {
		return nil
	}
	guards := guardLiterally(rules, s.Spellings)
	if s.Decodes && guards != nil {
		guards = append(guardEncodedParameters(rules), guards...)
	}
	return append(guardCharacters(rules), guards...)
}

// guardEncodedParameters refuses the paths with parameters that the old proxy decodes or normalizes, as no condition sees the result.
func guardEncodedParameters(rules Rules) Rules {
	changed := NeedlessEscape + `|%0[aA]|/\.?/`
	if slices.ContainsFunc(comparedTexts(rules), func(a Atom) bool { return a.Key == KeyPath && DependsOnEscapes(a.Values[0]) }) {
		changed = `%|/\.?/`
	}
	target := func(e string) Atom {
		return Atom{Key: KeyHeader, Name: Target, Values: []Value{{Regexp, "^[^?]*" + e}}}
	}
	guards := refusal(target(";"), http.StatusBadRequest, "The routes below cannot decode or normalize a path with parameters.")
	guards[0].When = append(guards[0].When, target("(?:"+changed+")"))
	return guards
}

// guardLiterally returns the guards that apply the restrictions to the targets that match spellings.
func guardLiterally(rules Rules, spellings string) (guards Rules) {
	unusual := Atom{Key: KeyHeader, Name: Target, Values: []Value{{Regexp, spellings}}}
	protects := protection(rules)
	index, lastRestriction, lastProtection := indexOf(rules), rules.lastIndex(Rule.restricts), rules.lastIndex(protects)
	for i, r := range rules {
		if !r.restricts() && (i < lastRestriction || r.Pool != "" && i < lastProtection) {
			guards = append(guards, guardExceptions(r, unusual)...)
		}
		if !protects(r) {
			continue
		}
		guard, exempt := guardOf(r, rules[:i].at(index.overlapping(r)))
		guard.When = append(guard.When, unusual)
		guard.Unless = compactGroups(guard.Unless, unusual)
		if path, ok := r.path(); ok && slices.ContainsFunc(path.Values, dependsOnParameters) {
			missed := guard // the old proxy matches the rule, and the route does not
			missed.Not = append(slices.Clip(guard.Not), path)
			guards = append(guards, missed)
		}
		exempt.Values = slices.DeleteFunc(exempt.Values, func(v Value) bool { // a parameter cannot produce the beginning of a first segment
			return v.Match == Begins && strings.Count(v.Text, "/") == 1 && !strings.Contains(spellings, "%")
		})
		if len(exempt.Values) > 0 { // a route exempts the request from the rule, and the old proxy does not
			guard.When = append(slices.Clip(guard.When), exempt)
			guards = append(guards, guard)
		}
	}
	return guards
}

// lastIndex returns the position of the last rule that passes a test, or -1.
func (r Rules) lastIndex(test func(Rule) bool) int {
	i := len(r) - 1
	for i >= 0 && !test(r[i]) {
		i--
	}
	return i
}

// protection returns a test for the rules that keep requests from the servers. In addition to restrictions, these are redirects and fixed
// responses, which may send clients to a login page.
func protection(rules Rules) func(Rule) bool {
	forwards := slices.ContainsFunc(rules, func(r Rule) bool { return r.Pool != "" })
	return func(r Rule) bool { return r.restricts() || forwards && r.Pool == "" }
}

// guardExceptions refuses the targets that a rule excludes if paths are compared literally, and that its route would accept.
func guardExceptions(r Rule, unusual Atom) (guards Rules) {
	for _, a := range r.Not {
		if a.Key == KeyPath && slices.ContainsFunc(a.Values, dependsOnParameters) {
			guard, _ := guardOf(Rule{Action: &Action{}}, nil)
			guard.When, guard.Not = append(literalPaths([]Atom{a}), unusual), []Atom{a}
			for _, own := range r.When {
				if own.Key != KeyPercent {
					guard.When = append(guard.When, own)
				}
			}
			guards = append(guards, guard)
		}
	}
	return guards
}

func (r Rule) serves() bool { return r.Pool != "" || r.Answer != nil && !r.Refuses() }

// refusal returns a guard with one condition.
func refusal(a Atom, status int, remark string) Rules {
	return Rules{{When: []Atom{a}, Action: &Action{Settings: Settings{Answer: &Answer{Status: status}}, remark: remark, guard: true}}}
}

// guardCharacters refuses the characters in paths that could evade a restriction, as PCRE and RE2 treat them differently. In PCRE, $ also
// matches before a final newline, and a dot matches no newline. If RE2 ignores the case, it takes two other characters for s and k.
func guardCharacters(rules Rules) Rules {
	affected := func(a Atom) bool {
		return a.Key == KeyPath && slices.ContainsFunc(a.Values, func(v Value) bool {
			re, err := parseRegexp(strings.TrimSuffix(v.Text, ".*"))
			return v.Match == Regexp && (err != nil || hasOp(re, syntax.OpEndText, syntax.OpAnyChar) || strings.Contains(v.Text, "(?i"))
		})
	}
	last := rules.lastIndex(protection(rules))
	if slices.ContainsFunc(rules[:last+1], func(e Rule) bool { return slices.ContainsFunc(slices.Concat(e.When, e.Not), affected) }) {
		characters := Atom{Key: KeyPath, Values: []Value{{Regexp, `[\n\x{17f}\x{212a}]`}}}
		return refusal(characters, http.StatusBadRequest, "The regular expressions below would misread these characters.")
	}
	return nil
}

// Refusal is a kind of request that the old proxy refuses with any configuration.
type Refusal struct {
	Atom
	Status int
}

// guardRefusals returns the rules for such requests, unless the other rules refuse everything.
func guardRefusals(rules Rules, list []Refusal) (guards Rules) {
	if slices.ContainsFunc(rules, func(r Rule) bool { return r.serves() || r.Redirect != nil }) {
		for _, r := range list {
			guards = append(guards, refusal(r.Atom, r.Status, "")...)
		}
	}
	return guards
}

// guardOf returns a refusal for the requests that reach r if paths are compared literally, and the paths that are exempt from r.
func guardOf(r Rule, earlier Rules) (guard Rule, exempt Atom) {
	status := http.StatusBadRequest
	if r.Answer != nil && r.Answer.Status >= 400 && r.Causes == nil {
		status = r.Answer.Status
	}
	guard = Rule{When: literalPaths(r.When), Not: literalPaths(r.Not), Action: &Action{guard: true}}
	guard.Answer = &Answer{Status: status}
	guard.remark = "Keeps a restriction below in force for paths with parameters or unusual encoding, which routes normalize."
	exempt.Key = KeyPath
	for _, a := range r.Not {
		if a.Key == KeyPath {
			exempt.Values = append(exempt.Values, a.Values...)
		}
	}
	for _, e := range earlier {
		if e.restricts() || !e.overlaps(r) {
			continue
		}
		own, _ := r.path()
		if path, _ := e.path(); e.Redirect == nil && (r.restricts() || e.Pool != "") && !own.implies(path) {
			exempt.Values = append(exempt.Values, path.Values...)
		}
		if len(e.When) > 0 && termImplies(r.literals(), Rule{Not: e.Not}.literals()) && !e.random() {
			guard.Unless = append(guard.Unless, literalPaths(e.When))
		}
	}
	return guard, exempt
}

// compactGroups drops the groups that exclude no unusual target, and joins those that only have a condition on the target.
func compactGroups(groups [][]Atom, unusual Atom) (out [][]Atom) {
	for _, g := range groups {
		if slices.ContainsFunc(g, func(a Atom) bool { return !a.Overlaps(unusual) }) {
			continue
		}
		i := slices.IndexFunc(out, func(have []Atom) bool {
			return len(g) == 1 && len(have) == 1 && g[0].sameProperty(unusual) && have[0].sameProperty(unusual) &&
				len(have[0].expression())+len(g[0].expression()) < maxExpression
		})
		if i < 0 {
			out = append(out, g)
		} else {
			out[i] = []Atom{{Key: KeyHeader, Name: Target, Values: slices.Concat(out[i][0].Values, g[0].Values)}}
		}
	}
	return out
}

// literalPaths replaces the conditions on the path by conditions on the request target.
func literalPaths(atoms []Atom) []Atom {
	out := slices.Clone(atoms)
	for i, a := range out {
		if a.Key == KeyPath {
			out[i] = Atom{Key: KeyHeader, Name: Target}
			for _, v := range a.Values {
				out[i].Values = append(out[i].Values, RawPath.Embed(v))
			}
		}
	}
	return out
}

// dependsOnParameters reports whether a path with parameters can match a value that it does not match without them.
func dependsOnParameters(v Value) bool {
	e := strings.TrimSuffix(strings.TrimSuffix(v.Expression(), ".*$"), ".*")
	whole := "^(?:" + e + ")$"
	return satisfiable([]string{whole, ";"}, nil) || satisfiable([]string{whole}, []string{"^/"})
}
