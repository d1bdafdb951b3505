package nginx

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// pick returns the condition that is a if c holds, and b otherwise.
func pick(c, a, b proxymodel.Cond) proxymodel.Cond {
	switch {
	case a.IsAlways():
		return c.Or(b)
	case b.IsAlways():
		return c.Not().Or(a)
	}
	return c.And(a).Or(c.Not().And(b))
}

// conditionWords returns the words of an if without the parentheses.
func conditionWords(d *directive) []string {
	words := slices.Clone(d.args)
	if len(words) == 0 || !strings.HasPrefix(words[0], "(") || !strings.HasSuffix(words[len(words)-1], ")") {
		return nil
	}
	if words[0] = words[0][1:]; words[0] == "" {
		words = words[1:]
	}
	last := len(words) - 1
	if words[last] = strings.TrimSuffix(words[last], ")"); words[last] == "" {
		words = words[:last]
	}
	return words
}

// condition returns the condition of an if, and the state after its evaluation.
func (t *translator) condition(d *directive, s state) (proxymodel.Cond, state) {
	words := conditionWords(d)
	if t.triesExpressions(strings.Join(words, " "), 0) {
		s = s.captured("", false)
	}
	var c proxymodel.Cond
	operator := ""
	switch len(words) {
	case 1:
		return t.match(t.expand(words[0], s), s, false, proxymodel.Value{Match: proxymodel.Regexp, Text: "[^0]|.."}).Of(d.st), s
	case 2:
		operator, c = words[0], t.fileExists(d, t.expand(words[1], s))
	case 3:
		operator = words[1]
		text, pattern := t.expand(words[0], s), words[2]
		switch strings.TrimPrefix(operator, "!") {
		case "=":
			c = t.equal(text, t.expand(pattern, s), s)
		case "~*":
			pattern = "(?i)" + pattern
			fallthrough
		case "~":
			c = proxymodel.MatchPCRE(pattern, d.st, func(v proxymodel.Value) proxymodel.Cond { return t.match(text, s, false, v) })
			s = s.captured(pattern, false)
		default:
			c = proxymodel.Unknown(d.st, errors.New("unknown operator"))
		}
	default:
		c = proxymodel.Unknown(d.st, errors.New("not a valid condition"))
	}
	if strings.HasPrefix(operator, "!") {
		c = c.Not()
	}
	return c.Of(d.st), s
}

// fileExists returns the condition of a file test. A test for the requested file only decides whether nginx or a server sends it.
func (t *translator) fileExists(d *directive, file string) proxymodel.Cond {
	if file != "${request_filename}" || own(d.block, "return") != nil {
		return proxymodel.Unknown(d.st, errors.New("a route cannot test whether a file exists"))
	}
	d.st.Approximate("no file is looked up, so the servers also get the requests for files")
	return proxymodel.Never
}

func (t *translator) equal(a, b string, s state) proxymodel.Cond {
	if variable.MatchString(b) {
		a, b = b, a
	}
	if variable.MatchString(b) {
		return proxymodel.Unknown(nil, errors.New("a route cannot compare two variables"))
	}
	return t.match(a, s, false, proxymodel.Value{Text: b})
}

// match returns the condition that an expanded text matches one of the values. With fold, they are in lower case, and match any case.
func (t *translator) match(text string, s state, fold bool, values ...proxymodel.Value) proxymodel.Cond {
	at := variable.FindStringIndex(text)
	if name, b := t.firstTable(text); b != nil {
		return t.matchTable(name, s, func(s state) proxymodel.Cond { return t.match(t.expand(text, s), s, fold, values...) })
	}
	switch {
	case at == nil:
		return matchText(text, folded(values, fold))
	case at[0] == 0 && at[1] == len(text):
		return t.matchVariable(variableName(text), s, fold, values)
	case at[0] > 0:
		var rests []proxymodel.Value
		for _, v := range folded(values, fold) {
			rest, ok := v.After(text[:at[0]])
			if !ok {
				return proxymodel.Unknown(nil, proxymodel.ErrRegexp)
			}
			rests = append(rests, rest)
		}
		return t.match(text[at[0]:], s, false, rests...)
	}
	unknown := proxymodel.Unknown(nil, errors.New("a route cannot compare a text that joins several variables"))
	if rest, ok := strings.CutPrefix(text, "${request_method}"); ok {
		return proxymodel.ByMethod(func(m string) proxymodel.Cond { return t.match(m+rest, s, fold, values...) }, unknown)
	}
	return unknown
}

func (t *translator) matchTable(name string, s state, test func(state) proxymodel.Cond) proxymodel.Cond {
	b := t.tables[name]
	if b.name == "split_clients" {
		return proxymodel.Unknown(nil, errors.New("the value of split_clients can only select a pool"))
	}
	if t.exhausted() {
		return proxymodel.Unknown(nil, proxymodel.ErrTooComplex)
	}
	b.st.Done("")
	out := test(t.valued(name, b.fallback, s))
	for _, e := range slices.Backward(b.entries) {
		out = pick(t.selects(b, e, s.with(name, lostValue)), test(t.valued(name, e.value, s)), out)
	}
	return out
}

// testServerName returns the condition that a ClientHello has a server name that matches one of the values.
func testServerName(values []proxymodel.Value, fold bool) proxymodel.Cond {
	var spelled []proxymodel.Value
	out := proxymodel.Never
	for _, v := range values {
		if fold || (v.Match == proxymodel.Regexp && strings.HasPrefix(v.Text, "(?i)")) {
			out = out.Or(proxymodel.TestServerName(v))
		} else {
			spelled = append(spelled, v)
		}
	}
	return out.Or(proxymodel.TestSpelledName(spelled...))
}

func folded(values []proxymodel.Value, fold bool) []proxymodel.Value {
	out := slices.Clone(values)
	for i := 0; fold && i < len(out); i++ {
		out[i] = out[i].Fold()
	}
	return out
}

func matchText(text string, values []proxymodel.Value) proxymodel.Cond {
	return proxymodel.Constant(slices.ContainsFunc(values, func(v proxymodel.Value) bool { return v.Matches(text) }))
}

// matchVariable returns the condition on a variable of the request.
func (t *translator) matchVariable(name string, s state, fold bool, values []proxymodel.Value) proxymodel.Cond {
	exact := values
	values = folded(values, fold)
	if slices.ContainsFunc(values, proxymodel.Value.MatchesAll) {
		return proxymodel.Always
	}
	switch name {
	case "host":
		return testHost(slices.DeleteFunc(slices.Clone(exact), func(v proxymodel.Value) bool {
			return v.Match == proxymodel.Exact && v.Text != strings.ToLower(v.Text)
		})...)
	case "request_path":
		return testPath(proxymodel.Path{}, values...)
	case "uri":
		return testPath(s.path, values...)
	case "request_uri":
		return proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, values...)
	case "ssl_client_verify":
		verified := proxymodel.Test(proxymodel.KeyCertificate, "", proxymodel.Value{Match: proxymodel.Present})
		return pick(verified, matchText("SUCCESS", values), matchText("NONE", values))
	case "request_method":
		return anyOf(values, proxymodel.TestMethod)
	case "remote_addr":
		return anyOf(exact, t.testAddress)
	case "ssl_preread_server_name", "ssl_server_name":
		if s.plain && (name != "ssl_server_name" || !t.socket.ssl) {
			return matchText("", values)
		}
		return testServerName(exact, fold).Or(proxymodel.HasServerName.Not().And(matchText("", values)))
	}
	return t.matchField(name, s, values)
}

// anyOf returns the condition that test holds for one of the values.
func anyOf(values []proxymodel.Value, test func(proxymodel.Value) proxymodel.Cond) proxymodel.Cond {
	out := proxymodel.Never
	for _, v := range values {
		out = out.Or(test(v))
	}
	return out
}

func (t *translator) testAddress(v proxymodel.Value) proxymodel.Cond {
	a, err := netip.ParseAddr(v.Text)
	if v.Match != proxymodel.Exact || err != nil {
		return proxymodel.Unknown(nil, errors.New("a route compares the client with addresses and networks; use geo or allow"))
	}
	return t.server.client(proxymodel.Test(proxymodel.KeyClient, "", proxymodel.Value{Text: a.String()}))
}

// testPath returns the condition on $uri. Routes do not see the parameters of a path, so patterns with a semicolon use the target.
func testPath(p proxymodel.Path, values ...proxymodel.Value) proxymodel.Cond {
	return anyOf(values, func(v proxymodel.Value) proxymodel.Cond {
		if !p.Changed() && strings.Contains(strings.ReplaceAll(v.Text, "[^;", ""), ";") {
			encoded := proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target,
				proxymodel.Value{Match: proxymodel.Regexp, Text: `^[^?]*(?:%[^?]*;|;[^?]*%)`})
			unknown := proxymodel.Unknown(nil, errors.New("a route cannot compare paths that have both parameters and percent-encoding"))
			return p.Test(v).Or(proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, proxymodel.RawPath.Embed(v))).Or(encoded.And(unknown))
		}
		return p.Test(v)
	})
}

// matchField returns the condition on a header field, a cookie or a part of the query. A missing one is an empty text.
func (t *translator) matchField(name string, s state, values []proxymodel.Value) proxymodel.Cond {
	kind, rest, _ := strings.Cut(name, "_")
	field, piece := proxymodel.Target, proxymodel.Piece{Start: `^[^?]*\?`, End: "$"}
	switch {
	case s.noQuery && (kind == "arg" || name == "args"):
		return matchText("", values)
	case kind == "http" && rest != "":
		return t.matchHeader(rest, values)
	case kind == "cookie" && rest != "":
		field, piece = "Cookie", firstItem("^", rest, ";", " ")
		t.noteCookie(rest, piece, values)
	case kind == "arg" && rest != "" && !s.path.QueryChanged():
		piece = firstItem(piece.Start, rest, "&", "")
	case name != "args" || s.path.QueryChanged():
		if b := t.tables[name]; b != nil && b.err != nil {
			return proxymodel.Unknown(b.st, b.err)
		}
		return proxymodel.Unknown(nil, fmt.Errorf("a route has no condition on $%s here", name))
	}
	var embedded []proxymodel.Value
	for _, v := range values {
		embedded = append(embedded, piece.Embed(v))
	}
	missing := proxymodel.Test(proxymodel.KeyHeader, field, proxymodel.Value{Match: proxymodel.Regexp, Text: piece.Start}).Not()
	return proxymodel.Test(proxymodel.KeyHeader, field, embedded...).Or(missing.And(matchText("", values)))
}

// firstItem returns the value of the first item with a name in a list such as a=1&b=2. nginx ignores the case of the name.
func firstItem(start, name, separator, space string) proxymodel.Piece {
	words := []string{name + "="}
	if space != "" {
		words, space = append(words, space), space+"*"
	}
	other := proxymodel.NotStartingWith(words, separator, "[^"+separator+"]*", "")
	return proxymodel.Piece{
		Start:    start + "(?i:(?:" + other + separator + space + ")*" + regexp.QuoteMeta(name) + "=)",
		End:      "(?:" + separator + "|$)",
		Excluded: separator,
	}
}

func (t *translator) matchHeader(variable string, values []proxymodel.Value) proxymodel.Cond {
	name := fieldName(variable)
	if proxymodel.IsForwarded(name) && !t.socket.forwarded {
		return proxymodel.Unknown(nil, proxymodel.ErrForwarded)
	}
	if proxymodel.IsForwarded(name) && t.socket.proxies.ClientHeader == "" {
		t.server.scope.last("real_ip_header").statement().Differs("conditions see " + name + " only in requests from trusted proxies")
	}
	return t.socket.proxies.FieldCondition(name, t.matchVisibleHeader(variable, values))
}

// matchVisibleHeader is matchHeader for a field that routes see.
func (t *translator) matchVisibleHeader(variable string, values []proxymodel.Value) proxymodel.Cond {
	name := fieldName(variable)
	test := func(values ...proxymodel.Value) proxymodel.Cond {
		c := t.testFirst(name, values)
		if strings.Contains(variable, "_") && t.server.keepsUnderscores() {
			c = c.Or(t.testFirst(variable, values))
		}
		return c
	}
	if slices.Equal(values, []proxymodel.Value{{}}) {
		return test(proxymodel.Value{Match: proxymodel.Regexp, Text: "."}).Not()
	}
	return test(values...).Or(test(proxymodel.Value{Match: proxymodel.Present}).Not().And(matchText("", values)))
}

// keepsUnderscores reports whether the server accepts header fields with underscores in their names.
func (s *server) keepsUnderscores() bool {
	return s.scope.on("underscores_in_headers") || s.scope.last("ignore_invalid_headers").arg(0) == "off"
}
