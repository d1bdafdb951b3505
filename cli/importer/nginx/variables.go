package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// state is what is known of a request at some point of its evaluation. It is a value: each branch has its own.
type state struct {
	scope *scope
	vars  map[string]string // expanded; their remaining variables depend on the request
	path  proxymodel.Path
	// groups is the expression on the client's path whose captures $1 to $9 are; "" if they are not known.
	groups string

	internal bool // the request was rewritten, so it may enter internal locations
	relocate bool // a rewrite has changed the path since the location was selected
	detached bool // after "rewrite ... break": proxy_pass no longer replaces the prefix of the location
	hops     int  // locations that were selected so far
	noQuery  bool // a subrequest, which does not inherit the query
	plain    bool // stream: the connection does not begin with a ClientHello
}

// Variables that only expand produces.
const (
	requestPath = "${request_path}" // $uri before any rewrite
	lostValue   = "${an_earlier_capture_or_uri}"
)

func (s state) with(name, value string) state {
	s.vars = maps.Clone(s.vars)
	if s.vars == nil {
		s.vars = map[string]string{}
	}
	s.vars[name] = value
	return s
}

var namedGroup = regexp.MustCompile(`\(\?P?[<'](\w+)[>']`)

// captured returns the state after an expression was tried. onPath is true if it has matched the current path.
func (s state) captured(e string, onPath bool) state {
	for name, value := range s.vars {
		if proxymodel.HasGroups(value) {
			s = s.with(name, lostValue)
		}
	}
	s.groups = ""
	re, err := regexp.Compile(e)
	if onPath && err == nil && !s.path.Changed() {
		s.groups = e
	}
	for _, m := range namedGroup.FindAllStringSubmatch(e, -1) {
		value := lostValue
		if s.groups != "" && re.SubexpIndex(m[1]) > 0 && re.SubexpIndex(m[1]) < 10 {
			value = proxymodel.Group(re.SubexpIndex(m[1]))
		}
		s = s.with(strings.ToLower(m[1]), value)
	}
	return s
}

var variable = regexp.MustCompile(`\$(?:\{\w+\}|[1-9]|\w+)`)

// variableName returns the name in $name or ${name}. Names are not case-sensitive.
func variableName(v string) string { return strings.ToLower(strings.Trim(v, "${}")) }

// expand replaces the variables whose values are known, and writes the others as ${name}.
func (t *translator) expand(text string, s state) string {
	return variable.ReplaceAllStringFunc(text, func(v string) string {
		name := variableName(v)
		if value, ok := s.vars[name]; ok {
			return variable.ReplaceAllStringFunc(value, func(inner string) string { // tables may have been bound since
				if _, bound := s.vars[variableName(inner)]; bound && t.tables[variableName(inner)] != nil && variableName(inner) != name {
					return t.expand(inner, s.with(name, lostValue))
				}
				return inner
			})
		}
		if value, ok := t.constant(name); ok {
			return value
		}
		switch name {
		case "uri", "document_uri":
			if name = "uri"; !s.path.Changed() {
				return requestPath
			} else if !proxymodel.HasGroups(s.path.To) {
				return s.path.To
			}
		case "query_string":
			name = "args"
		case "binary_remote_addr":
			name = "remote_addr"
		}
		if t.assigned[name] && t.tables[name] == nil && !builtIn.MatchString(name) {
			return "" // no set directive has run
		}
		return "${" + name + "}"
	})
}

// builtIn matches the variables of nginx that set can override.
var builtIn = regexp.MustCompile(`^(args$|limit_rate$|(http|arg|cookie|upstream|sent|ssl)_)`)

// constant returns the value of a variable that is the same for all requests to the current server.
func (t *translator) constant(name string) (string, bool) {
	switch name {
	case "scheme":
		return map[bool]string{false: "http", true: "https"}[t.socket.ssl], true
	case "https":
		return map[bool]string{true: "on"}[t.socket.ssl], true
	case "server_port":
		return strconv.Itoa(t.socket.port), true
	case "server_name":
		if len(t.server.names) == 0 {
			return "", true
		}
		return strings.TrimPrefix(strings.ToLower(t.server.names[0]), "."), t.server.names[0] != "$hostname"
	case "ssl_client_verify":
		return map[bool]string{true: "NONE"}[t.socket.ssl], !t.server.verifies
	case "ssl_early_data", "upstream_cache_status": // a distributor has neither
		return "", true
	}
	return "", false
}

// placeholderOf maps variables to the placeholders of a distributor's file.
var placeholderOf = map[string]string{
	"host": "{host}", "http_host": proxymodel.HostWithPort, "request_uri": "{path}{query}", "request_path": "{path}", "query": "{query}",
	"request_method": "{method}", "remote_addr": "{client}", "request_id": "{request_id}", "remote_user": "{user}",
	"ssl_client_s_dn": "{tls_client_subject}", "ssl_client_i_dn": "{tls_client_issuer}", "ssl_client_serial": "{tls_client_serial}",
	"ssl_client_verify": "{tls_client_verify}", "ssl_client_escaped_cert": "{tls_client_certificate}",
}

// withQuery replaces the ways to append the query by ${query}.
func withQuery(text string, s state) string {
	if s.path.QueryChanged() {
		return text
	}
	return strings.NewReplacer("${is_args}${args}", "${query}", "?${args}", "${query}").Replace(text)
}

// placeholders returns an expanded text in the syntax of a distributor's file. groups is true if it may refer to captures.
func (t *translator) placeholders(text string, s state, groups bool) (out string, err error) {
	if proxymodel.HasPlaceholder(variable.ReplaceAllString(text, " ")) {
		return "", proxymodel.ErrBraces
	}
	out = variable.ReplaceAllStringFunc(withQuery(text, s), func(v string) string {
		name := variableName(v)
		field, isField := strings.CutPrefix(name, "http_")
		switch {
		case name == "proxy_protocol_addr" && t.socket.proxy:
			return "{client}"
		case placeholderOf[name] != "" && (!strings.HasPrefix(name, "ssl_client_") || t.server.verifies):
			return placeholderOf[name]
		case proxymodel.HasGroups(v) && groups && s.groups != "":
			return v
		case isField && (!proxymodel.IsForwarded(fieldName(field)) || t.socket.forwarded):
			return "{header." + fieldName(field) + "}"
		}
		err = cmp.Or(err, fmt.Errorf("a distributor has no placeholder for $%s here", name))
		return ""
	})
	return out, err
}

// fieldName returns the usual spelling of the header field in a variable such as $http_user_agent.
func fieldName(s string) string {
	parts := strings.Split(s, "_")
	for i, p := range parts {
		if p != "" {
			parts[i] = strings.ToUpper(p[:1]) + p[1:]
		}
	}
	return strings.Join(parts, "-")
}
