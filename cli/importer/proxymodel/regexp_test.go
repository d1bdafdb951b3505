//test:pure

package proxymodel

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// allTexts returns all strings of up to n letters.
func allTexts(letters string, n int) []string {
	out := []string{""}
	for i := 0; len(out[i]) < n; i++ {
		for _, c := range letters {
			out = append(out, out[i]+string(c))
		}
	}
	return out
}

func randomRegexp(r *rand.Rand) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	e := pick("", "^", "(?i)", "(?:^|/)")
	for range 1 + r.IntN(3) {
		e += pick("a", "/", "A", ".", "[^a]", "(a|/a)", "(?:a/)") + pick("", "", "", "*", "+", "?", "{2}")
	}
	return e + pick("", "$", "(?:/|$)", "|^a$")
}

// The operations on expressions agree with matching every short string.
func TestRegexpOperations(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	texts := allTexts("aA/", 4)
	for range 150 {
		x, y := Value{Regexp, randomRegexp(r)}, Value{Regexp, randomRegexp(r)}
		if i := slices.IndexFunc(texts, func(s string) bool { return x.Matches(s) && !y.Matches(s) }); i >= 0 &&
			!satisfiable([]string{x.Text}, []string{y.Text}) {
			t.Errorf("%q matches %s and not %s, but satisfiable denies that", texts[i], x.Text, y.Text)
		}
		if satisfiable([]string{x.Text}, []string{x.Text}) {
			t.Errorf("%s does not include itself", x.Text)
		}
		prefix := texts[r.IntN(13)]
		rest, ok := x.After(prefix)
		embedded := RawPath.Embed(x)
		for _, s := range texts[:40] {
			if !ok || rest.Matches(s) != x.Matches(prefix+s) {
				t.Fatalf("%s after %q is %s, which is wrong for %q", x.Text, prefix, rest.Text, s)
			}
			if embedded.Matches(s+"?a/A") != x.Matches(s) || embedded.Matches(s) != x.Matches(s) {
				t.Fatalf("%s in a target is %s, which is wrong for %q", x.Text, embedded.Text, s)
			}
		}
	}
}

func holds(e Expr, path string) bool {
	return slices.ContainsFunc(e, func(term []Literal) bool {
		return !slices.ContainsFunc(term, func(l Literal) bool {
			return slices.ContainsFunc(l.Values, func(v Value) bool { return v.Matches(path) }) == l.Not
		})
	})
}

func TestLookarounds(t *testing.T) {
	for e, outcomes := range map[string]string{
		`/\.(?!well-known)`:        "/.git:yes /.well-known/x:no /.well:yes /.well-known/.a:yes /a:no /.:yes",
		`(?i)/\.(?!a|bc).*`:        "/.A:no /.B:yes /.bC:no",
		`^/(?!a/|b)(?=.*x).+\.js$`: "/x.js:yes /a/x.js:no /c.js:no",
		`(?<!a)/b`:                 "/a/b:unknown /c:no",
		`^/(a|(?!b))c`:             "/c:unknown /d:no",
		`^/a+(?!b)`:                "/aa:yes /ab:no /aab:yes",
		`(.)\1`:                    "/a:unknown",
	} {
		c := MatchPCRE(e, nil, func(v Value) Cond { return Test(KeyPath, "", v) })
		for outcome := range strings.FieldsSeq(outcomes) {
			path, want, _ := strings.Cut(outcome, ":")
			got := map[[2]bool]string{{true, true}: "yes", {false, true}: "unknown", {false, false}: "no"}
			if got := got[[2]bool{holds(c.must, path), holds(c.may, path)}]; got != want {
				t.Errorf("%s on %s: got %s, want %s", e, path, got, want)
			}
		}
	}
}

// tree is a decision tree on paths. Its leaves are statuses.
type tree struct {
	values          []Value
	not, uncertain  bool
	status          int
	then, otherwise *tree
}

func randomTree(r *rand.Rand, depth int) *tree {
	if depth == 0 || r.IntN(5) == 0 {
		return &tree{status: 200 + r.IntN(3)}
	}
	x := &tree{not: r.IntN(3) == 0, uncertain: r.IntN(8) == 0, then: randomTree(r, depth-1), otherwise: randomTree(r, depth-1)}
	for range 1 + r.IntN(2) {
		text := []string{"/a", "/a/", "/b", "/a/b", "/ab"}[r.IntN(5)]
		x.values = append(x.values, Value{[]Match{Exact, Begins, Ends, Contains}[r.IntN(4)], text})
	}
	return x
}

func (x *tree) rules() Rules {
	if x.then == nil {
		return Do(Action{Settings: Settings{Answer: &Answer{Status: x.status}}})
	}
	c := Test(KeyPath, "", x.values...)
	if x.uncertain {
		c = c.And(Unknown(nil, ErrUnknown))
	}
	if x.not {
		c = c.Not()
	}
	return Branch(c, x.then.rules, x.otherwise.rules)
}

// statuses returns the statuses that a path may get.
func (x *tree) statuses(path string) []int {
	if x.then == nil {
		return []int{x.status}
	}
	switch matches := slices.ContainsFunc(x.values, func(v Value) bool { return v.Matches(path) }); {
	case matches && x.uncertain:
		return slices.Compact(slices.Sorted(slices.Values(append(x.then.statuses(path), x.otherwise.statuses(path)...))))
	case matches != x.not:
		return x.then.statuses(path)
	}
	return x.otherwise.statuses(path)
}

// The rules for any tree give a path its status if that is certain, and 501 otherwise.
func TestRulesFollowTheTree(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for range 150 {
		x := randomTree(r, 4)
		rules := reachable(x.rules())
		for _, rest := range allTexts("ab/", 3) {
			path := "/" + rest
			i := slices.IndexFunc(rules, func(r Rule) bool { return holds(Expr{r.literals()}, path) })
			want := x.statuses(path)
			if len(want) > 1 {
				want = []int{501}
			}
			if i < 0 || rules[i].Answer.Status != want[0] {
				t.Fatalf("%s: rule %d of %s, want %d", path, i, encode(routesOf(rules)).flow(), want[0])
			}
		}
	}
}

func routesOf(rules Rules) (out []route) {
	for _, r := range rules {
		out = append(out, r.route())
	}
	return out
}
