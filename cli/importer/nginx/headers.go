package nginx

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// responseDirectives change the responses of nginx and of servers.
var responseDirectives = []string{"add_header", "expires", "more_set_headers", "more_clear_headers", "error_page"}

// headerValues returns the texts with variables on which the fields for servers depend.
func (t *translator) headerValues(s state, pass *directive) (out string) {
	for _, d := range s.scope.all(strings.TrimSuffix(pass.name, "pass") + "set_header") {
		if !proxymodel.IsFraming(d.arg(0)) && !t.keepsForwarded(d, s) {
			out += d.arg(1) + " "
		}
	}
	return out
}

// keepsForwarded reports whether a directive passes on the client's own X-Forwarded- field, directly or as the default of a map.
func (t *translator) keepsForwarded(d *directive, s state) bool {
	value := d.arg(1)
	if b := t.tables[variableName(value)]; b != nil {
		value = b.fallback
	}
	return proxymodel.IsForwarded(d.arg(0)) && t.expand(value, s) == fieldVariable(d.arg(0))
}

func fieldVariable(name string) string {
	return "${http_" + strings.ReplaceAll(strings.ToLower(name), "-", "_") + "}"
}

// requestHeaders returns the changes of header fields on the way to a server.
func (l *leaf) requestHeaders(to target) (out []proxymodel.Header) {
	l.takeAll("underscores_in_headers")
	if l.take("ignore_invalid_headers").arg(0) != "off" { // nginx drops these fields
		out = []proxymodel.Header{{Op: proxymodel.OpRemove, Name: "*.*"}}
	}
	if !l.server.keepsUnderscores() {
		out = append(out, proxymodel.Header{Op: proxymodel.OpRemove, Name: "*_*"})
	}
	host := []proxymodel.Header{{Op: proxymodel.OpSet, Name: "Host", Value: to.hostField()}}
	for _, d := range l.takeAll(to.prefix + "set_header") {
		if strings.EqualFold(d.arg(0), "Host") {
			if host == nil {
				l.fail(d, errors.New("servers reject requests with two Host fields"))
			}
			host = nil
		}
		h, ok := l.requestHeader(d, to)
		if ok && slices.ContainsFunc(out, func(o proxymodel.Header) bool { return o.Op == proxymodel.OpSet && o.Matches(h.Name) }) {
			if h.Op == proxymodel.OpSet { // nginx sends both fields
				out = append(out, proxymodel.Header{Op: proxymodel.OpAdd, Name: h.Name, Value: h.Value})
			}
		} else if ok {
			out = proxymodel.Apply(out, h)
		}
	}
	return append(out, host...)
}

// requestHeader returns the change for a proxy_set_header. ok is false if a distributor sends that value by default.
func (l *leaf) requestHeader(d *directive, to target) (h proxymodel.Header, ok bool) {
	name := d.arg(0)
	value := strings.ReplaceAll(l.expand(d.arg(1), l.state), "${proxy_host}", to.hostField())
	switch {
	case proxymodel.IsFraming(name):
		const why = "a distributor manages connections, and forwards upgrades such as WebSocket"
		d.st.Done(why)
		if value != fieldVariable(name) && (!strings.EqualFold(name, "Connection") || strings.EqualFold(value, "close")) {
			d.st.Differs(why)
		}
		return h, false
	case l.namesLoginPage(name, value):
		d.st.Differs("the field is removed, as it would lead back to the login page; sign_in passes the requested URL in the query")
		return proxymodel.Header{Op: proxymodel.OpRemove, Name: name}, true
	case l.keepsForwarded(d, l.state):
		d.st.Approximate("the field is kept only if forwarded_from of the listener has the network of the proxy in front")
		return h, false
	case value == fieldVariable(name), l.sentByDefault(strings.ToLower(name), value):
		return h, false
	}
	text, err := l.placeholders(value, l.state, false)
	if strings.Contains(text, "{user}") && l.scope.last("auth_basic") == nil {
		err = errors.New("a distributor knows the user only with basic_auth")
	}
	h = proxymodel.Header{Op: proxymodel.OpSet, Name: name, Value: text}
	if err == nil {
		err = proxymodel.CheckHeader(h, true)
	}
	switch {
	case strings.EqualFold(name, "Host") && (err != nil || text == ""):
		l.fail(d, errors.Join(err, errors.New("servers need a Host field")))
	case err != nil && l.serviceField(value) == "":
		d.st.Omit(err.Error() + "; the field is removed, so that clients cannot set it")
	case err == nil && text != "":
		return h, true
	}
	return proxymodel.Header{Op: proxymodel.OpRemove, Name: name}, true
}

// sentByDefault reports whether a distributor sets a field to the expanded value anyway.
func (l *leaf) sentByDefault(name, value string) bool {
	switch name {
	case "x-forwarded-for":
		return value == "${proxy_add_x_forwarded_for}" || value == "${remote_addr}" && !l.socket.forwarded
	case "x-forwarded-proto":
		return value == l.expand("$scheme", l.state) && !l.socket.forwarded
	case "x-forwarded-host":
		return value == "${http_host}" && !l.socket.forwarded
	}
	return false
}

// hiddenHeaders returns the fields that nginx removes from the responses of servers.
func (l *leaf) hiddenHeaders(prefix string) (out []proxymodel.Header) {
	names := []string{"Server", "X-Accel-*"}
	for _, d := range l.takeAll(prefix + "hide_header") {
		names = append(names, d.arg(0))
	}
	passed := l.takeAll(prefix + "pass_header")
	for _, d := range passed {
		if strings.HasPrefix(strings.ToLower(d.arg(0)), "x-accel-") {
			d.st.Differs("all X-Accel- fields are removed")
		}
	}
	for _, name := range names {
		h := proxymodel.Header{Op: proxymodel.OpRemove, Name: name}
		if !proxymodel.IsFraming(name) && !slices.ContainsFunc(passed, func(d *directive) bool { return strings.EqualFold(d.arg(0), name) }) {
			out = proxymodel.Apply(out, h)
		}
	}
	return out
}

// responseHeaders returns the changes of all responses.
func (l *leaf) responseHeaders() (out []proxymodel.Header) {
	out = l.expires()
	for _, d := range l.takeAll("add_header") {
		if l.addsServiceCookie(d) { // see forwardAuth; without auth_request, the value is empty
			continue
		}
		h := proxymodel.Header{Op: proxymodel.OpAddOnSuccess, Name: d.arg(0)}
		if d.arg(2) == "always" {
			h.Op = proxymodel.OpAdd
		}
		if h, ok := l.responseHeader(d, h, d.arg(1)); ok && h.Value != "" {
			out = append(out, h)
		}
	}
	l.takeAll("more_set_headers", "more_clear_headers")
	for _, d := range slices.Backward(l.scope.accumulated("more_set_headers", "more_clear_headers")) { // this module adds up all levels
		out = proxymodel.Apply(out, l.moreHeaders(d)...)
	}
	return out
}

func (l *leaf) responseHeader(d *directive, h proxymodel.Header, value string) (_ proxymodel.Header, ok bool) {
	if proxymodel.IsFraming(h.Name) {
		d.st.Differs("a distributor manages connections")
		return h, false
	}
	var err error
	if h.Value, err = l.placeholders(l.expand(value, l.state), l.state, false); err == nil {
		err = proxymodel.CheckHeader(h, false)
	}
	if err != nil && h.Matches("Location") {
		l.editsLocation = true
		d.st.Omit(err.Error() + "; " + proxymodel.KeepsLocation)
	} else if err != nil {
		d.st.Omit(err.Error() + "; responses lack the field")
	}
	return h, err == nil
}

// moreHeaders translates a directive of the headers-more module.
func (l *leaf) moreHeaders(d *directive) (out []proxymodel.Header) {
	d.st.Done("")
	for _, arg := range d.args {
		if strings.HasPrefix(arg, "-") {
			l.fail(d, errors.New("a route changes the fields of all responses, not by status or type"))
			return nil
		}
		name, value, _ := strings.Cut(arg, ":")
		h, ok := l.responseHeader(d, proxymodel.Header{Op: proxymodel.OpSet, Name: strings.TrimSpace(name)}, strings.TrimSpace(value))
		if !ok || h.Value == "" || d.name == "more_clear_headers" {
			h = proxymodel.Header{Op: proxymodel.OpRemove, Name: h.Name}
		}
		if !proxymodel.IsFraming(h.Name) && (ok || !h.Matches("Location")) {
			out = append(out, h)
		}
	}
	return out
}

// expires translates the directive of that name, which replaces Cache-Control in successful responses.
func (l *leaf) expires() []proxymodel.Header {
	d := l.take("expires")
	if d == nil || d.arg(0) == "off" {
		return nil
	}
	value := "no-cache"
	switch age, err := parseDuration(strings.Replace(strings.TrimPrefix(d.arg(0), "+"), "max", "3650d", 1)); {
	case d.arg(0) == "epoch" || strings.HasPrefix(d.arg(0), "-"):
	case err == nil:
		value = "max-age=" + strconv.FormatInt(int64(age/time.Second), 10)
	default:
		d.st.Omit("Cache-Control can only have a fixed text, so responses keep the server's")
		return nil
	}
	d.st.Approximate("Cache-Control is replaced in all responses of servers, and Expires is removed")
	return []proxymodel.Header{
		{Op: proxymodel.OpRemove, Name: "Expires"}, {Op: proxymodel.OpRemove, Name: "Cache-Control"},
		{Op: proxymodel.OpAddOnSuccess, Name: "Cache-Control", Value: value},
	}
}
