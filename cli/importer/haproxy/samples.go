package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// sample is a part of a request or connection that HAProxy fetches, with its converters.
type sample struct {
	fetch, arg string
	converters []string
}

// parseSample reads an expression such as req.hdr(host),lower. how is the comparison that a name such as path_beg implies.
func parseSample(text string) (s sample, how string) {
	parts := splitOutside(text, ',')
	s.converters = parts[1:]
	s.fetch, s.arg, _ = strings.Cut(strings.TrimSuffix(parts[0], ")"), "(")
	s.fetch = strings.TrimPrefix(strings.TrimPrefix(s.fetch, "req."), "req_")
	if i := strings.LastIndexByte(s.fetch, '_'); i > 0 &&
		slices.Contains([]string{"beg", "end", "dir", "dom", "len", "reg", "sub"}, s.fetch[i+1:]) {
		return sample{s.fetch[:i], s.arg, s.converters}, s.fetch[i+1:]
	}
	return s, ""
}

// splitOutside splits a text at the separators that are outside of parentheses.
func splitOutside(s string, separator byte) (out []string) {
	depth, begin := 0, 0
	for i := range len(s) {
		switch {
		case s[i] == '(':
			depth++
		case s[i] == ')':
			depth--
		case s[i] == separator && depth == 0:
			out, begin = append(out, s[begin:i]), i+1
		}
	}
	return append(out, s[begin:])
}

// resolve replaces a variable by the sample that it stores, and returns the state in which that was taken. found is false if no rule
// has set the variable, and ok is false if its value is not known.
func (s state) resolve(x sample) (_ sample, _ state, found, ok bool) {
	if x.fetch != "var" {
		return x, s, true, true
	}
	v, found := s.vars[x.arg]
	if !found || v.state == nil { // other scopes outlive the request
		return x, s, found, !found && !strings.Contains(x.arg, ",") && (strings.HasPrefix(x.arg, "txn.") || strings.HasPrefix(x.arg, "req."))
	}
	then := *v.state
	then.users = s.users
	return then.resolve(sample{v.fetch, v.arg, slices.Concat(v.converters, x.converters)})
}

// conversion is the effect of the converters that routes can follow.
type conversion struct{ withoutPort, decoded bool }

// convert returns the comparison that is equivalent to applying the converters first.
func (x sample) convert(m matcher) (_ matcher, c conversion, err error) {
	for _, converter := range x.converters {
		switch strings.NewReplacer("'", "", `"`, "").Replace(converter) {
		case "lower":
			m.patterns = slices.Clone(m.patterns)
			m.patterns = slices.DeleteFunc(m.patterns, func(p pattern) bool {
				return !p.fold && m.how != "reg" &&
					p.text != proxymodel.LowerASCII(p.text)
			})
			for i := range m.patterns {
				m.patterns[i].fold = true
			}
		case "field(1,:)", "word(1,:)", "host_only", `regsub(:[0-9]+$,)`, `regsub(:\d+$,)`:
			c.withoutPort = true
		case "url_dec":
			c.decoded = true
		default:
			name, _, _ := strings.Cut(converter, "(")
			return m, c, fmt.Errorf("a route cannot apply the converter %s", name)
		}
	}
	if c.withoutPort && !x.isHost() || c.decoded && x.fetch != "path" {
		err = errors.New("a route cannot apply this converter to " + x.fetch)
	}
	return m, c, err
}

func (x sample) isHost() bool {
	return (x.fetch == "hdr" || x.fetch == "fhdr") && strings.EqualFold(x.arg, "host")
}

// match returns the condition that a sample matches. Whatever it does not know is unknown.
func (t *translator) match(x sample, m matcher, s state) proxymodel.Cond {
	x, s, found, ok := s.resolve(x)
	if !ok {
		return proxymodel.Unknown(nil, errors.New("the value of the variable is not known"))
	} else if !found {
		return proxymodel.Never
	}
	m, converted, err := x.convert(m)
	if err != nil {
		return proxymodel.Unknown(nil, err)
	}
	if c, ok := t.matchConstant(x, m); ok {
		return c
	}
	if c, ok := t.matchConnection(x, m, s); ok {
		return c
	}
	if t.http && (!s.inResponse || x.fetch == "method") {
		if c, ok := t.matchTarget(x, m, s, converted); ok {
			return c
		}
		if c, ok := t.matchFields(x, m, s, converted); ok {
			return c
		}
	}
	return proxymodel.Unknown(nil, fmt.Errorf("a route has no condition on %s here", x.fetch))
}

// matchConstant evaluates the samples that are the same for all requests of a listener.
func (t *translator) matchConstant(x sample, m matcher) (_ proxymodel.Cond, ok bool) {
	switch x.fetch {
	case "always_true", "always_false":
		return m.boolean(proxymodel.Constant(x.fetch == "always_true")), true
	case "ssl_fc", "is_ssl":
		return m.boolean(proxymodel.Constant(t.bind.ssl)), true
	case "proto_http":
		return m.boolean(proxymodel.Always), t.http
	case "dst_port":
		return m.number(int64(t.bind.port)), !t.bind.proxied
	case "str":
		return m.constant(x.arg), true
	case "int":
		m.how = cmp.Or(m.how, "int")
		return m.constant(x.arg), true
	case "bool":
		return m.boolean(proxymodel.Constant(x.arg == "1" || x.arg == "true")), true
	case "env":
		value, isSet := t.lookup(x.arg)
		if !isSet {
			return proxymodel.Unknown(nil, errUnset(x.arg)), true
		}
		return m.constant(value), true
	case "dst":
		networks, err := m.networks()
		own := netip.MustParseAddr(t.bind.address)
		matches := slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(own) })
		return proxymodel.Constant(matches), err == nil && !own.IsUnspecified() && !t.bind.proxied
	}
	return proxymodel.Never, false
}

// matchConnection evaluates the samples of a connection.
func (t *translator) matchConnection(x sample, m matcher, s state) (_ proxymodel.Cond, ok bool) {
	switch x.fetch {
	case "src":
		networks, err := m.networks()
		if err == nil && s.inConnection && t.bind.proxied {
			err = errors.New("routes see the address in the PROXY protocol; restrict the proxies with proxy_from")
		} else if t.seesProxy(s) {
			err = errProxyAddress
		}
		if err != nil {
			return proxymodel.Unknown(nil, err), true
		}
		values := make([]proxymodel.Value, len(networks))
		for i, p := range networks {
			values[i] = proxymodel.Network(p)
		}
		return proxymodel.Test(proxymodel.KeyClient, "", values...), true
	case "ssl_hello_type":
		t.readHello(s)
		return proxymodel.Constant(s.hello).And(m.number(1)), !t.http
	case "ssl_sni":
		t.readHello(s)
		return proxymodel.Constant(s.hello).And(matchServerName(m)), !t.http
	case "ssl_fc_sni":
		return proxymodel.Constant(t.bind.ssl).And(matchServerName(m)), true
	case "ssl_c_used", "ssl_fc_has_crt":
		verified := proxymodel.Constant(t.bind.verifies()).And(proxymodel.Test(proxymodel.KeyCertificate, "",
			proxymodel.Value{Match: proxymodel.Present}))
		return m.boolean(verified), true
	case "ssl_c_verify": // a distributor ends the handshake if it is not 0
		return proxymodel.Constant(t.bind.ssl).And(m.number(0)), true
	}
	return proxymodel.Never, false
}

func matchServerName(m matcher) proxymodel.Cond {
	if m.how == "found" {
		return proxymodel.HasServerName
	}
	spelled, out := matcher{how: m.how}, proxymodel.Never
	for _, p := range m.patterns {
		v, err := m.value(p.text)
		valid := err == nil && (v.Match != proxymodel.Regexp || proxymodel.ValidRegexp(v.Text))
		if p.fold && valid {
			out = out.Or(proxymodel.TestServerName(v))
		} else {
			spelled.patterns = append(spelled.patterns, p)
		}
	}
	return out.Or(spelled.text(proxymodel.TestSpelledName))
}

// matchTarget evaluates the samples of the request line.
func (t *translator) matchTarget(x sample, m matcher, s state, converted conversion) (_ proxymodel.Cond, ok bool) {
	onTarget := func(piece proxymodel.Piece) proxymodel.Cond {
		return m.text(func(values ...proxymodel.Value) proxymodel.Cond {
			return proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, embedded(piece, values)...)
		})
	}
	switch x.fetch {
	case "method":
		return m.text(func(values ...proxymodel.Value) proxymodel.Cond { return anyOf(values, testMethod) }), true
	case "path":
		return m.text(func(values ...proxymodel.Value) proxymodel.Cond { return testPath(s.path, values, converted.decoded) }), true
	case "url", "pathq":
		return m.text(func(values ...proxymodel.Value) proxymodel.Cond {
			return proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, values...)
		}), !s.path.Changed()
	case "query":
		return onTarget(proxymodel.Piece{Start: `^[^?]*\?`, End: "$"}), !s.path.QueryChanged()
	case "urlp", "url_param":
		piece := proxymodel.Piece{Start: `\?(?:.*[&;])?` + regexp.QuoteMeta(x.arg) + "=", End: "(?:[&;]|$)", Excluded: "&;"}
		return onTarget(piece), !s.path.QueryChanged() && x.arg != "" && !strings.Contains(x.arg, ",")
	case "base":
		return t.matchBase(m, s), m.how == "" || m.how == "str" || m.how == "beg"
	}
	return proxymodel.Never, false
}

func anyOf(values []proxymodel.Value, test func(proxymodel.Value) proxymodel.Cond) proxymodel.Cond {
	out := proxymodel.Never
	for _, v := range values {
		out = out.Or(test(v))
	}
	return out
}

func embedded(piece proxymodel.Piece, values []proxymodel.Value) (out []proxymodel.Value) {
	for _, v := range values {
		out = append(out, piece.Embed(v))
	}
	return out
}

func testMethod(v proxymodel.Value) proxymodel.Cond {
	if v.Match == proxymodel.Exact && v.Text != strings.ToUpper(v.Text) {
		return proxymodel.Unknown(nil, errors.New("a route compares methods in upper case"))
	}
	return proxymodel.TestMethod(v)
}

var errChangedPath = errors.New("a route cannot compare the encoding or the parameters of a changed path")

// testPath returns the condition on the path. Routes decode it and drop its parameters, so patterns for these use the target.
func testPath(p proxymodel.Path, values []proxymodel.Value, decoded bool) proxymodel.Cond {
	if !decoded {
		values = slices.Clone(values)
		for i, v := range values {
			if v.Match == proxymodel.Regexp { // the delimiters of path_dir; only a decoded path can have a question mark
				values[i].Text = strings.NewReplacer("(?:^|[/?])", "/", "(?:[/?]|$)", "(?:/|$)").Replace(v.Text)
			}
		}
	}
	isLiteral := func(v proxymodel.Value) bool {
		seesEscapes := strings.Contains(v.Text, "%") || (!p.Changed() && proxymodel.DependsOnEscapes(v))
		return strings.Contains(v.Text, ";") || (!decoded && seesEscapes)
	}
	rawButChanged := !decoded && p.Changed()
	if rawButChanged && !slices.ContainsFunc(values, isLiteral) && slices.ContainsFunc(values, proxymodel.DependsOnEscapes) {
		encoded, unknown := testField(proxymodel.Target, "^[^?]*%"), proxymodel.Unknown(nil, errChangedPath)
		return p.Test(values...).And(encoded.Not()).Or(encoded.And(unknown))
	}
	literal := slices.DeleteFunc(slices.Clone(values), func(v proxymodel.Value) bool { return !isLiteral(v) })
	c := proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, embedded(proxymodel.RawPath, literal)...)
	if len(literal) > 0 && (p.Changed() || decoded) {
		c = proxymodel.Unknown(nil, errChangedPath)
	}
	return p.Test(slices.DeleteFunc(slices.Clone(values), isLiteral)...).Or(c)
}

// matchBase evaluates base, which is the Host field followed by the path.
func (t *translator) matchBase(m matcher, s state) proxymodel.Cond {
	out := proxymodel.Never
	for _, p := range m.patterns {
		host, path, hasPath := strings.Cut(p.text, "/")
		hostSample := sample{fetch: "fhdr", arg: "host"}
		if !hasPath {
			out = out.Or(proxymodel.Constant(m.how == "beg").And(t.match(hostSample, matcher{"beg", []pattern{p}}, s)))
			continue
		}
		onHost := t.match(hostSample, matcher{patterns: []pattern{{host, p.fold}}}, s)
		out = out.Or(onHost.And(t.match(sample{fetch: "path"}, matcher{m.how, []pattern{{"/" + path, p.fold}}}, s)))
	}
	return out
}

// matchFields evaluates the samples of header fields.
func (t *translator) matchFields(x sample, m matcher, s state, converted conversion) (_ proxymodel.Cond, ok bool) {
	present := matcher{how: "found"}
	if x.arg == "" || strings.Contains(x.arg, ",") {
		return proxymodel.Never, false
	}
	switch x.fetch {
	case "hdr", "fhdr":
		return t.matchHeader(x, m, s, converted), true
	case "hdr_cnt", "fhdr_cnt":
		return m.count(t.matchHeader(sample{fetch: "fhdr", arg: x.arg}, present, s, converted)), true
	case "cook", "cook_cnt":
		test := func(values ...proxymodel.Value) proxymodel.Cond { return t.testCookie(x.arg, values) }
		added, original := s.field("Cookie")
		if x.fetch == "cook_cnt" {
			return m.count(present.text(test)), original && added == nil
		}
		return m.text(test), original && added == nil
	case "http_auth", "http_auth_group":
		authenticated, known := s.users[usersKey(x, m)]
		added, original := s.field("Authorization")
		return proxymodel.Constant(authenticated), known && original && added == nil
	}
	return proxymodel.Never, false
}

// matchHeader evaluates a field as earlier rules have left it.
func (t *translator) matchHeader(x sample, m matcher, s state, converted conversion) proxymodel.Cond {
	added, original := s.field(x.arg)
	out := proxymodel.Never
	for _, e := range added {
		switch {
		case m.how == "found":
			return proxymodel.Always
		case e.unknown || proxymodel.HasPlaceholder(e.Value) || converted.withoutPort:
			out = proxymodel.Unknown(nil, errors.New("a route cannot compare the value that an earlier rule gives to this field"))
		case x.fetch == "fhdr":
			out = out.Or(m.constant(e.Value))
		default:
			for item := range strings.SplitSeq(e.Value, ",") {
				out = out.Or(m.constant(strings.TrimSpace(item)))
			}
		}
	}
	switch {
	case !original:
		return out
	case proxymodel.IsForwarded(x.arg):
		return out.Or(proxymodel.Unknown(nil, proxymodel.ErrForwarded))
	case x.isHost():
		return out.Or(t.matchHost(m, s, converted.withoutPort))
	}
	c := m.text(func(values ...proxymodel.Value) proxymodel.Cond {
		if x.fetch == "hdr" {
			return t.testListItems(x.arg, values)
		}
		return proxymodel.Test(proxymodel.KeyHeader, x.arg, values...)
	})
	if t.setSource != nil && s.line != t.setSource {
		c = t.trusted.FieldCondition(x.arg, c)
	}
	return out.Or(c)
}
