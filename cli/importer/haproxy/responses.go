package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/textfile"
)

// finish evaluates the rules for a response, and returns the rules that build gives for the action with their changes.
func (t *translator) finish(s state, a proxymodel.Action, build func(proxymodel.Action) proxymodel.Rules) proxymodel.Rules {
	type set struct {
		proxy   *section
		keyword string
	}
	var sets []set
	for _, keyword := range []string{"http-response", "http-after-response"} {
		for _, p := range slices.Compact([]*section{s.backend, t.front}) {
			if p != nil && t.http && p.mode() == "http" && (a.Pool != "" || keyword == "http-after-response") {
				sets = append(sets, set{p, keyword})
			}
		}
	}
	var from func(sets []set, s state) proxymodel.Rules
	from = func(sets []set, s state) proxymodel.Rules {
		if len(sets) == 0 {
			a := a
			a.Response, a.RateLimit = s.response, s.limits.RateLimit
			if a.Pool != "" {
				a.CookieFlags = s.cookieFlags
			}
			return build(a)
		}
		s.proxy = sets[0].proxy
		return t.run(t.rulesOf(s.proxy, sets[0].keyword), s, func(s state) proxymodel.Rules { return from(sets[1:], s) })
	}
	s.inResponse, s.response = true, a.Response
	if a.From = t.front.notes; s.backend != nil {
		a.From = s.backend.notes
	}
	return from(sets, s)
}

// respond returns the rules for a response of HAProxy itself. by is nil for its default.
func (t *translator) respond(s state, by *line, answer proxymodel.Answer, fields ...proxymodel.Header) proxymodel.Rules {
	a := proxymodel.Action{Settings: proxymodel.Settings{Answer: &answer, Response: fields}}
	if by != nil {
		a.By = by.st
	}
	if t.http && answer.Status >= 400 {
		a.ErrorPages = t.pages
	}
	return t.finish(s, a, proxymodel.Do)
}

// answer translates the actions that end a request with a response.
func (r *rule) answer(s state) proxymodel.Rules {
	a := proxymodel.Answer{Status: cmp.Or(map[string]int{"return": 200, "tarpit": 500}[r.verb], 403)}
	if r.verb == "tarpit" {
		r.st.Approximate("the response is not delayed")
	} else if r.http && (r.verb == "reject" || r.verb == "silent-drop") {
		r.st.Approximate("the client gets 403, as a distributor closes no connection without a response")
	}
	var fields []proxymodel.Header
	for i := 0; i < len(r.args); i += 2 {
		switch key, value := r.args[i], r.arg(i+1); key {
		case "status", "deny_status":
			a.Status, _ = strconv.Atoi(value)
		case "content-type":
			a.ContentType = value
		case "hdr":
			i++
			if text, err := r.format(r.arg(i+1), s); err == nil {
				fields = append(fields, proxymodel.Header{Op: proxymodel.OpAdd, Name: value, Value: text})
			} else {
				r.st.Approximate(err.Error() + "; the response lacks the field")
			}
		case "default-errorfiles":
			i--
		default:
			a.Body = r.body(key, value)
		}
	}
	if a.Body == "" {
		a.ContentType = ""
	}
	return r.respond(s, r.line, a, fields...)
}

// body returns the body that an option of return or deny specifies.
func (r *rule) body(option, value string) string {
	const maxBody = 64 << 10
	if option == "file" {
		path, _ := r.find(value)
		content, err := textfile.ReadFile(path, maxBody)
		if !utf8.Valid(content) {
			r.st.Approximate("the response has no body, as its file is not UTF-8")
			return ""
		}
		if err == nil {
			return string(content)
		}
	}
	if option == "string" || option == "lf-string" && !strings.Contains(value, "%") {
		return value
	}
	r.st.Approximate("the response has no body, as " + option + " is not a fixed text of up to 64 KiB on this host")
	return ""
}

// errorPages returns the files that a proxy sends with errors.
func (t *translator) errorPages(r *reader) (pages proxymodel.Fields) {
	for _, l := range slices.Backward(r.takeAll("errorfile")) {
		status, _ := strconv.Atoi(l.word(1))
		path := t.below("", l.word(2))
		switch {
		case !t.http, slices.ContainsFunc(pages, func(f proxymodel.Field) bool { return f.Name == l.word(1) }):
		case status < 400:
			l.st.Omit("only errors have pages")
		case proxymodel.PageExists(path, l.st):
			l.st.Differs("only the body is used, not the status and the header fields in the file")
			pages = slices.Insert(pages, 0, proxymodel.Field{Name: l.word(1), Value: path})
		}
	}
	return pages
}

// redirection is the arguments of a redirect.
type redirection struct {
	kind, to               string
	status                 int
	dropQuery, appendSlash bool
	cookies                []proxymodel.Header
}

func (r *rule) redirection() (out redirection, err error) {
	out.status = 302
	for i := 0; i < len(r.args); i++ {
		switch w := r.args[i]; w {
		case "location", "prefix", "scheme":
			i++
			out.kind, out.to = w, r.arg(i)
		case "code":
			i++
			out.status, _ = strconv.Atoi(r.arg(i))
		case "drop-query":
			out.dropQuery = true
		case "append-slash":
			out.appendSlash = true
		case "set-cookie", "clear-cookie":
			i++
			if proxymodel.HasPlaceholder(r.arg(i)) {
				return out, proxymodel.ErrBraces
			}
			attributes := map[string]string{"set-cookie": "; path=/;", "clear-cookie": "; path=/; Max-Age=0;"}[w]
			out.cookies = append(out.cookies, proxymodel.Header{Op: proxymodel.OpAdd, Name: "Set-Cookie", Value: r.arg(i) + attributes})
		default:
			return out, fmt.Errorf("a redirect has no option %s", w)
		}
	}
	return out, nil
}

func (r *rule) redirect(s state) proxymodel.Rules {
	x, err := r.redirection()
	location := x.to
	if x.kind == "scheme" {
		location += "://%[req.fhdr(host)]"
	}
	if err == nil && (r.word(0) != "redirect" || x.kind == "scheme") { // the directive redirect has no log format
		location, err = r.formatWith(location, s, proxymodel.URLText)
	} else {
		location = proxymodel.URLText(location)
	}
	if err == nil && x.kind != "location" && (s.path.QueryChanged() || x.appendSlash && s.path.Changed()) {
		err = errors.New("a redirect cannot use the result of this rewrite")
	}
	if err != nil {
		return proxymodel.Close(r.st, err)
	}
	path, groups := s.path.Template()
	to := func(location string) proxymodel.Rules {
		a := proxymodel.Action{Settings: proxymodel.Settings{Redirect: &proxymodel.Redirect{Location: location, Status: x.status},
			Response: x.cookies}, By: r.st}
		return r.finish(s, a, func(a proxymodel.Action) proxymodel.Rules { return proxymodel.RedirectOn(r.bind.port, a, groups) })
	}
	if x.kind == "location" {
		return to(location)
	}
	if location == "/" {
		location = ""
	}
	slash := proxymodel.Value{Match: proxymodel.Ends, Text: "/"}
	hasSlash := proxymodel.Test(proxymodel.KeyPath, "", slash)
	if location += path; !x.dropQuery {
		location, hasSlash = location+"{query}", proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, slash)
	}
	if x.appendSlash {
		return proxymodel.If(hasSlash, to(location), to(location+"/"))
	}
	return to(location)
}
