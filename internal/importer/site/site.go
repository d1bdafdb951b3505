package site

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/importer"
)

// SocketPrefix precedes the path of a Unix socket in a distributor's file.
const SocketPrefix = config.SocketPrefix

// Pair is a key of the distributor's file with its value as YAML.
type Pair struct{ Key, Value string }

// Site is a distributor's configuration in the making.
type Site struct {
	Source    string // file or directory, for the first line
	Top       []Pair // keys of the file itself, such as timeouts
	Listeners []*Listener
	Pools     []*Pool
	Sections  []*Section // in the order of the source
}

// Listener is an address where clients connect, with all of its rules.
type Listener struct {
	Address, Protocol string
	Port              int
	Keys              []Pair
	Rules             Rules
	From              []*Section

	name              string
	request, response []Header // of all rules
}

// Pool is a group of real servers.
type Pool struct {
	Name string
	At   importer.Place // for the order
	Keys []Pair
	From []*Section
}

// Section begins a part of the source.
func (s *Site) Section(at importer.Place, title string) *Section {
	out := &Section{Place: at, Title: title}
	s.Sections = append(s.Sections, out)
	return out
}

// Report returns what became of each statement, in the order of the source.
func (s *Site) Report() importer.Report {
	var out importer.Report
	for _, x := range s.Sections {
		for _, st := range x.Statements {
			if st.Outcome == 0 {
				st.Missing("Drover has no such setting")
			}
			out = append(out, st.Note)
		}
	}
	return out.Compact()
}

// PoolName returns a valid name for a pool that no other has, close to the wanted one.
func (s *Site) PoolName(wanted string) string {
	name := strings.Trim(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-' {
			return r
		}
		return '-'
	}, wanted), "-._")
	if len(name) > 50 {
		name = name[:50]
	}
	if name == "" {
		name = "pool"
	}
	taken := func(n string) bool { return slices.ContainsFunc(s.Pools, func(p *Pool) bool { return p.Name == n }) }
	out := name
	for i := 2; taken(out); i++ {
		out = name + "-" + strconv.Itoa(i)
	}
	return out
}

// words are texts that YAML can take for something else.
var words = []string{"null", "true", "false", "on", "off", "yes", "no", "y", "n"}

// Quote returns a text as a YAML scalar that is valid in a flow list or mapping.
func Quote(s string) string {
	plain := s != "" && !slices.Contains(words, strings.ToLower(s)) && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("/_.-+=;$()", r)
	}) && !strings.ContainsRune("-=", rune(s[0]))
	switch {
	case plain:
		return s
	case strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' || r == 0x7f || r == 0x85 || r == 0x2028 || r == 0x2029 || r == 0xfeff
	}):
		return strconv.Quote(s) // its escapes are also valid in YAML
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

// List returns texts as a flow list, or a single text as a scalar.
func List(texts []string) string {
	if len(texts) == 1 {
		return Quote(texts[0])
	}
	return "[" + join(texts, Quote) + "]"
}

func join(texts []string, f func(string) string) string {
	out := make([]string, len(texts))
	for i, t := range texts {
		out[i] = f(t)
	}
	return strings.Join(out, ", ")
}

// Mapping returns pairs as a mapping in braces.
func Mapping(pairs ...Pair) string {
	var out []string
	for _, p := range pairs {
		if p.Value != "" {
			out = append(out, p.Key+": "+p.Value)
		}
	}
	return "{" + strings.Join(out, ", ") + "}"
}

// headers returns changes of header fields as a mapping, "" for none.
func headers(list []Header) string {
	var set, add, success []Pair
	var remove []string
	for _, h := range list {
		switch h.Op {
		case "set":
			set = slices.DeleteFunc(set, func(p Pair) bool { return strings.EqualFold(p.Key, h.Name) })
			set = append(set, Pair{h.Name, Quote(h.Value)})
		case "add":
			add = addField(add, h)
		case "add_on_success":
			success = addField(success, h)
		case "remove":
			if !slices.ContainsFunc(remove, func(n string) bool { return strings.EqualFold(n, h.Name) }) {
				remove = append(remove, h.Name)
			}
		}
	}
	var out []Pair
	if len(set) > 0 {
		out = append(out, Pair{"set", Mapping(set...)})
	}
	if len(add) > 0 {
		out = append(out, Pair{"add", Mapping(add...)})
	}
	if len(success) > 0 {
		out = append(out, Pair{"add_on_success", Mapping(success...)})
	}
	if len(remove) > 0 {
		out = append(out, Pair{"remove", List(remove)})
	}
	if out == nil {
		return ""
	}
	return Mapping(out...)
}

// addField adds a field to those that are added. Several of a name are a list in one.
func addField(list []Pair, h Header) []Pair {
	i := slices.IndexFunc(list, func(p Pair) bool { return strings.EqualFold(p.Key, h.Name) })
	if i < 0 {
		return append(list, Pair{h.Name, Quote(h.Value)})
	}
	before := strings.TrimSuffix(strings.TrimPrefix(list[i].Value, "'"), "'")
	list[i].Value = Quote(strings.ReplaceAll(before, "''", "'") + ", " + h.Value)
	return list
}

// condition returns a condition as the key of a route.
func (a Atom) condition() Pair {
	switch a.Key {
	case "host":
		return a.hosts()
	case "path":
		var out []string
		for _, v := range a.Values {
			out = append(out, v.path())
		}
		if len(out) == 1 {
			return Pair{"path", out[0]}
		}
		return Pair{"path", "[" + strings.Join(out, ", ") + "]"}
	case "header", "cookie", "query":
		return Pair{a.Key, a.field()}
	}
	texts := make([]string, len(a.Values))
	for i, v := range a.Values {
		if texts[i] = v.Text; v.Match == Below {
			texts[i] = "*." + v.Text
		}
	}
	return Pair{a.Key, List(texts)}
}

// hosts uses the field Host for what the condition host cannot express.
func (a Atom) hosts() Pair {
	var texts, expressions []string
	for _, v := range a.Values {
		switch v.Match {
		case Exact:
			texts = append(texts, v.Text)
			expressions = append(expressions, "^"+quoteMeta(v.Text)+`\.?(:\d+)?$`)
		case Below:
			texts = append(texts, "*."+v.Text)
			expressions = append(expressions, `\.`+quoteMeta(v.Text)+`\.?(:\d+)?$`)
		default:
			e := v.Expression()
			if rest, end := strings.CutSuffix(e, "$"); end && !strings.HasSuffix(rest, `\`) {
				e = rest + `(:\d+)?$`
			}
			expressions = append(expressions, e)
		}
	}
	if len(texts) == len(a.Values) {
		return Pair{"host", List(texts)}
	}
	return Pair{"header", Mapping(Pair{"name", "Host"}, Pair{"regexp", Quote("(?i)" + alternatives(expressions))})}
}

func alternatives(list []string) string {
	if len(list) == 1 {
		return list[0]
	}
	return "(?:" + strings.Join(list, "|") + ")"
}

// path returns a condition on a path, as an expression where the short forms read it in another way.
func (v Value) path() string {
	odd := strings.ContainsAny(v.Text, "%?#;\\*") || strings.Contains(v.Text, "//") || strings.Contains(v.Text+"/", "/./") || strings.Contains(v.Text+"/", "/../") || !strings.HasPrefix(v.Text, "/")
	switch {
	case v.Match == Exact && !odd:
		return Mapping(Pair{"exact", Quote(v.Text)})
	case v.Match == Segments && !odd, v.Match == Begins && v.Text == "/":
		return Quote(v.Text)
	}
	return Mapping(Pair{"regexp", Quote(v.Expression())})
}

func (a Atom) field() string {
	name := Pair{"name", Quote(a.Name)}
	if len(a.Values) != 1 {
		var list []string
		for _, v := range a.Values {
			list = append(list, v.Expression())
		}
		return Mapping(name, Pair{"regexp", Quote(alternatives(list))})
	}
	switch v := a.Values[0]; v.Match {
	case Present:
		return Quote(a.Name)
	case Absent:
		return Mapping(name, Pair{"present", "false"})
	case Exact:
		return Mapping(name, Pair{"exact", Quote(v.Text)})
	case Begins:
		return Mapping(name, Pair{"prefix", Quote(v.Text)})
	default:
		return Mapping(name, Pair{"regexp", Quote(v.Expression())})
	}
}

// order is the order of conditions in a route.
var order = []string{"server_name", "alpn", "host", "path", "method", "client", "header", "cookie", "query", "percent"}

// pairs returns the rule as keys of a route.
func (r *Rule) pairs() []Pair {
	var out []Pair
	several := map[string][]string{}
	for _, a := range slices.SortedStableFunc(slices.Values(r.When), func(a, b Atom) int { return slices.Index(order, a.Key) - slices.Index(order, b.Key) }) {
		p := a.condition()
		if list, again := several[p.Key]; again || !single[p.Key] && p.Key != "alpn" && p.Key != "percent" {
			if !again {
				out = append(out, Pair{Key: p.Key})
			}
			several[p.Key] = append(list, p.Value)
			continue
		}
		out = append(out, p)
	}
	for i := range out {
		if list := several[out[i].Key]; len(list) == 1 {
			out[i].Value = list[0]
		} else if len(list) > 1 {
			out[i].Value = "[" + strings.Join(list, ", ") + "]"
		}
	}
	if r.Not != nil {
		out = append(out, r.exclusions())
	}
	out = append(out, r.Keys...)
	if h := headers(r.Request); h != "" && r.Pool != "" {
		out = append(out, Pair{"request_headers", h})
	}
	if h := headers(r.Response); h != "" {
		out = append(out, Pair{"response_headers", h})
	}
	return append(out, r.action())
}

// exclusions returns the conditions that must not hold.
func (r *Rule) exclusions() Pair {
	var not []string
	for _, a := range r.Not {
		if text := Mapping(a.condition()); !slices.Contains(not, text) {
			not = append(not, text)
		}
	}
	if len(not) == 1 {
		return Pair{"not", not[0]}
	}
	return Pair{"not", "[" + strings.Join(not, ", ") + "]"}
}

// action returns the key for what becomes of a request.
func (r *Rule) action() Pair {
	status := strconv.Itoa(r.Answer)
	switch {
	case r.Pool != "":
		return Pair{"pool", Quote(r.Pool)}
	case r.Redirect != "" && r.Status == 302:
		return Pair{"redirect", Quote(r.Redirect)}
	case r.Redirect != "":
		return Pair{"redirect", Mapping(Pair{"location", Quote(r.Redirect)}, Pair{"status", strconv.Itoa(r.Status)})}
	case r.Body != "" && r.ContentType != "":
		return Pair{"answer", Mapping(Pair{"status", status}, Pair{"body", Quote(r.Body)}, Pair{"content_type", Quote(r.ContentType)})}
	case r.Body != "":
		return Pair{"answer", Mapping(Pair{"status", status}, Pair{"body", Quote(r.Body)})}
	}
	return Pair{"answer", status}
}

func quoteMeta(s string) string {
	return strings.Trim((Value{Match: Exact, Text: s}).Expression(), "^$")
}

func (l *Listener) at() string {
	if strings.Contains(l.Address, ":") {
		return "[" + l.Address + "]:" + strconv.Itoa(l.Port)
	}
	return fmt.Sprintf("%s:%d", l.Address, l.Port)
}
