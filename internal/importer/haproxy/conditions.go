package haproxy

import (
	"bufio"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// sample is a part of a request or connection that HAProxy fetches, with its converters.
type sample struct {
	fetch, arg string
	suffix     string // suffix such as beg or end, which selects the comparison
	converters []string
	text       string
}

var fetchSuffixes = []string{"beg", "end", "dir", "dom", "len", "reg", "sub", "found"}

// parseSample reads an expression such as req.hdr(host),lower.
func parseSample(text string) sample {
	s := sample{text: text}
	parts := splitOutside(text, ',')
	s.converters = parts[1:]
	s.fetch = parts[0]
	if name, rest, ok := strings.Cut(parts[0], "("); ok {
		s.fetch, s.arg = name, strings.TrimSuffix(rest, ")")
	}
	s.fetch = strings.TrimPrefix(s.fetch, "req.")
	s.fetch = strings.TrimPrefix(s.fetch, "req_")
	if i := strings.LastIndexByte(s.fetch, '_'); i > 0 && slices.Contains(fetchSuffixes, s.fetch[i+1:]) {
		s.fetch, s.suffix = s.fetch[:i], s.fetch[i+1:]
	}
	return s
}

// splitOutside splits a text at a separator that is outside of parentheses.
func splitOutside(s string, separator byte) (out []string) {
	depth, begin := 0, 0
	for i := range len(s) {
		switch s[i] {
		case '(':
			depth++
		case ')':
			depth--
		case separator:
			if depth == 0 {
				out = append(out, s[begin:i])
				begin = i + 1
			}
		}
	}
	return append(out, s[begin:])
}

// predefined are ACLs that need no definition.
var predefined = map[string][]string{
	"FALSE": {"always_false"}, "TRUE": {"always_true"}, "HTTP": {"always_true"}, "HTTP_1.0": {"req_ver", "1.0"}, "HTTP_1.1": {"req_ver", "1.1"}, "LOCALHOST": {"src", "127.0.0.1/8", "::1"},
	"METH_CONNECT": {"method", "CONNECT"}, "METH_DELETE": {"method", "DELETE"}, "METH_GET": {"method", "GET", "HEAD"}, "METH_HEAD": {"method", "HEAD"}, "METH_OPTIONS": {"method", "OPTIONS"},
	"METH_POST": {"method", "POST"}, "METH_PUT": {"method", "PUT"}, "METH_TRACE": {"method", "TRACE"}, "WAIT_END": {"always_true"}, "REQ_CONTENT": {"always_true"}, "HTTP_URL_SLASH": {"path_beg", "/"},
}

// condition reads what follows the words of a line up to "if" or "unless". Without them it always holds.
func (t *translator) condition(words []string) (rest []string, cond site.Expr, why string) {
	i := slices.IndexFunc(words, func(w string) bool { return w == "if" || w == "unless" })
	if i < 0 {
		return words, site.True, ""
	}
	out, term := site.False, site.True
	list := words[i+1:]
	for j := 0; j < len(list); j++ {
		w := list[j]
		if w == "or" || w == "||" {
			out, term = out.Or(term), site.True
			continue
		}
		not := false
		for strings.HasPrefix(w, "!") {
			not, w = !not, w[1:]
			if w == "" && j+1 < len(list) {
				j++
				w = list[j]
			}
		}
		var e site.Expr
		if w == "{" {
			end := slices.Index(list[j:], "}")
			if end < 0 {
				return words[:i], nil, "} is missing"
			}
			e, why = t.criterion(list[j+1:j+end], nil)
			j += end
		} else {
			e, why = t.acl(w)
		}
		if why != "" {
			return words[:i], nil, why
		}
		if not {
			e = e.Not()
		}
		if term = term.And(e); len(term) > 200 {
			return words[:i], nil, "there are too many combinations for routes"
		}
	}
	out = out.Or(term)
	if words[i] == "unless" {
		out = out.Not()
	}
	return words[:i], out, ""
}

// acl returns the condition of a named ACL: one of its lines must match.
func (t *translator) acl(name string) (site.Expr, string) {
	out := site.False
	found := false
	for s := t.proxy; s != nil; s = s.defaults {
		for _, l := range s.lines {
			if l.word(0) != "acl" || l.word(1) != name || len(l.words) < 3 {
				continue
			}
			found = true
			e, why := t.criterion(l.words[2:], l.st)
			if why != "" {
				l.st.Missing(why)
				return nil, "ACL " + name + ": " + why
			}
			l.st.Done("")
			out = site.Merge(out, e)
		}
	}
	if found {
		return out, ""
	}
	if words, ok := predefined[name]; ok {
		return t.criterion(words, nil)
	}
	return nil, "unknown ACL " + name
}

// criterion reads an expression with its flags and values.
func (t *translator) criterion(words []string, from *site.Statement) (site.Expr, string) {
	if len(words) == 0 {
		return nil, "is empty"
	}
	s := parseSample(words[0])
	switch s.fetch {
	case "http_auth":
		return t.accepted(s.arg, nil)
	case "http_auth_group":
		return t.accepted(s.arg, slices.DeleteFunc(slices.Clone(words[1:]), func(w string) bool { return strings.HasPrefix(w, "-") }))
	case "rand":
		return share(s.arg, words[1:], from)
	}
	how, fold, values := s.suffix, false, []string(nil)
	operator := ""
	for i := 1; i < len(words); i++ {
		switch w := words[i]; w {
		case "-i":
			fold = true
		case "-n", "-u", "-M":
			i += b2i(w == "-u")
		case "-m":
			i++
			if i < len(words) {
				how = words[i]
			}
		case "-f":
			i++
			if i >= len(words) {
				return nil, "-f needs a file"
			}
			list, err := t.patterns(words[i])
			if err != "" {
				return nil, err
			}
			values = append(values, list...)
		case "--":
			values = append(values, words[i+1:]...)
			i = len(words)
		case "eq", "ge", "gt", "le", "lt":
			operator = w
		default:
			if strings.HasPrefix(w, "-") && len(values) == 0 && len(w) == 2 {
				return nil, "unknown flag " + w
			}
			values = append(values, w)
		}
	}
	for _, c := range s.converters {
		switch name, _, _ := strings.Cut(c, "("); {
		case name == "lower" || name == "upper":
			fold = true
		case name == "field" && (c == "field(1,:)" || c == "field(1,':')") || name == "host_only" || name == "url_dec":
		case name == "length" || name == "len":
			return nil, "a route does not compare lengths"
		default:
			return nil, "a route cannot apply " + c
		}
	}
	return t.compare(s, how, operator, fold, values, from)
}

// share returns the condition for a random selection of requests, such as rand(100) lt 10.
func share(arg string, words []string, from *site.Statement) (site.Expr, string) {
	size := 1 << 32
	if n, err := strconv.Atoi(arg); err == nil && n > 0 {
		size = n
	}
	if len(words) != 2 {
		return nil, "a route takes a percentage of the clients"
	}
	n, err := strconv.Atoi(words[1])
	switch {
	case err != nil || n < 0 || n > size:
		return nil, "a route takes a percentage of the clients"
	case words[0] == "le":
		n++
	case words[0] == "ge":
		n = size - n
	case words[0] == "gt":
		n = size - n - 1
	case words[0] != "lt":
		return nil, "a route takes a percentage of the clients"
	}
	percent := strconv.FormatFloat(float64(min(max(n, 0), size))*100/float64(size), 'g', 6, 64)
	return site.If(site.Atom{Key: "percent", Values: []site.Value{{Text: percent}}, From: from}), ""
}

// random reports whether conditions include a random selection.
func random(all []site.Literal) bool {
	return slices.ContainsFunc(all, func(l site.Literal) bool { return l.Key == "percent" })
}

// compare returns the condition that a sample matches one of the values.
func (t *translator) compare(s sample, how, operator string, fold bool, values []string, from *site.Statement) (site.Expr, string) {
	boolean := func(b bool) (site.Expr, string) {
		for _, v := range values {
			if v == "0" || v == "false" {
				return site.Constant(!b), ""
			}
		}
		return site.Constant(b), ""
	}
	switch s.fetch {
	case "always_true":
		return boolean(true)
	case "always_false":
		return boolean(false)
	case "ssl_fc", "is_ssl":
		return boolean(t.bind.ssl)
	case "proto_http":
		return boolean(true)
	case "dst_port", "fe_port":
		return site.Constant(numbers(t.bind.port, operator, values)), ""
	case "ssl_hello_type", "rdp_cookie_cnt": // 1: a ClientHello, which all connections of a TLS listener begin with
		return site.Constant(t.proxyMode() == "tcp"), ""
	case "ssl_fc_has_sni":
		return site.Constant(t.bind.ssl), ""
	case "ssl_c_used", "ssl_c_verify", "ssl_fc_has_crt":
		return nil, "routes have no condition on client certificates"
	}
	a := site.Atom{From: from}
	match, why := matching(how)
	if why != "" {
		return nil, why
	}
	if operator != "" && s.fetch != "hdr_cnt" && s.fetch != "cook_cnt" {
		return nil, "a route does not compare numbers"
	}
	switch s.fetch {
	case "hdr", "fhdr", "hdr_val":
		if strings.EqualFold(s.arg, "host") {
			return hosts(a, match, how, values, "host")
		}
		a.Key, a.Name = "header", s.arg
	case "ssl_sni", "ssl_fc_sni":
		return hosts(a, match, how, values, "server_name")
	case "hdr_cnt", "cook_cnt":
		a.Key, a.Name = map[string]string{"hdr_cnt": "header", "cook_cnt": "cookie"}[s.fetch], s.arg
		zero, one := numbers(0, operator, values), numbers(1, operator, values)
		if zero == one || len(values) > 1 {
			return nil, "a route does not count fields"
		}
		a.Values = []site.Value{{Match: site.Present}}
		if zero {
			a.Values[0].Match = site.Absent
		}
		return site.If(a), ""
	case "cook", "hdr_cook":
		a.Key, a.Name = "cookie", s.arg
	case "urlp", "url_param":
		a.Key, a.Name = "query", s.arg
	case "path", "url", "pathq", "uri":
		a.Key = "path"
		if t.rewritten {
			return nil, "a route sees the path that the client has sent, not the one that an earlier line makes"
		}
		if s.fetch != "path" && (slices.ContainsFunc(values, func(v string) bool {
			return strings.ContainsAny(v, "?") || !strings.HasPrefix(strings.TrimLeft(v, "^("), "/")
		}) || match == site.Ends) {
			return nil, "a route does not compare path and query together"
		}
	case "method":
		a.Key = "method"
	case "src":
		a.Key = "client"
		for _, v := range values {
			p, err := network(v)
			if err != nil {
				return nil, fmt.Sprintf("%q is not a network", v)
			}
			text := p.String()
			if p.IsSingleIP() {
				text = p.Addr().String()
			}
			a.Values = append(a.Values, site.Value{Text: text})
		}
		return t.some(a)
	default:
		return nil, "a route has no condition on " + s.text
	}
	if how == "found" || len(values) == 0 && a.Key != "path" && a.Key != "method" {
		a.Values = []site.Value{{Match: site.Present}}
		return site.If(a), ""
	}
	for _, v := range values {
		x, why := value(match, how, v, fold && a.Key != "method")
		if why != "" {
			return nil, why
		}
		a.Values = append(a.Values, x)
	}
	return t.some(a)
}

func (t *translator) some(a site.Atom) (site.Expr, string) {
	if len(a.Values) == 0 {
		return site.False, ""
	}
	return site.If(a), ""
}

func matching(how string) (site.Match, string) {
	switch how {
	case "", "str", "found", "bool", "int", "ip", "dir", "dom":
		return site.Exact, ""
	case "beg":
		return site.Begins, ""
	case "end":
		return site.Ends, ""
	case "sub":
		return site.Contains, ""
	case "reg":
		return site.Regexp, ""
	}
	return 0, "a route does not compare by " + how
}

// value returns what a pattern matches.
func value(match site.Match, how, text string, fold bool) (site.Value, string) {
	v := site.Value{Match: match, Text: text}
	switch how {
	case "dir":
		v = site.Value{Match: site.Regexp, Text: "(^|/)" + regexp.QuoteMeta(strings.Trim(text, "/")) + "(/|$)"}
	case "dom":
		v = site.Value{Match: site.Regexp, Text: `(^|[/.:])` + regexp.QuoteMeta(strings.Trim(text, "/.:")) + `([/.:]|$)`}
	}
	if fold && strings.ToLower(text) != strings.ToUpper(text) {
		v = site.Value{Match: site.Regexp, Text: "(?i)" + v.Expression()}
	}
	if v.Match == site.Regexp {
		if _, err := regexp.Compile(v.Text); err != nil {
			return v, fmt.Sprintf("%q is not an expression of RE2: %s", text, strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		}
	}
	return v, ""
}

// hosts returns a condition on the host or server name, whose letter case never matters.
func hosts(a site.Atom, match site.Match, how string, values []string, key string) (site.Expr, string) {
	a.Key = key
	if how == "found" || len(values) == 0 {
		if key == "server_name" {
			return nil, "a route cannot ask whether there is a server name"
		}
		a.Key, a.Name, a.Values = "header", "Host", []site.Value{{Match: site.Present}}
		return site.If(a), ""
	}
	for _, text := range values {
		text = strings.ToLower(text)
		v, why := value(match, how, text, false)
		if why != "" {
			return nil, why
		}
		if rest, ok := strings.CutPrefix(text, "."); ok && v.Match == site.Ends {
			v = site.Value{Match: site.Below, Text: rest}
		}
		if v.Match == site.Exact {
			v.Text = strings.TrimSuffix(v.Text, ".")
			if host, port, ok := strings.Cut(text, ":"); ok && !strings.Contains(port, ":") { // with a port: as the field has it
				if len(values) > 1 {
					v.Text = host
				} else {
					return site.If(site.Atom{Key: "header", Name: "Host", From: a.From, Values: []site.Value{{Match: site.Regexp, Text: "(?i)^" + regexp.QuoteMeta(text) + "$"}}}), ""
				}
			}
		}
		if key == "server_name" && v.Match != site.Exact && v.Match != site.Below {
			return nil, "a server name is compared as a whole, or by what it ends with after a dot"
		}
		if !slices.Contains(a.Values, v) {
			a.Values = append(a.Values, v)
		}
	}
	return site.If(a), ""
}

func numbers(n int, operator string, values []string) bool {
	for _, v := range values {
		low, high, ranged := strings.Cut(v, ":")
		a, err := strconv.Atoi(low)
		b := a
		if ranged {
			if b, _ = strconv.Atoi(high); high == "" {
				b = 1 << 30
			}
		}
		if err != nil {
			continue
		}
		switch operator {
		case "", "eq":
			if a <= n && n <= b {
				return true
			}
		case "ge":
			return n >= a
		case "gt":
			return n > a
		case "le":
			return n <= a
		case "lt":
			return n < a
		}
	}
	return false
}

// network reads an address or a network, which may have host bits.
func network(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err
}

// file opens a file that the configuration names, at its path or in a copy of the configuration.
func (t *translator) file(path string) (*os.File, string) {
	tried := []string{path}
	if !filepath.IsAbs(path) {
		tried = []string{filepath.Join(t.root, path)}
	}
	parts := strings.Split(strings.Trim(path, "/"), "/")
	for i := range parts {
		tried = append(tried, filepath.Join(t.root, filepath.Join(parts[i:]...)))
	}
	for _, p := range tried {
		if st, err := os.Stat(p); err == nil && st.Mode().IsRegular() {
			if f, err := os.Open(p); err == nil {
				return f, ""
			}
		}
	}
	return nil, path + " is not here: run the import where the configuration is complete"
}

const maxPatterns = 10_000

// patterns reads a file with a value on each line.
func (t *translator) patterns(path string) (out []string, why string) {
	f, why := t.file(path)
	if why != "" {
		return nil, why
	}
	defer f.Close() //nolint:errcheck // read only
	for s := bufio.NewScanner(f); s.Scan(); {
		if text := strings.TrimSpace(s.Text()); text != "" && text[0] != '#' {
			out = append(out, text)
		}
		if len(out) > maxPatterns {
			return nil, fmt.Sprintf("%s has more than %d lines", path, maxPatterns)
		}
	}
	return out, ""
}
