package site

import (
	"cmp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/plaintext"
)

// step is a rule in the order of all listeners that have it.
type step struct {
	rule      *Rule
	text      string
	listeners []*Listener
	last      []*Listener // listeners for which no request remains after the rule
}

// maxMerged limits the time for merging, in pairs of rules that are compared.
const maxMerged = 4_000_000

// sequence returns the rules of all listeners, those for connections first. A rule that several listeners have stands there once if their order allows.
func (d *document) sequence() []step {
	var connections, requests []step
	list := slices.SortedStableFunc(slices.Values(d.Listeners), func(a, b *Listener) int { return cmp.Compare(len(a.Rules), len(b.Rules)) })
	for _, l := range list {
		var own []step
		seen := map[string]bool{}
		for i := range l.Rules {
			if text := l.Rules[i].text(); !seen[text] { // nothing gets to a second one
				seen[text] = true
				own = append(own, step{rule: &l.Rules[i], text: text, listeners: []*Listener{l}})
			}
		}
		requestsOnly := l.Protocol == "http" || l.Protocol == "https"
		if r := len(own) - 1; r >= 0 && own[r].rule.broken == "" && (requestsOnly || len(own[r].rule.When)+len(own[r].rule.Not) == 0) {
			own[r].last = []*Listener{l}
		}
		if requestsOnly {
			requests = merge(requests, own)
		} else {
			connections = merge(connections, own)
		}
	}
	return append(connections, requests...)
}

// merge returns the shortest sequence in which both are.
func merge(a, b []step) []step {
	if len(a)*len(b) > maxMerged {
		return append(a, b...)
	}
	common := make([][]int32, len(a)+1) // length of the longest common subsequence behind each pair
	for i := range common {
		common[i] = make([]int32, len(b)+1)
	}
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			if a[i].text == b[j].text {
				common[i][j] = common[i+1][j+1] + 1
			} else {
				common[i][j] = max(common[i+1][j], common[i][j+1])
			}
		}
	}
	var out []step
	i, j := 0, 0
	for i < len(a) && j < len(b) {
		switch {
		case a[i].text == b[j].text:
			out = append(out, step{a[i].rule, a[i].text, slices.Concat(a[i].listeners, b[j].listeners), slices.Concat(a[i].last, b[j].last)})
			i, j = i+1, j+1
		case common[i+1][j] >= common[i][j+1]:
			out = append(out, a[i])
			i++
		default:
			out = append(out, b[j])
			j++
		}
	}
	return append(append(out, a[i:]...), b[j:]...)
}

// routes writes the routes. One needs no condition on the listener if all others have passed each request on before.
func (d *document) routes(sequence []step) {
	closed := map[*Listener]bool{}
	for i := range sequence {
		s := &sequence[i]
		var names []string
		needed := false
		for _, l := range d.Listeners {
			if slices.Contains(s.listeners, l) {
				names = append(names, l.ref())
			} else if !closed[l] {
				needed = true
			}
		}
		listener := Pair{"listener", List(names)}
		if !needed {
			listener.Value = ""
		}
		d.route(s.rule, listener, strings.Join(names, " "))
		for _, l := range s.last {
			closed[l] = true
		}
	}
}

// route writes one, or why it cannot be there.
func (d *document) route(r *Rule, listener Pair, names string) {
	key := func(r *Rule) string { return names + r.text() }
	d.comments("  ", r.From)
	if d.left[key(r)] { // nothing gets there
		return
	}
	if why := cmp.Or(r.broken, d.broken[key(r)]); why != "" {
		d.printf("  # not translated, as %s: %s\n", plaintext.Line(why, 500), plaintext.Line(Mapping(append([]Pair{listener}, r.pairs()...)...), 1000))
		r.By.Missing(why)
		if r.broken != "" {
			for _, a := range r.When {
				a.From.Missing(why)
			}
			return
		}
		r = &Rule{When: r.When, Not: r.Not, Answer: 501} // requests that it is for must not reach another pool
		if _, again := d.broken[key(r)]; again {
			return
		}
	}
	d.element(element{key: key(r), text: r.text()})
	d.item(append([]Pair{listener}, r.pairs()...))
}
