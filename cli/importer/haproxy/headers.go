package haproxy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// changeHeader translates the actions on header fields. A field whose new value has no translation is removed.
func (r *rule) changeHeader(s state) proxymodel.Rules {
	if !s.inResponse {
		return r.editHeader(s)
	}
	if flagged, ok := r.addCookieFlags(s); ok {
		return r.next(flagged)
	}
	return r.editHeader(s)
}

func (r *rule) editHeader(s state) proxymodel.Rules {
	e := edit{Header: proxymodel.Header{Op: proxymodel.OpSet, Name: r.arg(0)}}
	var err error
	switch r.verb {
	case "del-header":
		e.Op = proxymodel.OpRemove
		if e.Name, err = removedNames(r.args); err != nil {
			return proxymodel.Close(r.st, err)
		}
	case "add-header":
		e.Op = proxymodel.OpAdd
		fallthrough
	case "set-header":
		e.Value, err = r.format(r.arg(1), s)
	default:
		err = errors.New("a route cannot replace a part of a field")
	}
	if proxymodel.IsFraming(e.Name) {
		r.st.Approximate("a distributor manages connections and the length of messages, and forwards upgrades such as WebSocket")
		return r.next(s)
	}
	if err == nil {
		err = proxymodel.CheckHeader(e.Header, !s.inResponse)
	}
	if err != nil && s.inResponse && e.Matches("Location") {
		r.st.Omit(err.Error() + "; " + proxymodel.KeepsLocation)
		s.response = proxymodel.KeepLocationField(s.response)
		return r.next(s)
	}
	return r.applyEdit(e, err, s)
}

// applyEdit continues with a change of a field. err is why its value has no translation, or nil.
func (r *rule) applyEdit(e edit, err error, s state) proxymodel.Rules {
	e.unknown = err != nil
	if e.unknown {
		if strings.EqualFold(e.Name, "Host") || proxymodel.CheckHeader(proxymodel.Header{Op: proxymodel.OpRemove, Name: e.Name}, true) != nil {
			return proxymodel.Close(r.st, err)
		}
		r.st.Omit(err.Error() + "; the field is " + map[bool]string{true: "not added", false: "removed"}[s.inResponse &&
			e.Op == proxymodel.OpAdd])
	}
	switch {
	case !s.inResponse:
		return r.next(s.edited(r.forwarded(e)))
	case !e.unknown:
		s.response = proxymodel.Apply(s.response, e.Header)
	case e.Op != proxymodel.OpAdd:
		s.response = proxymodel.Apply(s.response, proxymodel.Header{Op: proxymodel.OpRemove, Name: e.Name})
	}
	return r.next(s)
}

// simpleExpression matches the expressions for field names that have an equivalent with asterisks.
var simpleExpression = regexp.MustCompile(`^(\^?)((?:[\w-]|\.\*)+)(\$?)$`)

// removedNames returns the name for the arguments of del-header, with an asterisk for any text.
func removedNames(args []string) (string, error) {
	switch m := simpleExpression.FindStringSubmatch(strings.Join(args[:min(len(args), 1)], "")); {
	case len(args) == 1:
		return args[0], nil
	case len(args) != 3 || args[1] != "-m":
	case args[2] == "reg" && m != nil:
		name := map[string]string{"": "*"}[m[1]] + strings.ReplaceAll(m[2], ".*", "*") + map[string]string{"": "*"}[m[3]]
		return strings.ReplaceAll(name, "**", "*"), nil
	default:
		if form, ok := map[string]string{"str": "%s", "beg": "%s*", "end": "*%s", "sub": "*%s*"}[args[2]]; ok {
			return fmt.Sprintf(form, args[0]), nil
		}
	}
	return "", errors.New("a route removes fields by their name, which may have asterisks")
}

// forwarded adapts a change of a field that describes the client. A distributor removes the client's own, and sets four of them.
func (t *translator) forwarded(e edit) edit {
	if !proxymodel.IsForwarded(e.Name) {
		return e
	}
	if t.setSource != nil { // the fields of trusted proxies are kept
		if e.Op == proxymodel.OpAdd && slices.ContainsFunc([]string{"X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port"}, e.Matches) {
			e.Op = proxymodel.OpSet // otherwise the value would follow the distributor's own
			t.setSource.st.Differs("add-header replaces the " + e.Name + " of these proxies")
		}
		return e
	}
	scheme := map[bool]string{false: "http", true: "https"}[t.bind.ssl]
	byDefault := map[string]string{"x-forwarded-for": "{client}", "x-forwarded-proto": scheme, "x-forwarded-host": proxymodel.HostWithPort}
	isDefault := !e.unknown && e.Value != "" && byDefault[strings.ToLower(e.Name)] == e.Value
	e.implied = e.Op == proxymodel.OpRemove || isDefault
	if e.Op == proxymodel.OpAdd {
		e.Op = proxymodel.OpSet
	}
	return e
}

// clientFields adds the fields of unique-id-header and of the options that describe the client.
func (t *translator) clientFields(s state) state {
	set := func(name, value string) {
		s = s.edited(t.forwarded(edit{Header: proxymodel.Header{Op: proxymodel.OpSet, Name: name, Value: value}, unknown: value == ""}))
	}
	if l := t.front.last("unique-id-header"); l != nil {
		l.st.Approximate("the identifiers have the distributor's format")
		set(l.word(1), "{request_id}")
	}
	for _, p := range []*section{t.front, s.backend} {
		if l := p.option("forwardfor"); l != nil {
			l.done()
			if slices.Contains(l.words, "except") || slices.Contains(l.words, "if-none") {
				l.st.Approximate("the field always has the client's address; list trusted proxies in forwarded_from of the listener")
			}
			if name := l.after("header"); name != "" {
				set(name, "{client}")
			} else if values, original := s.field("X-Forwarded-For"); t.setSource != nil && values == nil && !original {
				set("X-Forwarded-For", "{client}") // a route that removes the field would also remove the distributor's own
			}
		}
		if l := p.option("originalto"); l != nil {
			l.st.Omit("a distributor has no placeholder for its own address; the field is removed")
			set(map[bool]string{true: "X-Original-To", false: l.after("header")}[l.after("header") == ""], "")
		}
	}
	return s
}

// formatPart matches a variable or a sample in a log format.
var formatPart = regexp.MustCompile(`%(?:%|\[(?:[^\[\]]|\[[^\]]*\])*\]|[A-Za-z]+|.?)`)

// formatVariables maps the variables of log formats to samples.
var formatVariables = map[string]string{
	"ci": "src", "HM": "method", "HP": "path", "HPO": "path", "HQ": "query-with-mark", "HU": "pathq", "fp": "dst_port", "ID": "unique-id",
}

// format returns a log format for a header field, with the placeholders of a distributor's file.
func (r *rule) format(text string, s state) (string, error) {
	constant := func(part string) string { // a constant can complete a placeholder
		if value, err := r.formatWith(part, s, strings.Clone); err == nil && !proxymodel.HasPlaceholder(value) {
			return value
		}
		return " "
	}
	if proxymodel.HasPlaceholder(formatPart.ReplaceAllStringFunc(text, constant)) {
		return "", proxymodel.ErrBraces
	}
	return r.formatWith(text, s, strings.Clone)
}

// formatWith is like format for any place. encode returns a literal text as that place needs it.
func (r *rule) formatWith(text string, s state, encode func(string) string) (out string, err error) {
	out = proxymodel.MapTemplate(strings.ReplaceAll(text, "?%[query]", "%HQ"), formatPart, func(part string) string {
		if part == "%%" {
			return "%"
		}
		expression, isSample := strings.CutPrefix(strings.TrimSuffix(part, "]"), "%[")
		if !isSample {
			expression = formatVariables[part[1:]]
		}
		x, _ := parseSample(expression)
		value, ok := r.placeholder(x, s)
		if !ok && err == nil {
			err = fmt.Errorf("a distributor has no placeholder for %s here", map[bool]string{true: x.fetch, false: part}[isSample])
		}
		if !proxymodel.HasPlaceholder(value) {
			return encode(value)
		}
		return value
	}, encode)
	return out, err
}

// placeholder returns the text of a distributor's file for a sample.
func (r *rule) placeholder(x sample, s state) (_ string, ok bool) {
	x, s, found, ok := s.resolve(x)
	if !ok || !found {
		return "", ok
	}
	if x.fetch == "hdr" || x.fetch == "fhdr" {
		return r.fieldPlaceholder(x, s)
	}
	ok = len(x.converters) == 0
	target := ok && s.hasOriginalPath()
	switch x.fetch {
	case "src":
		return "{client}", ok && !r.seesProxy(s)
	case "method", "capture.req.method":
		return "{method}", ok
	case "path":
		return "{path}", target
	case "url", "pathq":
		return "{path}{query}", target
	case "capture.req.uri":
		return "{path}{query}", ok
	case "query-with-mark":
		return "{query}", ok && !s.path.QueryChanged()
	case "dst_port":
		return strconv.Itoa(r.bind.port), ok && !r.bind.proxied
	case "ssl_fc":
		return map[bool]string{false: "0", true: "1"}[r.bind.ssl], ok
	case "unique-id", "uuid":
		r.st.Approximate("the identifiers have the distributor's format")
		return "{request_id}", ok
	case "str":
		return x.arg, ok && !proxymodel.HasPlaceholder(x.arg)
	}
	return "", false
}

func (r *rule) fieldPlaceholder(x sample, s state) (_ string, ok bool) {
	added, original := s.field(x.arg)
	_, converted, err := x.convert(matcher{})
	switch {
	case err != nil || s.inResponse || x.arg == "" || strings.Contains(x.arg, ","):
		return "", false
	case !original && len(added) == 0:
		return "", true
	case len(added) > 0:
		last := added[len(added)-1]
		return last.Value, !last.unknown && len(x.converters) == 0 && !strings.Contains(last.Value, ",")
	case converted.withoutPort:
		if !slices.Contains(x.converters, "lower") && !slices.Contains(x.converters, "host_only") {
			r.st.Differs("host names are in lower case")
		}
		return "{host}", true
	case x.isHost():
		if len(x.converters) > 0 {
			r.st.Approximate("the letter case of the host is kept")
		}
		return proxymodel.HostWithPort, true
	case x.fetch == "hdr":
		r.st.Approximate("if the field is a list, the value is the whole list instead of its last item")
	}
	return "{header." + x.arg + "}", len(x.converters) == 0 && !proxymodel.IsForwarded(x.arg)
}
