package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// selectBackend evaluates the use_backend lines in order, and then the default.
func (t *translator) selectBackend(uses []*line, s state) proxymodel.Rules {
	if len(uses) == 0 {
		return t.defaultBackend(s)
	}
	l := uses[0]
	l.done()
	words, c, err := splitRule(l.words)
	if err = cmp.Or(err, l.err); err != nil && !errors.Is(err, errConditionalBlock) {
		return proxymodel.Close(l.st, err)
	}
	if rules, ok := t.byUsers(c, l, s, func(s state) proxymodel.Rules { return t.selectBackend(uses, s) }); ok {
		return rules
	}
	s.line = l
	percent, c, random := randomShare(c, s)
	holds := t.test(c, l, s)
	if err != nil {
		holds = holds.And(proxymodel.Unknown(l.st, err))
	}
	use := func() proxymodel.Rules { return t.dynamicBackend(l, (&line{words: words}).word(1), s) }
	if random {
		rules := use()
		if len(rules) != 1 || rules[0].Pool == "" || holds.Causes() != nil {
			return proxymodel.Close(l.st, errors.New("a random share can only lead to a backend without conditions"))
		}
		l.st.Approximate("a hash of the client's address selects the share, so a client always gets the same backend")
		holds = holds.And(proxymodel.Percent(percent, rules[0].Pool))
	}
	return proxymodel.Branch(holds, use, func() proxymodel.Rules { return t.selectBackend(uses[1:], s) })
}

// randomShare returns the percentage of a term such as { rand(100) lt 10 }, and the condition without it.
func randomShare(c condition, s state) (percent float64, others condition, ok bool) {
	m, others := findCriterion(randomTerm, c, s)
	if m == nil {
		return 0, c, false
	}
	size, _ := strconv.ParseFloat(m[1], 64)
	n, _ := strconv.ParseFloat(m[3], 64)
	n = map[string]float64{"lt": n, "le": n + 1, "ge": size - n, "gt": size - n - 1}[m[2]]
	return min(max(n, 0), size) * 100 / size, others, true
}

func (t *translator) defaultBackend(s state) proxymodel.Rules {
	if l := t.front.last("default_backend"); l != nil {
		l.done()
		return t.useBackend(l, l.word(1), s)
	}
	if t.front.kind == "listen" {
		s.backend, s.by = t.front, t.front.line
		return t.selectServer(t.front.own("use-server"), s)
	}
	if t.http && t.front.mode() != "http" {
		t.front.line.st.Approximate("clients without a backend get 503, as a distributor closes no connection without a response")
	}
	return t.respond(s, nil, proxymodel.Answer{Status: 503})
}

// dynamicBackend returns the rules for the name of a backend, which may have one sample. If no backend has it, the default applies.
func (t *translator) dynamicBackend(l *line, format string, s state) proxymodel.Rules {
	parts := formatPart.FindAllStringIndex(format, -1)
	if parts == nil {
		return t.useBackend(l, format, s)
	}
	before, after := format[:parts[0][0]], format[parts[0][1]:]
	expression, ok := strings.CutPrefix(strings.TrimSuffix(format[parts[0][0]:parts[0][1]], "]"), "%[")
	x, _ := parseSample(expression)
	resolved, _, _, _ := s.resolve(x)
	if len(parts) > 1 || !ok || resolved.fetch == "hdr" && !resolved.isHost() || resolved.fetch == "cook" ||
		strings.HasPrefix(resolved.fetch, "url") {
		return proxymodel.Close(l.st, errors.New("the name of a backend can have one sample, which must have a single value"))
	}
	x, table, err := t.lookupTable(x, before, after)
	if err != nil {
		return proxymodel.Close(l.st, err)
	}
	use := func(value string) proxymodel.Rules {
		if t.backends[before+value+after] == nil {
			return t.defaultBackend(s)
		}
		return t.useBackend(l, before+value+after, s)
	}
	out := use(table.fallback)
	for _, e := range slices.Backward(table.entries) {
		out = proxymodel.Branch(t.match(x, e.matcher, s).Of(l.st), func() proxymodel.Rules { return use(e.value) }, func() proxymodel.Rules {
			return out
		})
	}
	return out
}

// lookupTable is a map file. The first entry that matches applies.
type lookupTable struct {
	entries  []lookupEntry
	fallback string
}

type lookupEntry struct {
	matcher
	value string
}

// lookupTable returns the sample without its final map converter, and the map. Without one, it maps the names of backends to themselves.
func (t *translator) lookupTable(x sample, before, after string) (_ sample, table lookupTable, err error) {
	last := len(x.converters) - 1
	if last < 0 || !strings.HasPrefix(x.converters[last], "map") {
		for _, b := range t.all {
			rest, hasPrefix := strings.CutPrefix(b.name, before)
			if value, ok := strings.CutSuffix(rest, after); t.backends[b.name] == b && hasPrefix && ok && value != "" {
				table.entries = append(table.entries, lookupEntry{matcher{patterns: []pattern{{text: value}}}, value})
			}
		}
		return x, table, nil
	}
	name, arguments, _ := strings.Cut(strings.TrimSuffix(x.converters[last], ")"), "(")
	how := cmp.Or(strings.TrimPrefix(strings.TrimPrefix(name, "map"), "_"), "str")
	file, fallback, _ := strings.Cut(arguments, ",")
	lines, err := t.patterns(file)
	var rows [][]string
	for _, l := range lines {
		if fields := strings.Fields(l); len(fields) == 2 {
			rows = append(rows, fields)
		} else if len(fields) > 0 && !strings.HasPrefix(fields[0], "#") {
			err = fmt.Errorf("%s has a line that is not a key and a value", file)
		}
	}
	slices.SortStableFunc(rows, func(a, b []string) int { return specificity(how, b[0]) - specificity(how, a[0]) })
	for _, row := range rows { // one condition for adjacent keys with the same value
		if n := len(table.entries); n == 0 || table.entries[n-1].value != row[1] {
			table.entries = append(table.entries, lookupEntry{matcher{how: how}, row[1]})
		}
		table.entries[len(table.entries)-1].add(row[:1], false)
	}
	table.fallback, x.converters = fallback, x.converters[:last]
	return x, table, err
}

// specificity orders the keys of the maps in which the longest match applies.
func specificity(how, key string) int {
	if p, err := proxymodel.ParseNetwork(key); how == "ip" && err == nil {
		return p.Bits()
	} else if how == "beg" {
		return len(key)
	}
	return 0
}

// useBackend returns the rules for the requests to a backend.
func (t *translator) useBackend(by *line, name string, s state) proxymodel.Rules {
	b := t.backends[name]
	s.by = by
	switch {
	case b == nil:
		return proxymodel.Close(by.st, fmt.Errorf("the backend %s is missing", name))
	case b.mode() == "http" && !t.http:
		return proxymodel.Close(by.st, errors.New("a listener cannot have both HTTP and TCP backends"))
	case b == t.front:
		s.backend = b
		return t.selectServer(b.own("use-server"), s)
	}
	s.proxy, s.backend = b, b
	return t.proxyRules(s, func(s state) proxymodel.Rules { return t.selectServer(b.own("use-server"), s) })
}

// selectServer evaluates the use-server lines in order.
func (t *translator) selectServer(uses []*line, s state) proxymodel.Rules {
	if len(uses) == 0 {
		return t.forward(s, "")
	}
	l := uses[0]
	_, c, err := splitRule(l.words)
	if err = cmp.Or(err, l.err); err != nil {
		return proxymodel.Close(l.st, err)
	}
	l.st.Approximate("the server has a pool of its own, so no other replaces it while it is down")
	return proxymodel.Branch(t.test(c, l, s), func() proxymodel.Rules { return t.forward(s, l.word(1)) },
		func() proxymodel.Rules { return t.selectServer(uses[1:], s) })
}

// forward returns the rules that pass a request to the selected backend, or to only one of its servers.
func (t *translator) forward(s state, server string) proxymodel.Rules {
	b := t.backend(s.backend, server)
	if b.causes == nil && b.pool == "" {
		return t.respond(s, nil, proxymodel.Answer{Status: 503})
	}
	a := proxymodel.Action{Settings: proxymodel.Settings{Pool: b.pool}, By: s.by.st}
	if t.http {
		t.closeAfterRequests(s.backend, b.pool)
		a.Request, a.Rewrite, a.MaxBodySize = t.clientFields(s).requestChanges(), s.path, s.limits.MaxBodySize
		a.Compression, a.ErrorPages = cmp.Or(compression(s.backend), compression(t.front)), b.pages
	}
	a.Timeout, a.Timeouts = s.timeouts.server.timeout(), t.routeTimeouts(s)
	rules := t.finish(s, a, proxymodel.Do)
	if b.causes != nil {
		return proxymodel.CloseFor(b.causes).WithDraft(rules).Map(func(a *proxymodel.Action) { a.From = s.backend.notes })
	}
	return rules
}

// compression returns which responses of a proxy are compressed.
func compression(p *section) *proxymodel.Compression {
	algorithms := cmp.Or(p.last("compression", "algo"), p.last("compression", "algo-res"))
	if algorithms == nil {
		return nil
	}
	for _, l := range p.inherited("compression") {
		l.done()
		if kind := strings.TrimSuffix(l.word(1), "-res"); kind != "algo" && kind != "type" {
			l.st.Differs("only the algorithm and the types of responses are carried over")
		}
	}
	if !slices.Contains(algorithms.words, "gzip") {
		algorithms.st.Approximate("responses are compressed with gzip")
	} else if len(algorithms.words) > 3 {
		algorithms.st.Differs("only gzip is used")
	}
	listed := cmp.Or(p.last("compression", "type"), p.last("compression", "type-res"))
	types := slices.Clone(listed.from(2))
	for i := range types {
		if strings.HasSuffix(types[i], "/") {
			types[i] += "*"
		}
	}
	if len(types) == 0 {
		types = []string{"*/*"}
	}
	return proxymodel.Gzip(types, 0, listed.statement())
}
