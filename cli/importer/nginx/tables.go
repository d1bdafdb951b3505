package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// table is a map, geo or split_clients block, which defines a variable.
type table struct {
	*directive
	source    string
	entries   []entry // in the order in which nginx tries them
	fallback  string
	hostnames bool  // keys can have wildcards, and a final dot of the source is ignored
	err       error // why the variable is not known
}

// entry is a value of a table with the keys that select it.
type entry struct {
	keys  []proxymodel.Value
	value string
}

func (t *translator) readTable(d *directive) *table {
	b := &table{directive: d, source: d.arg(0)}
	if d.name == "geo" && len(d.args) == 1 {
		b.source = "$remote_addr"
	}
	b.hostnames = own(d.block, "hostnames") != nil
	var entries []entry
	for _, line := range d.block {
		switch {
		case line.name == "include":
			b.err = cmp.Or(b.err, t.missing[line])
		case len(line.args) == 0 && (line.name == "hostnames" || line.name == "volatile"):
		case line.name == "default" || d.name == "split_clients" && line.name == "*":
			b.fallback = line.arg(0)
		default:
			for _, key := range b.keysOf(line) {
				entries = append(entries, entry{[]proxymodel.Value{key}, line.arg(0)})
			}
		}
	}
	if d.name == "split_clients" {
		b.entries = entries
		return b
	}
	slices.SortStableFunc(entries, b.compare)
	for _, e := range entries { // one condition for adjacent keys with the same value
		if n := len(b.entries) - 1; n >= 0 && b.entries[n].value == e.value && joinable(b.entries[n].keys[0], e.keys[0]) {
			b.entries[n].keys = append(b.entries[n].keys, e.keys...)
		} else {
			b.entries = append(b.entries, e)
		}
	}
	return b
}

func joinable(a, b proxymodel.Value) bool {
	if a.Match == proxymodel.Regexp {
		return b.Match == proxymodel.Regexp && proxymodel.ValidRegexp(a.Text) && proxymodel.ValidRegexp(b.Text)
	}
	return b.Match != proxymodel.Regexp
}

func (b *table) keysOf(line *directive) []proxymodel.Value {
	key := line.name
	switch {
	case b.name == "geo":
		p, err := proxymodel.ParseNetwork(key)
		if err != nil || len(line.args) != 1 {
			b.err = fmt.Errorf("line %d: a route compares the client with networks only", line.Line)
		}
		return []proxymodel.Value{proxymodel.Network(p)}
	case strings.HasPrefix(key, "~*"):
		return []proxymodel.Value{{Match: proxymodel.Regexp, Text: "(?i)" + key[2:]}}
	case b.hostnames || strings.HasPrefix(key, "~"):
		return hostValues(key)
	}
	return []proxymodel.Value{{Text: proxymodel.LowerASCII(strings.TrimPrefix(key, `\`))}}
}

// compare orders entries by precedence, and keys that exclude each other by their value.
func (b *table) compare(x, y entry) int {
	if b.name == "geo" {
		p, _ := proxymodel.ParseNetwork(x.keys[0].Text)
		q, _ := proxymodel.ParseNetwork(y.keys[0].Text)
		return cmp.Or(q.Bits()-p.Bits(), cmp.Compare(x.value, y.value))
	}
	if x.keys[0].Match == proxymodel.Exact && y.keys[0].Match == proxymodel.Exact {
		return cmp.Compare(x.value, y.value)
	}
	return compareNames(x.keys[0], y.keys[0])
}

// selects returns the condition that the source of a table matches the keys of an entry.
func (t *translator) selects(b *table, e entry, s state) proxymodel.Cond {
	b.st.Done("")
	source := t.expand(b.source, s)
	match := func(fold bool, keys ...proxymodel.Value) proxymodel.Cond {
		if b.hostnames {
			keys = allowFinalDot(source, keys)
		}
		return t.match(source, s, fold, keys...)
	}
	switch {
	case b.name == "geo" && source == "${remote_addr}":
		return t.server.client(proxymodel.Test(proxymodel.KeyClient, "", e.keys...))
	case b.name == "geo":
		return proxymodel.Unknown(b.st, errors.New("a route compares only the client's address with networks"))
	case e.keys[0].Match != proxymodel.Regexp:
		return match(true, e.keys...).Of(b.st)
	}
	var c proxymodel.Cond
	if len(e.keys) > 1 {
		c = match(false, e.keys...)
	} else {
		c = proxymodel.MatchPCRE(e.keys[0].Text, b.st, func(v proxymodel.Value) proxymodel.Cond { return match(false, v) })
	}
	if slices.ContainsFunc(e.keys, func(v proxymodel.Value) bool { return v.Matches("") || !proxymodel.ValidRegexp(v.Text) }) {
		// nginx tries no expression on an empty text.
		c = c.And(match(false, proxymodel.Value{}).Not())
	}
	return c.Of(b.st)
}

// allowFinalDot returns values that also match the source with a dot at its end.
func allowFinalDot(source string, keys []proxymodel.Value) (out []proxymodel.Value) {
	if slices.Contains([]string{"${host}", "${remote_addr}", "${request_method}"}, source) {
		return keys
	}
	serverName := source == "${ssl_server_name}" || source == "${ssl_preread_server_name}" // only expressions see its dot
	for _, v := range keys {
		switch {
		case !serverName && (v.Match == proxymodel.Exact || v.Match == proxymodel.Below):
			out = append(out, v, proxymodel.Value{Match: v.Match, Text: v.Text + "."})
		case v.Match == proxymodel.Regexp:
			out = append(out, proxymodel.Piece{Start: "^", End: `\.?$`, Anywhere: true}.Embed(v))
		default:
			out = append(out, v)
		}
	}
	return out
}

// valued returns the state in which the variable of a table has a value.
func (t *translator) valued(name, value string, s state) state {
	if t.tables[name].name != "geo" {
		value = t.expand(value, s.with(name, lostValue).captured("", false))
	}
	return s.with(name, value)
}

// firstTable returns the first variable of an expanded text that a table defines.
func (t *translator) firstTable(text string) (name string, b *table) {
	for _, v := range variable.FindAllString(text, -1) {
		if b := t.tables[variableName(v)]; b != nil && b.err == nil {
			return variableName(v), b
		}
	}
	return "", nil
}

// triesExpressions reports whether a text has the variable of a map with regular expressions, whose match replaces the captures.
func (t *translator) triesExpressions(text string, depth int) bool {
	return slices.ContainsFunc(variable.FindAllString(text, -1), func(v string) bool {
		b := t.tables[variableName(v)]
		if b == nil {
			return false
		}
		return depth > 3 || t.triesExpressions(b.source, depth+1) ||
			slices.ContainsFunc(b.entries, func(e entry) bool { return e.keys[0].Match == proxymodel.Regexp })
	})
}

// bind calls then for each combination of values that the tables in a text can have, and returns the rules for all of them.
func (t *translator) bind(text string, s state, then func(state) proxymodel.Rules) proxymodel.Rules {
	text = t.expand(text, s)
	name, b := t.firstTable(text)
	switch {
	case b == nil:
		return then(s)
	case t.exhausted():
		return proxymodel.Close(b.st, proxymodel.ErrTooComplex)
	}
	with := func(value string) proxymodel.Rules { return t.bind(text, t.valued(name, value, s), then) }
	if b.name == "split_clients" {
		return split(b, with)
	}
	b.st.Done("")
	out := with(b.fallback)
	for _, e := range slices.Backward(b.entries) {
		out = proxymodel.Branch(t.selects(b, e, s.with(name, lostValue)), func() proxymodel.Rules { return with(e.value) },
			func() proxymodel.Rules { return out })
	}
	return out
}

// split returns the rules for split_clients: each value applies to a percentage of the clients.
func split(b *table, with func(value string) proxymodel.Rules) proxymodel.Rules {
	b.st.Approximate("the shares are the same, but a hash of the client's address selects other clients for them")
	type share struct {
		rules   proxymodel.Rules
		percent float64 // of the clients that no earlier share has
	}
	var shares []share
	var pools []string
	left := 100.0
	for _, e := range b.entries {
		n, err := strconv.ParseFloat(strings.TrimSuffix(e.keys[0].Text, "%"), 64)
		if err != nil || !(n > 0 && n <= left) {
			return proxymodel.Close(b.st, errors.New("the percentages are not valid"))
		}
		rules := with(e.value)
		pool := rules[0].Pool // routes to one pool select the same clients, and routes to different pools independent ones
		if pool == "" || slices.Contains(pools, pool) || slices.ContainsFunc(rules, func(r proxymodel.Rule) bool { return r.Pool != pool }) {
			return proxymodel.Close(b.st, errors.New("routes split clients only if each value leads to a different pool"))
		}
		pools, shares, left = append(pools, pool), append(shares, share{rules, n * 100 / left}), left-n
	}
	out := with(b.fallback)
	for _, x := range slices.Backward(shares) {
		out = proxymodel.If(proxymodel.Percent(x.percent, x.rules[0].Pool), x.rules, out)
	}
	return out
}
