package haproxy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// httpCheck translates option httpchk with its http-check rules, which must describe one request.
func httpCheck(r *reader, option *line, byDefault bool) (c proxymodel.Check, encrypted bool) {
	c, encrypted = proxymodel.Check{Type: "http", Method: "OPTIONS", URI: option.word(2)}, byDefault
	if len(option.words) > 3 {
		c.Method, c.URI = option.word(2), option.word(3)
	}
	for _, field := range strings.Split(strings.Join(option.from(4), " "), "\r\n")[1:] { // HTTP/1.1\r\nHost:\ www
		if name, value, ok := strings.Cut(field, ":"); ok {
			addField(&c, name, strings.TrimSpace(value))
		}
	}
	seen := map[string]bool{}
	for _, l := range checkRules(r.section, "http-check") {
		l.done()
		switch verb := l.word(1); {
		case seen[verb] && (verb == "connect" || verb == "send"):
			r.fail(l, errCheck)
		case verb == "connect":
			encrypted = connect(r, l, &c, byDefault)
		case verb == "send":
			sendRequest(r, l, &c)
		case verb == "expect":
			expectResponse(r, l, &c)
		case verb == "disable-on-404":
			l.st.Approximate("a server that responds with 404 is down, so its sticky clients move, too")
		case verb == "send-state":
			l.st.Differs("checks do not send X-Haproxy-Server-State")
		case verb != "comment":
			r.fail(l, errCheck)
		}
		seen[l.word(1)] = true
	}
	return finishHTTPCheck(c, option), encrypted
}

// finishHTTPCheck omits the defaults of a check. An http check needs a path, so any other target, such as *, becomes a step.
func finishHTTPCheck(c proxymodel.Check, option *line) proxymodel.Check {
	if c.Body != "" && c.Status == nil { // HAProxy then ignores the status
		c.Status = []string{"200-599"}
	}
	if c.URI != "" && c.URI[0] != '/' {
		return proxymodel.Check{Type: "tcp", Port: c.Port, ServerTLS: c.ServerTLS, Steps: []proxymodel.Step{requestStep(c)}}
	}
	noteVersion(option, option.word(4))
	c.Method, c.URI = omitDefault(c.Method, "GET"), omitDefault(c.URI, "/")
	return c
}

func noteVersion(l *line, version string) {
	if version != "" && !strings.HasPrefix(version, "HTTP/1.1") {
		l.st.Differs("checks use HTTP/1.1")
	}
}

// requestStep returns the step that has the effect of an http check.
func requestStep(c proxymodel.Check) proxymodel.Step {
	start := c.Method + " " + c.URI + " HTTP/1.0"
	if c.Host != "" {
		start = c.Method + " " + c.URI + " HTTP/1.1\r\nHost: " + c.Host + "\r\nConnection: close"
	}
	var accepted []string
	for _, text := range c.Status {
		first, last, _ := strings.Cut(text, "-")
		n, _ := strconv.Atoi(first)
		for end, _ := strconv.Atoi(cmp.Or(last, first)); n <= end; n++ {
			if n%10 == 0 && n+9 <= end {
				accepted, n = append(accepted, strconv.Itoa(n/10)), n+9
			} else {
				accepted = append(accepted, strconv.Itoa(n))
			}
		}
	}
	expect := `^HTTP/1\.[01] (?:` + cmp.Or(strings.Join(accepted, "|"), "2|3") + ")"
	if body, anchored := strings.CutPrefix(c.Body, "^"); anchored {
		expect += `(?s:.*\n\r?\n)(?:` + body + ")"
	} else if body != "" {
		expect += `(?s:.*\n\r?\n.*)(?:` + body + ")"
	}
	return proxymodel.Step{Send: checks.Escape(strings.Join(append([]string{start}, c.Headers...), "\r\n") + "\r\n\r\n"), Expect: expect}
}

func omitDefault(value, byDefault string) string {
	if value == byDefault {
		return ""
	}
	return value
}

func addField(c *proxymodel.Check, name, value string) {
	if strings.EqualFold(name, "Host") {
		c.Host = value
	} else if !proxymodel.IsFraming(name) {
		c.Headers = append(c.Headers, name+": "+value)
	}
}

func sendRequest(r *reader, l *line, c *proxymodel.Check) {
	for i := 2; i < len(l.words); i += 2 {
		switch value := l.word(i + 1); l.words[i] {
		case "meth":
			c.Method = value
		case "uri":
			c.URI = value
		case "ver":
			noteVersion(l, value)
		case "comment":
		case "hdr":
			if i++; strings.Contains(l.word(i+1), "%") {
				r.fail(l, errCheck)
			}
			addField(c, value, l.word(i+1))
		default:
			r.fail(l, errCheck)
		}
	}
}

func expectResponse(r *reader, l *line, c *proxymodel.Check) {
	negated, kind, value := expectation(l)
	expectsStatus := kind == "status" || (kind == "rstatus" && proxymodel.ValidRegexp(value))
	switch {
	case expectsStatus && c.Status == nil:
		if c.Status = statuses(kind, value, negated); c.Status == nil {
			r.fail(l, errCheck)
		}
	case negated || c.Body != "":
		r.fail(l, errCheck)
	case kind == "string":
		c.Body = proxymodel.Value{Match: proxymodel.Contains, Text: value}.Expression()
	case kind == "rstring":
		c.Body = value
	default:
		r.fail(l, errCheck)
	}
}

// statuses returns the ranges of the statuses that match an expression or a list, or of all others.
func statuses(kind, value string, negated bool) (out []string) {
	good := func(n int) bool {
		if kind == "rstatus" {
			return proxymodel.Value{Match: proxymodel.Regexp, Text: value}.Matches(strconv.Itoa(n)) != negated
		}
		return slices.ContainsFunc(strings.Split(value, ","), func(part string) bool {
			low, high, isRange := strings.Cut(part, "-")
			a, _ := strconv.Atoi(low)
			b, _ := strconv.Atoi(high)
			return n == a || isRange && a <= n && n <= b
		}) != negated
	}
	for n := 100; n < 600; n++ {
		first := n
		for n < 600 && good(n) {
			n++
		}
		if n == first+1 {
			out = append(out, strconv.Itoa(first))
		} else if n > first {
			out = append(out, fmt.Sprintf("%d-%d", first, n-1))
		}
	}
	return out
}
