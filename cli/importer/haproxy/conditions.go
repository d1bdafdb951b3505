package haproxy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// term is an ACL in a condition: a name, or the words of an anonymous one.
type term struct {
	negated bool
	name    string
	words   []string
}

// condition is a disjunction of conjunctions.
type condition struct {
	unless bool
	anyOf  [][]term
}

// splitRule returns the words of a rule before its condition, and the condition. Without one, it always holds.
func splitRule(words []string) (action []string, c condition, err error) {
	c.anyOf = [][]term{nil}
	at := slices.IndexFunc(words, func(w string) bool { return w == "if" || w == "unless" })
	if at < 0 {
		return words, c, nil
	}
	c.unless = words[at] == "unless"
	negated := false
	for rest := words[at+1:]; len(rest) > 0; rest = rest[1:] {
		name := strings.TrimLeft(rest[0], "!")
		negated = negated != ((len(rest[0])-len(name))%2 == 1)
		x := term{negated: negated, name: name}
		switch end := slices.Index(rest, "}"); {
		case name == "":
			continue
		case name == "||" || strings.EqualFold(name, "or"):
			c.anyOf, negated = append(c.anyOf, nil), false
			continue
		case name == "{" && end < 2:
			return words[:at], c, errors.New("the anonymous ACL is not complete")
		case name == "{":
			x.name, x.words, rest = "", rest[1:end], rest[end:]
		}
		c.anyOf[len(c.anyOf)-1], negated = append(c.anyOf[len(c.anyOf)-1], x), false
	}
	if slices.ContainsFunc(c.anyOf, func(all []term) bool { return all == nil }) {
		return words[:at], c, errIncomplete
	}
	return words[:at], c, nil
}

// definitions returns the lines of the ACL of a term. One of them must match.
func (s state) definitions(x term) (out []*line) {
	if x.name == "" {
		return []*line{{words: append([]string{"acl", ""}, x.words...)}}
	}
	if out = s.proxy.inherited("acl", x.name); out == nil && predefined[x.name] != "" {
		return []*line{{words: append([]string{"acl", x.name}, strings.Fields(predefined[x.name])...)}}
	}
	return out
}

// predefined are the ACLs that need no definition.
var predefined = map[string]string{
	"FALSE": "always_false", "TRUE": "always_true", "HTTP": "req.proto_http", "LOCALHOST": "src 127.0.0.1/8 ::1",
	"METH_CONNECT": "method CONNECT", "METH_DELETE": "method DELETE", "METH_GET": "method GET HEAD", "METH_HEAD": "method HEAD",
	"METH_OPTIONS": "method OPTIONS", "METH_POST": "method POST", "METH_PUT": "method PUT", "METH_TRACE": "method TRACE",
	"HTTP_URL_SLASH": "url_beg /", "HTTP_1.0": "req.ver 1.0", "HTTP_1.1": "req.ver 1.1", "HTTP_2.0": "req.ver 2.0",
}

// test evaluates the condition of a line.
func (t *translator) test(c condition, by *line, s state) proxymodel.Cond {
	s.line = by
	out := proxymodel.Never
	for _, all := range c.anyOf {
		conjunction := proxymodel.Always
		for _, x := range all {
			conjunction = conjunction.And(t.testTerm(x, s))
		}
		out = out.Or(conjunction)
	}
	if c.unless {
		out = out.Not()
	}
	return out.Of(by.st)
}

func (t *translator) testTerm(x term, s state) proxymodel.Cond {
	lines := s.definitions(x)
	if lines == nil {
		return proxymodel.Unknown(nil, fmt.Errorf("the ACL %s is not defined", x.name))
	}
	out := proxymodel.Never
	for _, l := range lines {
		l.st.Done("")
		if l.err != nil {
			out = out.Or(proxymodel.Unknown(l.st, l.err))
		} else {
			out = out.Or(t.criterion(l.from(2), s).Of(l.st))
		}
	}
	if x.negated {
		return out.Not()
	}
	return out
}

// pattern is a value of an ACL.
type pattern struct {
	text string
	fold bool
}

// criterion evaluates a sample with its flags and patterns.
func (t *translator) criterion(words []string, s state) proxymodel.Cond {
	if len(words) == 0 {
		return proxymodel.Unknown(nil, errIncomplete)
	}
	x, how := parseSample(words[0])
	m := matcher{how: how}
	fold, rest := false, words[1:]
	for ; len(rest) > 0 && strings.HasPrefix(rest[0], "-") && rest[0] != "--"; rest = rest[1:] {
		switch flag := rest[0]; {
		case flag == "-i":
			fold = true
		case flag == "-n":
		case len(rest) < 2 || flag != "-m" && flag != "-u" && flag != "-f":
			return proxymodel.Unknown(nil, errors.New("the ACL has an unknown or incomplete flag"))
		case flag == "-f":
			list, err := t.patterns(rest[1])
			if err != nil {
				return proxymodel.Unknown(nil, err)
			}
			m.add(list, fold)
			rest = rest[1:]
		default:
			if rest = rest[1:]; flag == "-m" {
				m.how = rest[0]
			}
		}
	}
	if len(rest) > 0 && rest[0] == "--" {
		rest = rest[1:]
	}
	m.add(rest, fold)
	return t.match(x, m, s)
}

// patterns reads a file with a value on each line, at its path or in a copy of the configuration.
func (t *translator) patterns(path string) ([]string, error) {
	if list, ok := t.files[path]; ok {
		return list, nil
	}
	found, err := t.find(path)
	if err != nil {
		return nil, err
	}
	source, err := readSource(found)
	if err != nil {
		return nil, err
	}
	var out []string
	for i, l := range source.Lines {
		if text := strings.TrimLeft(l, " \t"); text != "" && l[0] != '#' {
			if err := importer.RequireUTF8(text); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
			}
			out = append(out, text)
		}
	}
	t.files[path] = out
	return out, nil
}

// find returns the name of a file that the configuration refers to.
func (t *translator) find(path string) (string, error) {
	var tried []string
	if filepath.IsAbs(path) {
		tried = []string{path}
	}
	parts := strings.Split(strings.Trim(path, "/"), "/")
	for i := range parts {
		tried = append(tried, filepath.Join(t.root, filepath.Join(parts[i:]...)))
	}
	for _, p := range tried {
		if st, err := os.Stat(p); err == nil && st.Mode().IsRegular() {
			return p, nil
		}
	}
	return "", fmt.Errorf("%s is missing; run the import where the configuration is complete", path)
}
