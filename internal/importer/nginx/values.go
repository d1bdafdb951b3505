package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// state is what is known of a request while its directives are evaluated.
type state struct {
	vars  map[string]string // set, with their own variables
	scope *scope
	// rewrites change the path for servers: the first match applies. rewritten is set if one of them always matches.
	rewrites  []string
	rewritten bool
}

func (s state) with(name, value string) state {
	s.vars = maps.Clone(s.vars)
	if s.vars == nil {
		s.vars = map[string]string{}
	}
	s.vars[name] = value
	return s
}

// scope is a block, whose directives hold for those inside.
type scope struct {
	outer *scope
	block []*directive
	inner bool // of an if, which inherits what handles requests
}

// all returns the directives of that name that apply: those in the innermost block that has any.
func (s *scope) all(name string) (out []*directive) {
	for ; s != nil; s = s.outer {
		for _, d := range s.block {
			if d.name == name {
				out = append(out, d)
			}
		}
		if out != nil {
			return out
		}
	}
	return nil
}

// last returns the directive of that name that is in force, nil for none.
func (s *scope) last(name string) *directive {
	if list := s.all(name); list != nil {
		return list[len(list)-1]
	}
	return nil
}

// own returns a directive of the block itself.
func own(block []*directive, name string) *directive {
	for _, d := range block {
		if d.name == name {
			return d
		}
	}
	return nil
}

var variable = regexp.MustCompile(`\$(?:\{(\w+)\}|(\w+))`)

// variables calls f for each variable of a text and returns the text with the results.
func variables(text string, f func(name string) string) string {
	return variable.ReplaceAllStringFunc(text, func(v string) string { return f(strings.Trim(v, "${}")) })
}

// table is a map, geo or similar block that defines a variable.
type table struct {
	source   string // text with variables
	client   bool   // geo: patterns are networks
	split    bool   // split_clients: patterns are percentages
	entries  []entry
	fallback string
	from     *directive
}

type entry struct{ pattern, value string }

func readTable(d *directive) (name string, t *table) {
	t = &table{from: d, source: d.arg(0)}
	name = d.arg(len(d.args) - 1)
	if t.client = d.name == "geo"; t.client && len(d.args) == 1 {
		t.source = "$remote_addr"
	}
	t.split = d.name == "split_clients"
	hostnames := false
	var plain, wild, expressions []entry
	for _, e := range d.block {
		switch {
		case e.name == "hostnames" && len(e.args) == 0:
			hostnames = true
		case e.name == "volatile" && len(e.args) == 0, e.name == "include":
		case e.name == "default" || t.split && e.name == "*":
			t.fallback = e.arg(0)
		case strings.HasPrefix(e.name, "~"):
			expressions = append(expressions, entry{e.name, e.arg(0)})
		case hostnames && (strings.HasPrefix(e.name, "*.") || strings.HasPrefix(e.name, ".") || strings.HasSuffix(e.name, ".*")):
			wild = append(wild, entry{e.name, e.arg(0)})
		default:
			plain = append(plain, entry{strings.TrimPrefix(e.name, `\`), e.arg(0)})
		}
	}
	if t.client {
		slices.SortStableFunc(plain, func(a, b entry) int { return bits(b.pattern) - bits(a.pattern) })
	}
	slices.SortStableFunc(wild, func(a, b entry) int {
		return cmp.Or(cmp.Compare(strings.Count(a.pattern, ".*"), strings.Count(b.pattern, ".*")), len(b.pattern)-len(a.pattern))
	})
	t.entries = slices.Concat(plain, wild, expressions)
	return strings.TrimPrefix(name, "$"), t
}

func bits(network string) int {
	p, err := parseNetwork(network)
	if err != nil {
		return 0
	}
	return p.Bits()
}

// parseNetwork reads a network or an address.
func parseNetwork(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err
}

// constant returns the value of a variable that is the same for all requests of a listener.
func (t *translator) constant(name string) (string, bool) {
	l := t.listener
	if l == nil {
		return "", false
	}
	switch name {
	case "scheme":
		if l.ssl {
			return "https", true
		}
		return "http", true
	case "https":
		if l.ssl {
			return "on", true
		}
		return "", true
	case "server_port":
		return fmt.Sprint(l.port), true
	case "ssl_early_data", "is_args", "proxy_protocol_addr":
		return "", name == "ssl_early_data"
	case "server_name":
		return t.serverName, true
	case "upstream_cache_status": // there is no cache, so nginx would not send the field
		return "", true
	}
	return "", false
}

// expand replaces the variables of a text that are known.
func (t *translator) expand(text string, s state) string {
	return variables(text, func(name string) string {
		if v, ok := s.vars[name]; ok {
			return v
		}
		if v, ok := t.constant(name); ok {
			return v
		}
		return "${" + name + "}"
	})
}

// bind calls then with a state in which the variables of tables that a text uses have values: one for each value, with its conditions.
func (t *translator) bind(text string, s state, then func(state) site.Rules) site.Rules {
	for _, m := range variable.FindAllStringSubmatch(t.expand(text, s), -1) {
		name := m[1] + m[2]
		table := t.tables[name]
		if table == nil || name == "connection_upgrade" {
			continue
		}
		if t.budget--; t.budget < 0 {
			table.from.st.Missing("there are too many combinations for routes")
			continue
		}
		if table.split {
			return t.split(table, name, text, s, then)
		}
		table.from.st.Done("")
		out := t.bind(text, s.with(name, t.expand(table.fallback, s)), then)
		for i := len(table.entries) - 1; i >= 0; i-- {
			e := table.entries[i]
			cond, why := t.entry(table, e, s)
			for ; i > 0 && why == "" && table.entries[i-1].value == e.value; i-- { // one condition for all patterns of a value
				var other site.Expr
				if other, why = t.entry(table, table.entries[i-1], s); why == "" {
					cond = site.Merge(other, cond)
				}
			}
			if why != "" {
				table.from.st.Missing(why)
				continue
			}
			out = site.Choose(cond, t.bind(text, s.with(name, t.expand(e.value, s)), then), out)
		}
		return out
	}
	return then(s)
}

// entry returns the condition of a line in a table, whose source can be the variable of another table.
func (t *translator) entry(b *table, e entry, s state) (site.Expr, string) {
	if b.client {
		return t.compare(b.source, e.pattern, true, s)
	}
	return t.equals(b.source, e.pattern, s)
}

// compare returns the condition that a text with variables equals a pattern, which is an expression after "~" or "~*".
func (t *translator) compare(text, pattern string, network bool, s state) (site.Expr, string) {
	text = t.expand(text, s)
	v := site.Value{Match: site.Exact, Text: pattern}
	if e, ok := strings.CutPrefix(pattern, "~"); ok {
		fold := strings.HasPrefix(e, "*")
		expression, why := translateExpression(strings.TrimPrefix(e, "*"), fold)
		if why != "" {
			return nil, why
		}
		v = site.Value{Match: site.Regexp, Text: expression}
	}
	m := variable.FindStringSubmatch(text)
	if m == nil {
		if v.Match == site.Exact {
			return site.Constant(strings.EqualFold(text, pattern)), ""
		}
		e, err := regexp.Compile(v.Text)
		return site.Constant(err == nil && e.MatchString(text)), ""
	}
	if m[0] != text {
		return nil, "a route cannot compare " + text
	}
	name := m[1] + m[2]
	atom := site.Atom{Values: []site.Value{v}}
	field := func(key, name string) {
		atom.Key, atom.Name = key, name
		if pattern == "" {
			atom.Values = []site.Value{{Match: site.Absent}}
		}
	}
	switch {
	case name == "host" || name == "http_host":
		atom.Key = "host"
		if v.Match == site.Exact {
			atom.Values = hostValues(pattern)
		}
	case name == "ssl_preread_server_name" || name == "ssl_server_name":
		atom.Key = "server_name"
		if v.Match == site.Exact {
			atom.Values = hostValues(pattern)
		}
		if atom.Values == nil || slices.ContainsFunc(atom.Values, func(v site.Value) bool { return v.Match != site.Exact && v.Match != site.Below }) {
			return nil, "a route cannot match a server name by " + pattern
		}
	case name == "request_method":
		atom.Key = "method"
		if v.Match == site.Regexp {
			list := words(v.Text)
			if list == nil {
				return nil, "a route has a list of methods, not an expression"
			}
			atom.Values = nil
			for _, w := range list {
				atom.Values = append(atom.Values, site.Value{Text: w})
			}
		}
	case name == "uri" || name == "document_uri":
		atom.Key = "path"
		if s.rewritten || s.rewrites != nil {
			return nil, "a route sees the path that the client has sent, not the one that an earlier directive makes"
		}
	case name == "request_uri":
		if strings.Contains(pattern, "?") || strings.Contains(pattern, "$") && v.Match == site.Regexp {
			return nil, "a route cannot compare path and query together"
		}
		if v.Match == site.Exact {
			return site.If(site.Atom{Key: "path", Values: atom.Values}), ""
		}
		atom.Key = "path"
	case name == "remote_addr" || name == "realip_remote_addr" || name == "binary_remote_addr":
		p, err := parseNetwork(pattern)
		if err != nil || v.Match == site.Regexp {
			return nil, "a route compares the client with networks, not with " + pattern
		}
		atom.Key, atom.Values = "client", []site.Value{{Text: p.String()}}
	case strings.HasPrefix(name, "http_"):
		field("header", headerName(name[5:]))
	case strings.HasPrefix(name, "cookie_"):
		field("cookie", name[7:])
	case strings.HasPrefix(name, "arg_"):
		field("query", name[4:])
	default:
		return nil, "a route cannot compare $" + name
	}
	if atom.Values == nil {
		return site.False, ""
	}
	return site.If(atom), ""
}

// headerName returns the usual spelling of the header field in a variable such as $http_user_agent.
func headerName(s string) string {
	parts := strings.Split(s, "_")
	for i, p := range parts {
		if p != "" {
			parts[i] = strings.ToUpper(p[:1]) + p[1:]
		}
	}
	return strings.Join(parts, "-")
}

// words returns the texts that an expression such as ^(GET|HEAD)$ consists of, nil if it is another.
func words(e string) []string {
	e = strings.TrimSuffix(strings.TrimPrefix(e, "^"), "$")
	if inner, ok := strings.CutPrefix(e, "("); ok && strings.HasSuffix(inner, ")") {
		e = strings.TrimPrefix(strings.TrimSuffix(inner, ")"), "?:")
	}
	out := strings.Split(e, "|")
	for _, w := range out {
		if w == "" || strings.ContainsFunc(w, func(r rune) bool { return r < 'A' || r > 'Z' }) {
			return nil
		}
	}
	return out
}

// hostValues returns what a server name matches: nil for one that no request has.
func hostValues(name string) []site.Value {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if e, ok := strings.CutPrefix(name, "~"); ok {
		expression, why := translateExpression(e, true)
		if why != "" {
			return nil
		}
		return []site.Value{{Match: site.Regexp, Text: strings.TrimPrefix(expression, "(?i)")}}
	}
	if rest, ok := strings.CutSuffix(name, ".*"); ok {
		return []site.Value{{Match: site.Begins, Text: rest + "."}}
	}
	if rest, ok := strings.CutPrefix(name, "*."); ok {
		return []site.Value{{Match: site.Below, Text: rest}}
	}
	if rest, ok := strings.CutPrefix(name, "."); ok {
		return []site.Value{{Text: rest}, {Match: site.Below, Text: rest}}
	}
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && !strings.ContainsRune("-_.", r) && r < 0x80
	}) || name == "_" || name == "__" {
		return nil
	}
	return []site.Value{{Text: name}}
}

// translateExpression returns a regular expression of PCRE as one of RE2, or why that is not possible.
func translateExpression(e string, fold bool) (string, string) {
	if fold {
		e = "(?i)" + e
	}
	if _, err := regexp.Compile(e); err != nil {
		return "", fmt.Sprintf("%q is not an expression of RE2: %s", e, strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}
	return e, ""
}

// placeholders returns a text with the placeholders of a distributor's file, or why it has none for a variable.
func (t *translator) placeholders(text string, s state) (out, why string) {
	text = t.expand(text, s)
	for _, r := range [][2]string{{"${is_args}${args}", "{query}"}, {"${is_args}${query_string}", "{query}"}, {"?${args}", "{query}"}, {"?${query_string}", "{query}"}} {
		text = strings.ReplaceAll(text, r[0], r[1])
	}
	if m := regexp.MustCompile(`\{[a-z_]+\}`).FindString(strings.ReplaceAll(variable.ReplaceAllString(text, ""), "{query}", "")); m != "" {
		return "", m + " would be a placeholder"
	}
	out = variables(text, func(name string) string {
		switch name {
		case "host":
			return "{host}"
		case "remote_addr", "realip_remote_addr", "proxy_protocol_addr":
			return "{client}"
		case "request_uri":
			return "{path}{query}"
		case "uri", "document_uri", "request_path":
			return "{path}"
		case "request_method":
			return "{method}"
		case "http_host":
			return "{header.Host}"
		case "remote_user":
			return "{user}"
		case "request_id":
			return "{request_id}"
		case "ssl_client_s_dn":
			return "{tls_client_subject}"
		case "ssl_client_i_dn":
			return "{tls_client_issuer}"
		case "ssl_client_serial":
			return "{tls_client_serial}"
		case "ssl_client_verify":
			return "{tls_client_verify}"
		}
		if field, ok := strings.CutPrefix(name, "http_"); ok {
			return "{header." + headerName(field) + "}"
		}
		why = cmp.Or(why, "no placeholder exists for $"+name)
		return ""
	})
	return out, why
}
