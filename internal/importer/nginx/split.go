package nginx

import (
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// split returns the rules for a text with the variable of split_clients: one for each value, which a percentage of the clients gets.
func (t *translator) split(b *table, name, text string, s state, then func(state) site.Rules) site.Rules {
	if source := t.expand(b.source, s); variable.ReplaceAllString(source, "") != source && strings.Contains(source, "remote_addr") && len(variable.FindAllString(source, -1)) == 1 {
		b.from.st.Done("")
	} else {
		b.from.st.Close("the selection is by the addresses of clients: each one always gets the same value")
	}
	with := func(value string) site.Rules { return t.bind(text, s.with(name, t.expand(value, s)), then) }
	out := with(b.fallback)
	left := 100.0
	type part struct {
		rules   site.Rules
		percent float64 // of the clients that no earlier part selects
	}
	var parts []part
	var pools []string
	for _, e := range b.entries {
		n, err := strconv.ParseFloat(strings.TrimSuffix(e.pattern, "%"), 64)
		if err != nil || n < 0 || n > left || left == 0 {
			b.from.st.Missing("the percentages are not valid")
			return out
		}
		rules := with(e.value)
		// Routes to one pool select the same clients, and routes to different pools independent ones.
		if len(rules) == 0 || rules[0].Pool == "" || slices.Contains(pools, rules[0].Pool) || slices.ContainsFunc(rules, func(r site.Rule) bool { return r.Pool != rules[0].Pool }) {
			b.from.st.Missing("each value must lead to another pool")
			return out
		}
		pools = append(pools, rules[0].Pool)
		parts = append(parts, part{rules, n * 100 / left})
		left -= n
	}
	for _, p := range slices.Backward(parts) {
		percent := strconv.FormatFloat(p.percent, 'g', 6, 64)
		out = site.Choose(site.If(site.Atom{Key: "percent", Values: []site.Value{{Text: percent}}, From: b.from.st}), p.rules, out)
	}
	return out
}
