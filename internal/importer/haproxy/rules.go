package haproxy

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/importer/site"
)

// state is the known state of a request while the rules are evaluated.
type state struct {
	request  []site.Header
	response []site.Header // of servers
	own      []site.Header // of the proxy itself
	rewrite  []site.Pair
	vars     map[string]string // formats of variables
	keys     []site.Pair       // other keys of the route
	from     []*site.Section
	users    string // who have authenticated, as in basic_auth
}

// requests returns the rules for the requests of a frontend.
func (t *translator) requests(s *section) site.Rules {
	st := state{from: []*site.Section{s.notes}}
	st.response, st.own = t.responseHeaders(s)
	if l := s.last("monitor-uri"); l != nil {
		l.st.Done("")
		rest := t.frontend(s, st)
		return site.Choose(site.If(site.Atom{Key: "path", Values: []site.Value{{Text: l.word(1)}}}), site.Rules{{Answer: 200, Response: st.own, From: st.from}}, rest)
	}
	return t.frontend(s, st)
}

func (t *translator) frontend(s *section, st state) site.Rules {
	return t.run(s, t.requestRules(s), st, func(st state) site.Rules { return t.choose(s, s.all("use_backend"), st) })
}

// requestRules are the lines about requests, in the order in which HAProxy evaluates them.
func (t *translator) requestRules(s *section) (out []*line) {
	for _, group := range [][]string{{"tcp-request"}, {"http-request"}, {"reqadd", "reqidel", "reqdel", "reqideny", "reqdeny", "block"}, {"redirect"}} {
		for _, x := range []*section{s.defaults, s} {
			if x == nil {
				continue
			}
			for _, l := range x.lines {
				if slices.Contains(group, l.words[0]) {
					out = append(out, l)
				}
			}
		}
	}
	return out
}

// run evaluates the rules of a proxy in order, and then continues with then.
func (t *translator) run(s *section, rules []*line, st state, then func(state) site.Rules) site.Rules {
	for i, l := range rules {
		t.proxy = s
		t.rewritten, t.users = st.rewrite != nil, st.users
		rest := func(st state) site.Rules { return t.run(s, rules[i+1:], st, then) }
		if l.limits {
			continue
		}
		if l.word(0) == "http-request" && l.word(1) == "auth" {
			return t.authentication(l, st, rest)
		}
		key, others, limit := t.limit(s, l)
		if !limit {
			others = l.words
		}
		words, cond, why := t.condition(others)
		if why == "" && slices.ContainsFunc(cond, random) {
			why = "random selections are possible for use_backend only"
		}
		if why == "" {
			if t.budget--; t.budget < 0 {
				why = "there are too many combinations for routes"
			}
		}
		a := action{translator: t, line: l, state: st}
		if why != "" {
			l.st.Missing(why)
			continue
		}
		if len(cond) == 0 { // never here, such as "unless { ssl_fc }" at a listener with TLS
			l.st.Done("")
			continue
		}
		always := len(cond) == 1 && len(cond[0]) == 0
		if after := skipped(rules, i, words); after > 0 && !limit {
			l.st.Done("")
			accepted := t.run(s, rules[after:], st, then)
			if always {
				for _, x := range rules[i+1 : after] {
					x.st.Done("an earlier line accepts all requests")
				}
				return accepted
			}
			return site.Choose(cond, accepted, rest(st))
		}
		var final site.Rules
		var changed *state
		if limit {
			changed = a.limited(key)
		} else {
			final, changed = a.evaluate(words)
		}
		if final == nil && changed == nil {
			continue
		}
		if at := slices.IndexFunc(st.keys, func(p site.Pair) bool { return p.Key == "rate_limit" }); at >= 0 {
			for j := range final { // rejected requests count, too
				final[j].Keys = append(slices.Clip(final[j].Keys), st.keys[at])
			}
		}
		switch {
		case final != nil && always:
			return final
		case final != nil:
			return site.Choose(cond, final, rest(st))
		case always:
			st = *changed
		default:
			return site.Choose(cond, rest(*changed), rest(st))
		}
	}
	return then(st)
}

// skipped returns the index of the next rule after a line that accepts requests, 0 for other lines.
func skipped(rules []*line, i int, words []string) int {
	same := 1
	switch {
	case len(words) == 0:
		return 0
	case words[0] == "tcp-request" && len(words) == 3 && words[2] == "accept":
		same = 2
	case words[0] != "http-request" || len(words) < 2 || words[1] != "allow":
		return 0
	}
	for i++; i < len(rules) && len(rules[i].words) >= same && slices.Equal(rules[i].words[:same], words[:same]); i++ {
	}
	return i
}

// limited adds a limit to the route.
func (a *action) limited(key site.Pair) *state {
	out := a.state
	if i := slices.IndexFunc(out.keys, func(p site.Pair) bool { return p.Key == key.Key }); i >= 0 {
		if out.keys[i] != key {
			a.st.Missing("a route has one " + key.Key)
		}
		return &out
	}
	out.keys = append(slices.Clip(out.keys), key)
	return &out
}

// action is a line with the request to which it applies.
type action struct {
	*translator
	*line
	state
}

// evaluate returns the rules for the end of a request, or how the line changes it. Both are nil if it has no effect here.
func (a *action) evaluate(words []string) (final site.Rules, changed *state) {
	if words[0] == "redirect" {
		return a.redirect(words[1:]), nil
	}
	if words[0] == "tcp-request" {
		return a.connection(words), nil
	}
	if words[0] != "http-request" {
		return a.legacy(words)
	}
	if len(words) < 2 {
		a.st.Missing("is not complete")
		return nil, nil
	}
	verb, args := words[1], words[2:]
	arg := func(i int) string {
		if i < len(args) {
			return args[i]
		}
		return ""
	}
	name, inner, _ := strings.Cut(verb, "(")
	inner = strings.TrimSuffix(inner, ")")
	out := a.state
	switch name {
	case "redirect":
		return a.redirect(args), nil
	case "deny", "reject", "tarpit", "silent-drop":
		return a.deny(name, args), nil
	case "return":
		return a.answer(args), nil
	case "set-header", "add-header":
		h, ok := a.header(name, arg(0), strings.Join(args[min(1, len(args)):], " "))
		if !ok {
			return nil, nil
		}
		if h.Name != "" {
			out.request = append(slices.Clip(out.request), h)
		}
		return nil, &out
	case "del-header":
		if len(args) != 1 {
			a.st.Missing("a field is removed by its name")
			return nil, nil
		}
		a.st.Done("")
		if !forwarded[strings.ToLower(arg(0))] { // those are never taken from clients
			out.request = append(slices.Clip(out.request), site.Header{Op: "remove", Name: arg(0)})
		}
		return nil, &out
	case "set-path", "set-uri", "replace-path", "replace-uri", "replace-pathq", "set-pathq":
		return nil, a.path(name, args)
	case "set-var", "set-var-fmt":
		out.vars = maps.Clone(out.vars)
		if out.vars == nil {
			out.vars = map[string]string{}
		}
		value := strings.Join(args, " ")
		if name == "set-var" {
			value = "%[" + value + "]"
		}
		inner, _, _ = strings.Cut(inner, ",")
		out.vars[inner] = value
		a.st.Done("")
		return nil, &out
	case "capture", "set-log-level", "set-nice", "set-priority-class", "disable-l7-retry", "normalize-uri", "set-tos", "unset-var":
		a.st.Done("routes do not need it")
		return nil, nil
	case "cache-use":
		a.st.Missing("a distributor has no cache: keep one behind it, as a pool")
	case "use-service":
		if arg(0) == "prometheus-exporter" {
			a.st.Close("the metrics are those of the distributor")
			r := a.page(a.line)
			r.From, r.Keys = a.from, []site.Pair{{Key: "rewrite", Value: "/metrics"}}
			return site.Rules{r}, nil
		}
		a.st.Missing("Drover has no such action")
	case "lua", "set-src", "set-dst", "do-resolve", "sc-inc-gpc0", "sc-inc-gpc1", "sc-set-gpt0":
		a.st.Missing("Drover has no such action")
	}
	if strings.HasPrefix(name, "track-sc") {
		a.st.Done("the lines that use the counters are translated on their own")
		return nil, nil
	}
	if a.st.Outcome != importer.NotTranslated {
		a.st.Missing("Drover has no such action")
	}
	return nil, nil
}

var forwarded = map[string]bool{"x-forwarded-for": true, "x-forwarded-proto": true, "x-forwarded-host": true, "x-forwarded-port": true, "x-real-ip": true, "forwarded": true}

// connection evaluates a rule for connections, as if it were for the requests on them.
func (a *action) connection(words []string) site.Rules {
	switch {
	case len(words) == 3 && words[2] == "reject":
		return a.deny("reject", nil)
	case len(words) > 2 && words[1] == "inspect-delay":
		a.st.Done("timeouts: request limits the time until a request is complete")
	case len(words) > 3 && strings.HasPrefix(words[2], "track-sc"):
		a.st.Done("the lines that use the counters are translated on their own")
	default:
		a.st.Missing("Drover has no such action")
	}
	return nil
}

// legacy evaluates a line in the syntax of earlier versions.
func (a *action) legacy(words []string) (site.Rules, *state) {
	out := a.state
	text := strings.Join(words[1:], " ")
	switch words[0] {
	case "block":
		a.st.Done("")
		return site.Rules{{Answer: 403, Response: a.own, From: a.from}}, nil
	case "reqadd":
		name, value, ok := strings.Cut(text, ":")
		if !ok {
			break
		}
		if h, ok := a.header("add-header", strings.TrimSpace(name), strings.TrimSpace(value)); ok {
			if h.Name != "" {
				out.request = append(slices.Clip(out.request), h)
			}
			return nil, &out
		}
		return nil, nil
	case "reqidel", "reqdel":
		if m := regexp.MustCompile(`^\^?([A-Za-z0-9-]+)(:.*)?$`).FindStringSubmatch(strings.ReplaceAll(text, `\`, "")); m != nil {
			a.st.Done("")
			if !forwarded[strings.ToLower(m[1])] {
				out.request = append(slices.Clip(out.request), site.Header{Op: "remove", Name: m[1]})
			}
			return nil, &out
		}
	}
	a.st.Missing("expressions on whole lines of a request: use http-request first")
	return nil, nil
}

// header returns the change of a field on the way to the server; its name is empty if a distributor sends the same anyway.
func (a *action) header(verb, name, format string) (site.Header, bool) {
	lower := strings.ToLower(name)
	value, why := a.format(format, a.state)
	if why != "" {
		a.st.Missing(why)
		return site.Header{}, false
	}
	if framing[lower] {
		a.st.Done("a distributor takes care of it")
		return site.Header{}, true
	}
	scheme := "http"
	if a.bind.ssl {
		scheme = "https"
	}
	a.st.Done("")
	if strings.Contains(format, "%[uuid") {
		a.st.Close("the identifiers are random, too, but have no hyphens")
	}
	earlier := slices.ContainsFunc(a.request, func(h site.Header) bool { return strings.EqualFold(h.Name, name) })
	switch lower {
	case "x-forwarded-proto":
		if value == scheme || value == "{scheme}" {
			value = ""
		}
	case "x-forwarded-port":
		if value == strconv.Itoa(a.bind.port) || value == "{port}" {
			value = ""
		}
	case "x-forwarded-for":
		if value == "{client}" {
			value = ""
		}
	case "x-forwarded-host":
		if value == "{host}" {
			value = ""
		}
	default:
		earlier = earlier || value == "" // an empty field is sent
	}
	if value == "" && !earlier && forwarded[lower] {
		return site.Header{}, true
	}
	op := "set"
	if verb == "add-header" && !forwarded[lower] {
		op = "add"
	}
	if lower == "host" {
		op = "set"
	}
	if value == "" {
		value = format
	}
	return site.Header{Op: op, Name: name, Value: value}, true
}

var framing = map[string]bool{"connection": true, "upgrade": true, "keep-alive": true, "te": true, "transfer-encoding": true, "content-length": true, "expect": true, "trailer": true, "proxy-connection": true}

// format returns a log format with the placeholders of a distributor's file.
func (t *translator) format(text string, st state) (out, why string) {
	var b strings.Builder
	text = strings.ReplaceAll(text, "?%[query]", "%HQ")
	for i := 0; i < len(text); i++ {
		if text[i] != '%' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		i++
		switch {
		case text[i] == '%':
			b.WriteByte('%')
		case text[i] == '[':
			depth, end := 1, i+1
			for ; end < len(text) && depth > 0; end++ {
				depth += b2i(text[end] == '[') - b2i(text[end] == ']')
			}
			if depth > 0 {
				return "", "] is missing"
			}
			inner := text[i+1 : end-1]
			i = end - 1
			p, why := t.placeholder(inner, st)
			if why != "" {
				return "", why
			}
			b.WriteString(p)
		default:
			p, size := map[string]string{"ci": "{client}", "HM": "{method}", "HP": "{path}", "HQ": "{query}", "HU": "{path}{query}", "fp": "{port}"}, 2
			if i+size > len(text) || p[text[i:i+size]] == "" {
				return "", "no placeholder exists for %" + text[i:min(len(text), i+size)]
			}
			b.WriteString(p[text[i:i+size]])
			i += size - 1
		}
	}
	return b.String(), ""
}

// placeholder returns the placeholder for a sample.
func (t *translator) placeholder(text string, st state) (string, string) {
	s := parseSample(text)
	if strings.HasPrefix(s.fetch, "var") && len(s.converters) == 0 {
		if f, ok := st.vars[s.arg]; ok {
			return t.format(f, st)
		}
		return "", "variable " + s.arg + " is not set"
	}
	for _, c := range s.converters {
		if c != "lower" && c != "field(1,:)" && c != "host_only" {
			return "", "no placeholder exists for " + text
		}
	}
	switch s.fetch {
	case "hdr", "fhdr":
		if strings.EqualFold(s.arg, "host") {
			return "{host}", ""
		}
		if s.arg != "" && !strings.Contains(s.arg, ",") && len(s.converters) == 0 {
			return "{header." + s.arg + "}", ""
		}
	case "src":
		return "{client}", ""
	case "path", "capture.uri":
		return "{path}", ""
	case "url", "capture.req.uri", "uri", "pathq":
		return "{path}{query}", ""
	case "query":
		return "", "{query} has a question mark: write %[pathq]"
	case "method", "capture.req.method":
		return "{method}", ""
	case "dst_port":
		return "{port}", ""
	case "unique-id", "uuid":
		return "{request_id}", ""
	case "ssl_fc_sni":
		return "{host}", ""
	case "ssl_fc":
		return strconv.Itoa(b2i(t.bind.ssl)), ""
	case "str":
		return strings.Trim(s.arg, `'"`), ""
	}
	return "", "no placeholder exists for " + text
}

// redirect evaluates a redirect rule.
func (a *action) redirect(words []string) site.Rules {
	r := site.Rule{By: a.st, Status: 302, Response: a.own, From: a.from}
	kind, to := "", ""
	drop, slash := false, false
	for i := 0; i < len(words); i++ {
		switch w := words[i]; w {
		case "location", "prefix", "scheme":
			kind = w
			if i++; i < len(words) {
				to = words[i]
			}
		case "code":
			if i++; i < len(words) {
				r.Status, _ = strconv.Atoi(words[i])
			}
		case "drop-query":
			drop = true
		case "append-slash":
			slash = true
		case "ignore-empty":
		case "set-cookie":
			i++
			if i < len(words) {
				r.Response = append(slices.Clip(r.Response), site.Header{Op: "add", Name: "Set-Cookie", Value: words[i] + "; path=/"})
			}
		default:
			a.st.Missing("unknown option " + w)
			return nil
		}
	}
	text, why := a.format(to, a.state)
	if why != "" {
		a.st.Missing(why)
		return site.Rules{{Answer: 501, Response: a.own, From: a.from}}
	}
	query := "{query}"
	if drop {
		query = ""
	}
	switch kind {
	case "scheme":
		text += "://{host}{path}" + query
	case "prefix":
		if text = strings.TrimSuffix(text, "/"); slash {
			a.st.Missing("write the slash into a location")
		}
		text += "{path}" + query
	}
	a.st.Done("")
	r.Redirect = text
	if rest, ok := strings.CutPrefix(text, "https://"); ok && !strings.ContainsAny(strings.ReplaceAll(rest, "{path}", "/"), "/?") {
		r.Redirect += "/"
	}
	return site.Rules{r}
}

func (a *action) deny(name string, words []string) site.Rules {
	r := site.Rule{By: a.st, Answer: 403, Response: a.own, From: a.from}
	if name == "tarpit" {
		r.Answer = 500
	}
	a.st.Done("")
	for i := 0; i+1 < len(words); i += 2 {
		switch words[i] {
		case "deny_status", "status":
			r.Answer, _ = strconv.Atoi(words[i+1])
		case "content-type":
			r.ContentType = words[i+1]
		case "string", "lf-string":
			r.Body = words[i+1]
		default:
			a.st.Close("the response has no page of its own")
		}
	}
	switch name {
	case "reject", "silent-drop":
		a.st.Close("the client gets 403: a distributor does not close connections without a response")
	case "tarpit":
		a.st.Close("the response is not delayed")
	}
	if r.Body == "" {
		r.ContentType = ""
	}
	return site.Rules{r}
}

// answer evaluates http-request return.
func (a *action) answer(words []string) site.Rules {
	r := site.Rule{By: a.st, Answer: 200, Response: a.own, From: a.from}
	a.st.Done("")
	for i := 0; i+1 < len(words); i += 2 {
		switch value := words[i+1]; words[i] {
		case "status":
			r.Answer, _ = strconv.Atoi(value)
		case "content-type":
			r.ContentType = value
		case "string":
			r.Body = value
		case "lf-string":
			text, why := a.format(value, a.state)
			if why != "" || strings.Contains(text, "{") {
				a.st.Missing("the body cannot have variables")
				break
			}
			r.Body = text
		case "file", "lf-file":
			list, why := a.patterns(value)
			if why != "" {
				a.st.Missing(why)
				break
			}
			r.Body = strings.Join(list, "\n") + "\n"
		case "hdr":
			if i+2 < len(words) {
				r.Response = append(slices.Clip(r.Response), site.Header{Op: "set", Name: value, Value: words[i+2]})
				i++
			}
		default:
			a.st.Missing("unknown option " + words[i])
		}
	}
	if r.Body == "" {
		r.ContentType = ""
	}
	return site.Rules{r}
}

var group = regexp.MustCompile(`\\(\d)`)

// path evaluates a change of the path.
func (a *action) path(name string, words []string) *state {
	out := a.state
	if out.rewrite != nil {
		a.st.Missing("a route rewrites the path once")
		return nil
	}
	if len(words) == 0 {
		a.st.Missing("is not complete")
		return nil
	}
	if strings.HasPrefix(name, "replace") {
		if len(words) != 2 {
			a.st.Missing("needs an expression and the new path")
			return nil
		}
		e, to := words[0], words[1]
		if _, err := regexp.Compile(e); err != nil {
			a.st.Missing("is not an expression of RE2")
			return nil
		}
		if strings.Contains(to, "%[") || name != "replace-path" && strings.Contains(e, "?") && strings.Contains(e, `\?`) {
			a.st.Missing("the new path cannot have variables or depend on the query")
			return nil
		}
		if n := group.FindStringSubmatchIndex(to); n != nil && n[0] == 0 { // a path has to begin with a slash: it moves out of the group
			number, _ := strconv.Atoi(to[n[2]:n[3]])
			if e = site.SlashOutside(e, number); e == "" {
				a.st.Missing("the new path has to begin with a slash: write it before the group")
				return nil
			}
			to = "/" + to
		}
		to = group.ReplaceAllString(to, "$${$1}")
		a.st.Done("")
		out.rewrite = []site.Pair{{Key: "regexp", Value: site.Quote(e)}, {Key: "to", Value: site.Quote(to)}}
		return &out
	}
	to := strings.Join(words, " ")
	if rest, ok := strings.CutSuffix(to, "%[path]"); ok && strings.HasPrefix(rest, "/") && !strings.Contains(rest, "%") {
		a.st.Done("")
		out.rewrite = []site.Pair{{Key: "regexp", Value: "'^(.*)$'"}, {Key: "to", Value: site.Quote(rest + "$1")}}
		return &out
	}
	if m := substitution.FindStringSubmatch(to); m != nil && strings.HasPrefix(m[1], "^/") && !strings.Contains(m[2], `\`) {
		e, with := m[1], m[2]
		if _, err := regexp.Compile(e); err == nil && (strings.HasPrefix(with, "/") || with == "" && !strings.HasSuffix(e, "/")) {
			if with == "" {
				e, with = e+"/", "/"
			}
			a.st.Done("")
			out.rewrite = []site.Pair{{Key: "regexp", Value: site.Quote(e + "(?P<rest>.*)$")}, {Key: "to", Value: site.Quote(with + "${rest}")}}
			return &out
		}
	}
	if strings.Contains(to, "%") || !strings.HasPrefix(to, "/") {
		a.st.Missing("the new path must not have variables")
		return nil
	}
	a.st.Done("")
	out.rewrite = []site.Pair{{Key: "to", Value: site.Quote(to)}}
	return &out
}

// substitution is the usual way to strip a prefix.
var substitution = regexp.MustCompile(`^%\[path,regsub\(["']?(.+?)["']?,["']?(.*?)["']?(?:,[gi]*)?\)\]$`)
