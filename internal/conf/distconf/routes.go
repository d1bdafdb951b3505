package distconf

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/drover-lb/drover/internal/conf"
)

// routeReader reads one route.
type routeReader struct {
	*reader
	r   *conf.Reader
	raw *rawRoute
	out Route
}

func (rd *reader) readRoutes(list conf.At[[]conf.At[rawRoute]]) {
	names := map[string]bool{}
	for i := range required(rd.Reader, list, "routes", "list at least one, such as {pool: NAME} for all requests", maxRoutes) {
		w := &list.V[i]
		x := routeReader{reader: rd, r: rd.In("%s", label("routes", i, w.V.Name)), raw: &w.V}
		x.connection()
		x.request()
		x.not()
		x.out.Policy = rd.policy(x.r, x.raw.policy())
		x.out.ErrorPages = rd.errorPages(x.r.In("error_pages"), &x.raw.ErrorPages)
		x.out.Unlogged = !x.r.Bool(x.raw.AccessLog, "access_log", true)
		x.action(w.Pos)
		x.out.Name = name(x.r, w.V.Name)
		if names[x.out.Name] {
			x.r.Errorf(w.V.Name.Pos, "name", "%q is already the name of another route", x.out.Name)
		}
		if x.out.Name == "" {
			made := rd.file.conditionName(&x.out)
			x.out.Name = made
			for n := 2; names[x.out.Name]; n++ {
				x.out.Name = fmt.Sprintf("%s #%d", made, n)
			}
		}
		names[x.out.Name] = true
		x.forgeable()
		rd.file.Routes = append(rd.file.Routes, x.out)
	}
}

// forgeable warns about conditions on header fields that only trusted proxies may send.
func (x *routeReader) forgeable() {
	for i, f := range x.out.Headers {
		if !f.forwarded() {
			continue
		}
		for j := range x.file.Listeners {
			l := &x.file.Listeners[j]
			if l.Protocol.Requests() && len(l.ForwardedFrom) == 0 && (x.out.Listeners == nil || slices.Contains(x.out.Listeners, j)) {
				x.warn(x.raw.Header[i].Pos, label("routes", len(x.file.Routes), x.raw.Name),
					"header: listener %s ignores %s, which clients could forge: list trusted proxies in forwarded_from", l.Name, f.Name)
				break
			}
		}
	}
}

// connection reads the conditions that can match any connection.
func (x *routeReader) connection() {
	for _, v := range x.raw.Listener {
		i, known := x.listeners[v.Text]
		switch {
		case !known:
			x.r.Errorf(v.Pos, "listener", "unknown listener %q: must be the name, the port, or the address and port of a listener", v.Text)
		case i < 0:
			x.r.Errorf(v.Pos, "listener", "several listeners have port %s: use address and port, or a name", v.Text)
		default:
			x.out.Listeners = append(x.out.Listeners, i)
		}
	}
	x.out.Clients = prefixes(x.r, x.raw.Client, "client")
	x.out.ServerNames = x.hosts(x.raw.ServerName, "server_name")
	if x.raw.ServerNameRegexp.Set {
		x.out.ServerNameRegexp = expression(x.r.In("server_name_regexp"), x.raw.ServerNameRegexp)
	}
	for _, v := range x.raw.ALPN {
		if v.Text == "" || len(v.Text) > 255 {
			x.r.Errorf(v.Pos, "alpn", "%q is not a protocol such as h2: must be 1 to 255 bytes", v.Text)
		}
		x.out.ALPN = append(x.out.ALPN, strings.Clone(v.Text))
	}
	if x.out.WithoutTLS = x.r.Bool(x.raw.WithoutTLS, "without_tls", false); x.out.WithoutTLS && (x.out.ofTLS() || !x.raw.Pool.Set) {
		x.r.Errorf(x.raw.WithoutTLS.Pos, "without_tls", "requires pool, and cannot be combined with server_name or alpn")
	}
	x.out.Percent = x.r.Float(x.raw.Percent, "percent", 0, 100, 100)
}

func (x *routeReader) hosts(list conf.List, field string) (out []Host) {
	for _, v := range list {
		name, err := conf.ASCIIHost(strings.TrimSuffix(v.Text, "."))
		if err != nil {
			x.r.Errorf(v.Pos, field, "%v", err)
			continue
		}
		h := Host{Name: strings.ToLower(name)}
		h.Name, h.Wildcard = strings.CutPrefix(h.Name, "*.")
		if a, err := netip.ParseAddr(strings.Trim(h.Name, "[]")); err == nil && !h.Wildcard {
			h.Name = a.String()
		} else if !hostName(h.Name) {
			x.r.Errorf(v.Pos, field, "%q must be a host name without port, or *. and a host name", v.Text)
			continue
		}
		out = append(out, h)
	}
	return out
}

func hostName(s string) bool {
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || strings.ContainsFunc(label, func(c rune) bool {
			return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_'
		}) {
			return false
		}
	}
	return len(s) < 254
}

// request reads the conditions that only requests can match.
func (x *routeReader) request() {
	x.out.Hosts = x.hosts(x.raw.Host, "host")
	for i := range x.raw.Path {
		x.path(&x.raw.Path[i])
	}
	for _, v := range x.raw.Method {
		if !httpguts.ValidHeaderFieldName(v.Text) { // methods and field names are both tokens (RFC 9110, sections 5.6.2 and 9.1)
			x.r.Errorf(v.Pos, "method", "%q is not a method such as GET", v.Text)
		} else if up := strings.ToUpper(v.Text); up != v.Text {
			x.r.Errorf(v.Pos, "method", "%q: methods are case-sensitive: use %s", v.Text, up)
		}
		x.out.Methods = append(x.out.Methods, strings.Clone(v.Text))
	}
	x.out.Headers = x.fields(x.raw.Header, "header")
	x.out.Cookies = x.fields(x.raw.Cookie, "cookie")
	x.out.Queries = x.fields(x.raw.Query, "query")
	x.out.Certificate = certificateCondition(x.r.In("client_certificate"), &x.raw.ClientCertificate)
}

func (x *routeReader) path(w *conf.At[rawPath]) {
	r := x.r.In("path")
	raw := &w.V
	n := 0
	for _, v := range []conf.Value{raw.Prefix, raw.Exact, raw.Regexp} {
		if v.Set {
			n++
		}
	}
	if n != 1 {
		r.Errorf(w.Pos, "", "must have exactly one of prefix, exact and regexp")
		return
	}
	p := Path{}
	switch {
	case raw.Prefix.Set:
		x.asterisk(raw.Prefix, "path")
		p.Match, p.Value = Prefix, strings.TrimSuffix(pathText(r, raw.Prefix), "/")
	case raw.Exact.Set:
		x.asterisk(raw.Exact, "path")
		p.Match, p.Value = Exact, pathText(r, raw.Exact)
	default:
		p.Match, p.Value, p.Regexp = Regexp, strings.Clone(raw.Regexp.Text), expression(r, raw.Regexp)
	}
	x.out.Paths = append(x.out.Paths, p)
}

// pathText reads a path, which may be percent-encoded. It rejects paths that no decoded request path can equal.
func pathText(r *conf.Reader, v conf.Value) string {
	s, err := url.PathUnescape(v.Text)
	why := ""
	switch {
	case err != nil:
		why = "has an invalid percent-encoding: use %25 for a percent sign"
	case !strings.HasPrefix(s, "/"):
		why = "must begin with a slash"
	case len(s) > maxText:
		why = fmt.Sprintf("is too long: must be at most %d bytes", maxText)
	case strings.ContainsAny(v.Text, "?#"):
		why = "must not have a query or fragment: use the query condition"
	case strings.Contains(v.Text, ";"):
		why = "has a parameter (\";\"), which is removed before paths are matched"
	case strings.Contains(s, "//"), strings.Contains(s+"/", "/./"), strings.Contains(s+"/", "/../"):
		why = "has an empty segment or a dot segment: use the resulting path"
	case strings.Count(s, "/") != strings.Count(v.Text, "/"), strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == '\\' || c == 0x7f }):
		why = "has an encoded slash, a backslash or a control character: use a regexp"
	default:
		return strings.Clone(s)
	}
	r.Errorf(v.Pos, "", "%q %s", v.Text, why)
	return ""
}

// expression reads a regular expression. A dot also matches newlines; otherwise clients could bypass the route with an encoded newline.
func expression(r *conf.Reader, v conf.Value) *regexp.Regexp {
	if v.Text == "" || len(v.Text) > maxText {
		r.Errorf(v.Pos, "regexp", "must be 1 to %d bytes", maxText)
		return nil
	}
	e, err := regexp.Compile("(?s)" + v.Text)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok { // the part is an argument of its own, so that Errorf can hide it
		r.Errorf(v.Pos, "regexp", "%q is not a regular expression: %s: `%s`", v.Text, invalid.Code, invalid.Expr)
	} else if err != nil {
		r.Errorf(v.Pos, "regexp", "%q is not a regular expression: %v", v.Text, err)
	}
	return e
}

func (x *routeReader) fields(list oneOrMore[rawField], field string) (out []Field) {
	for i := range list {
		raw, r := &list[i].V, x.r.In("%s", field)
		if !r.Required(raw.Name, "name", list[i].Pos) {
			continue
		}
		f := Field{Name: strings.Clone(raw.Name.Text)}
		if field != "query" && !httpguts.ValidHeaderFieldName(f.Name) && (field != "header" || f.Name != ":path") {
			r.Errorf(raw.Name.Pos, "name", "%q is not a valid %s name", f.Name, field)
		}
		n := 0
		for _, c := range []struct {
			v conf.Value
			m Match
		}{{raw.Exact, Exact}, {raw.Prefix, Prefix}, {raw.Regexp, Regexp}, {raw.Present, Present}} {
			if c.v.Set {
				n++
				f.Match, f.Value = c.m, strings.Clone(c.v.Text)
			}
		}
		switch {
		case n > 1:
			r.Errorf(list[i].Pos, "", "must have at most one of exact, prefix, regexp and present")
		case f.Match == Regexp:
			f.Regexp = expression(r, raw.Regexp)
		case f.Match == Present:
			f.Value = ""
			if !r.Bool(raw.Present, "present", true) {
				f.Match = Absent
			}
		}
		out = append(out, f)
	}
	return out
}

// action reads the action of a route and its settings.
func (x *routeReader) action(pos conf.Pos) {
	raw, r := x.raw, x.r
	x.out.Pool = -1
	x.out.RequestHeaders = headerRules(r.In("request_headers"), &raw.RequestHeaders, true)
	x.out.ResponseHeaders = headerRules(r.In("response_headers"), &raw.ResponseHeaders, false)
	n := 0
	for _, set := range []bool{raw.Pool.Set, raw.Redirect.Set, raw.Answer.Set} {
		if set {
			n++
		}
	}
	if n != 1 {
		r.Errorf(pos, "", "must have exactly one of pool, redirect and answer")
		return
	}
	x.out.StripPrefix, x.out.AddPrefix = x.prefix(raw.StripPrefix, "strip_prefix"), (&url.URL{Path: x.prefix(raw.AddPrefix, "add_prefix")}).EscapedPath()
	x.rewrites()
	x.responsePaths()
	x.out.Mirror, x.out.Timeouts = x.mirror(), x.routeTimeouts()
	x.out.Compression, x.out.OwnCompression = compression(r.In("compression"), &raw.Compression), raw.Compression.Set
	if x.out.OwnCompression && !raw.Pool.Set {
		r.Errorf(raw.Compression.Pos, "compression", "requires a route with pool")
	}
	salt := raw.Pool.Text
	switch {
	case raw.Redirect.Set:
		x.out.Redirect = redirect(r.In("redirect"), &raw.Redirect)
		x.redirectGroups(x.out.Redirect)
		salt = "redirect:" + raw.Redirect.V.Location.Text
	case raw.Answer.Set:
		x.out.Answer = answer(r.In("answer"), &raw.Answer)
		salt = "answer:" + raw.Answer.V.Status.Text
	default:
		i, known := x.pools[raw.Pool.Text]
		if !known {
			r.Errorf(raw.Pool.Pos, "pool", "%q is not one of the pools", raw.Pool.Text)
		}
		x.out.Pool = i
	}
	h := fnv.New64a()
	h.Write([]byte(salt))
	x.out.Salt = h.Sum64()
}

// prefix reads strip_prefix or add_prefix.
func (x *routeReader) prefix(v conf.Value, field string) string {
	switch {
	case !v.Set:
		return ""
	case !x.raw.Pool.Set:
		x.r.Errorf(v.Pos, field, "requires a route with pool")
		return ""
	}
	x.asterisk(v, field)
	return strings.TrimSuffix(pathText(x.r.In("%s", field), v), "/")
}

func redirect(r *conf.Reader, w *conf.At[rawRedirect]) *Redirect {
	raw := &w.V
	out := &Redirect{Status: int(r.Int(raw.Status, "status", 300, 399, 302))}
	switch out.Status {
	case 301, 302, 303, 307, 308:
	default:
		r.Errorf(raw.Status.Pos, "status", "%d is not a redirect status: must be 301, 302, 303, 307 or 308", out.Status)
	}
	if !r.Required(raw.Location, "location", w.Pos) {
		return out
	}
	text := raw.Location.Text
	fail := func(why string) *Redirect {
		r.Errorf(raw.Location.Pos, "location", "%q %s", text, why)
		return out
	}
	rest, absolute := strings.CutPrefix(text, "https://")
	if !absolute {
		rest, absolute = strings.CutPrefix(text, "http://")
	}
	switch {
	case absolute && (rest == "" || rest[0] == '/' || strings.HasPrefix(rest, "{path}") || strings.HasPrefix(rest, "{query}")):
		return fail("has no host")
	case !absolute && (text[0] != '/' || strings.HasPrefix(text, "//") || strings.HasPrefix(text, "/{")):
		return fail("must begin with http://, https:// or the slash of a path")
	case len(text) > maxText || strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' }):
		return fail(fmt.Sprintf("must be at most %d printable ASCII characters without spaces", maxText))
	}
	for rest := text; rest != ""; {
		before, after, found := strings.Cut(rest, "{")
		if before != "" {
			out.Location = append(out.Location, Part{Text: strings.Clone(before)})
		}
		if !found {
			break
		}
		word, after, closed := strings.Cut(after, "}")
		if closed && strings.HasSuffix(before, "$") { // a capture group: see redirectGroups
			out.Location[len(out.Location)-1].Text += "{" + strings.Clone(word) + "}"
			rest = after
			continue
		}
		of := map[string]PartOf{"host": OfHost, "path": OfPath, "query": OfQuery}[word]
		if !closed || of == OfText {
			return fail("has an unknown placeholder: must be {host}, {path} or {query}")
		}
		out.Location = append(out.Location, Part{Of: of})
		rest = after
	}
	return out
}

func answer(r *conf.Reader, w *conf.At[rawAnswer]) *Answer {
	raw := &w.V
	a := &Answer{Status: int(r.Int(raw.Status, "status", 200, 599, 200)), Body: strings.Clone(raw.Body.Text)}
	if a.Body != "" {
		a.ContentType = strings.Clone(r.String(raw.ContentType, "text/plain; charset=utf-8"))
	} else if raw.ContentType.Set {
		r.Errorf(raw.ContentType.Pos, "content_type", "requires body")
	}
	if !httpguts.ValidHeaderFieldValue(a.ContentType) {
		r.Errorf(raw.ContentType.Pos, "content_type", "%q has control characters", a.ContentType)
	}
	if len(a.Body) > 64<<10 {
		r.Errorf(raw.Body.Pos, "body", "%d bytes are too many: must be at most %d", len(a.Body), 64<<10)
	}
	if a.Status == 204 || a.Status == 304 {
		if a.Body != "" {
			r.Errorf(cmp.Or(raw.Body.Pos, w.Pos), "body", "is not allowed with status %d", a.Status)
		}
	}
	return a
}
