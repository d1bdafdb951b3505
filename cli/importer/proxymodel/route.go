package proxymodel

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The mappings of a distributor's file that have no counterpart in a Site.
type (
	route struct {
		Name       string   `yaml:"name"`
		Listener   []string `yaml:"listener,one"`
		WithoutTLS bool     `yaml:"without_tls"`
		Conditions
		Not []Conditions `yaml:"not,one"`
		Settings
		Rewrite  *rewrite `yaml:"rewrite"`
		Location *bool    `yaml:"rewrite_location"`
		Changes
		Pool     string    `yaml:"pool"`
		Redirect *Redirect `yaml:"redirect"`
		Answer   *Answer   `yaml:"answer"`
	}
	// Conditions are the conditions of a route.
	Conditions struct {
		ServerName  []string         `yaml:"server_name,one"`
		SpelledName string           `yaml:"server_name_regexp"`
		ALPN        []string         `yaml:"alpn,one"`
		Host        []string         `yaml:"host,one"`
		Path        []pathCondition  `yaml:"path,one"`
		Method      []string         `yaml:"method,one"`
		Client      []string         `yaml:"client,one"`
		Certificate *bool            `yaml:"client_certificate"`
		Header      []fieldCondition `yaml:"header,one"`
		Cookie      []fieldCondition `yaml:"cookie,one"`
		Query       []fieldCondition `yaml:"query,one"`
		Percent     string           `yaml:"percent"`
	}
	pathCondition struct {
		Prefix string `yaml:"prefix,short"`
		Exact  string `yaml:"exact"`
		Regexp string `yaml:"regexp"`
	}
	fieldCondition struct {
		Name    string  `yaml:"name,short"`
		Exact   *string `yaml:"exact"`
		Prefix  string  `yaml:"prefix"`
		Regexp  string  `yaml:"regexp"`
		Present *bool   `yaml:"present"`
	}
	rewrite struct {
		Regexp string `yaml:"regexp"`
		To     string `yaml:"to,short"`
	}
	// Changes are the changes of header fields in a route or listener.
	Changes struct {
		Request  headerRules `yaml:"request_headers"`
		Response headerRules `yaml:"response_headers"`
	}
	headerRules struct {
		Set          Fields   `yaml:"set"`
		Add          Fields   `yaml:"add"`
		AddOnSuccess Fields   `yaml:"add_on_success"`
		Remove       []string `yaml:"remove,one"`
	}
	listener struct {
		Name      string   `yaml:"name"`
		Addresses []string `yaml:"address,one"`
		Port      int      `yaml:"port"`
		Protocol  string   `yaml:"protocol"`
		ListenerSettings
		Policy
		Changes
	}
)

// route returns the rule as a route.
func (r Rule) route() route {
	out := route{Conditions: conditionsOf(r.When), Settings: r.Settings, Pool: r.Pool, Redirect: r.Redirect, Answer: r.Answer}
	for _, a := range mergeAtoms(r.Not) {
		if a.Key == KeyHeader && len(a.Values) == 1 && a.Values[0].Match == Present {
			out.Header = append(out.Header, fieldCondition{Name: a.Name, Present: new(false)})
		} else {
			out.Not = append(out.Not, conditionsOf([]Atom{a}))
		}
	}
	for _, group := range r.Unless {
		out.Not = append(out.Not, conditionsOf(group))
	}
	out.Changes = Changes{rulesOf(r.Request), rulesOf(r.Response)}
	if r.KeepLocation {
		out.Location = new(false)
	}
	if r.Rewrite.Changed() {
		out.Rewrite = &rewrite{r.Rewrite.Regexp, shortGroups(r.Rewrite.To + r.Rewrite.querySuffix())}
	}
	if r.Redirect != nil {
		out.Redirect = &Redirect{shortGroups(r.Redirect.Location), r.Redirect.Status}
		if r.Redirect.Status == 302 {
			out.Redirect.Status = 0
		}
	}
	return out
}

// nextName returns a name that only shows the action of the route. counts has the number of earlier routes for each action.
func (r *route) nextName(counts map[string]int) string {
	action := cmp.Or(r.Pool, "redirect")
	if r.Answer != nil {
		action = "answer"
	}
	counts[action]++
	return action + "-" + strconv.Itoa(counts[action])
}

func (p Path) querySuffix() (out string) {
	if p.Query != "" {
		out = "?" + p.Query
	}
	if p.DropQuery {
		out += "?"
	}
	return out
}

func shortGroups(template string) string { return reference.ReplaceAllString(template, "$$$1") }

// mergeAtoms joins the excluded atoms of each property that takes a list, as a route has at most 100 exclusions.
func mergeAtoms(list []Atom) (out []Atom) {
	for _, a := range list {
		if i := slices.IndexFunc(out, a.sameProperty); i >= 0 && !a.listed() {
			out[i].Values = slices.Concat(out[i].Values, a.Values)
		} else {
			out = append(out, a)
		}
	}
	return out
}

func conditionsOf(atoms []Atom) (c Conditions) {
	lists := map[string]*[]string{KeyServerName: &c.ServerName, "alpn": &c.ALPN, KeyHost: &c.Host, KeyMethod: &c.Method, KeyClient: &c.Client}
	fields := map[string]*[]fieldCondition{KeyHeader: &c.Header, KeyCookie: &c.Cookie, "query": &c.Query}
	for _, a := range atoms {
		switch {
		case a.Key == KeyPath:
			c.Path = pathConditions(a.Values)
		case a.Key == KeyPercent:
			c.Percent = a.Values[0].Text
		case a.Key == KeySpelledName:
			c.SpelledName = cmp.Or(a.expression(), ".")
		case a.Key == KeyCertificate:
			c.Certificate = new(true)
		case fields[a.Key] != nil:
			*fields[a.Key] = append(*fields[a.Key], fieldConditionOf(a))
		case a.Key == KeyHost && slices.ContainsFunc(a.Values, func(v Value) bool { return v.Match != Exact && v.Match != Below }):
			c.Header = append(c.Header, fieldCondition{Name: "Host", Regexp: HostField(Value{Regexp, a.expression()}).Text})
		case lists[a.Key] != nil:
			*lists[a.Key] = a.Texts()
		}
	}
	return c
}

// HostField returns the value for a Host field whose name, without port and trailing dot, matches v in any letter case.
func HostField(v Value) Value {
	return Value{Regexp, "(?i)" + Piece{Start: "^", End: `\.?(?::\d*)?$`, Excluded: ":"}.Embed(v).Expression()}
}

// Texts returns the values as a route lists them.
func (a Atom) Texts() (out []string) {
	seen := map[Value]bool{}
	for _, v := range a.Values {
		if seen[v] {
			continue
		}
		seen[v] = true
		if v.Match == Below {
			v.Text = "*." + v.Text
		}
		out = append(out, v.Text)
	}
	return out
}

func pathConditions(values []Value) (out []pathCondition) {
	for _, v := range values {
		if v.Match == Begins && slices.ContainsFunc(values, func(o Value) bool { return o.Match == Begins && o != v && o.Matches(v.Text) }) {
			continue
		}
		dir, isDir := strings.CutSuffix(v.Text, "/")
		c := pathCondition{Regexp: v.Expression()}
		switch {
		case v.Match == Regexp || !plainPath(v.Text):
		case v.Match == Exact && slices.Contains(values, Value{Begins, v.Text + "/"}):
			continue // the prefix includes it
		case v.Match == Exact:
			c = pathCondition{Exact: v.Text}
		case v.Match == Segments, v.Match == Begins && isDir && (dir == "" || slices.Contains(values, Value{Exact, dir})):
			c = pathCondition{Prefix: v.Text}
		}
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}

func fieldConditionOf(a Atom) fieldCondition {
	c := fieldCondition{Name: a.Name}
	switch v := a.Values[0]; {
	case slices.Contains(a.Values, Value{Match: Present}):
	case len(a.Values) == 1 && v.Match == Absent:
		c.Present = new(false)
	case len(a.Values) == 1 && v.Match == Exact:
		c.Exact = &v.Text
	case len(a.Values) == 1 && v.Match == Begins && v.Text != "":
		c.Prefix = v.Text
	default:
		c.Regexp = a.expression()
	}
	return c
}

func rulesOf(list []Header) (out headerRules) {
	mappings := map[string]*Fields{OpSet: &out.Set, OpAdd: &out.Add, OpAddOnSuccess: &out.AddOnSuccess}
	for _, h := range list {
		if m := mappings[h.Op]; m != nil {
			*m = append(*m, Field{unusedSpelling(*m, h.Name), h.Value})
		} else {
			out.Remove = append(out.Remove, h.Name)
		}
	}
	return out
}

var letter = regexp.MustCompile(`[A-Za-z]`)

// unusedSpelling varies the letter case of a field name, so that a mapping can have several fields with that name.
func unusedSpelling(m Fields, name string) string {
	out := name
	for n := 1; n < 1<<8 && slices.ContainsFunc(m, func(f Field) bool { return f.Name == out }); n++ {
		bits := n << 1
		out = letter.ReplaceAllStringFunc(name, func(c string) string {
			if bits >>= 1; bits&1 == 0 {
				return c
			}
			return string(c[0] ^ 0x20)
		})
	}
	return out
}
