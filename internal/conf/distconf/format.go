package distconf

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf/secrets"
)

// Condition is a condition of a route in a readable form.
type Condition struct {
	Key   string // key in the configuration file
	Value string // the expected value
}

// String returns key=value.
func (c Condition) String() string { return c.Key + "=" + c.Value }

// Conditions returns the conditions of a route in the order of the reference file.
func (f *File) Conditions(r *Route) (out []Condition) {
	return f.conditions(r, func(_ string, x Field) Field { return x })
}

// withoutSecret returns a condition of the key header, cookie or query without its secret.
func withoutSecret(key string, f Field) Field {
	if name := map[Match]string{Exact: "exact", Prefix: "prefix", Regexp: "regexp"}[f.Match]; name != "" {
		f.Value = secrets.HideValue("routes."+key+"."+name, f.Value)
	}
	return f
}

// conditions is like [File.Conditions], but shows the results of shown instead of the conditions on fields.
func (f *File) conditions(r *Route, shown func(key string, f Field) Field) (out []Condition) {
	add := func(key string, values []string) {
		if len(values) > 0 {
			out = append(out, Condition{key, strings.Join(values, ",")})
		}
	}
	add("listener", texts(r.Listeners, func(i *int) string { return f.Listeners[*i].Name }))
	add("client", texts(r.Clients, str))
	add("server_name", texts(r.ServerNames, str))
	if r.ServerNameRegexp != nil {
		add("server_name_regexp", []string{strings.TrimPrefix(r.ServerNameRegexp.String(), "(?s)")})
	}
	add("alpn", r.ALPN)
	if r.WithoutTLS {
		add("without_tls", []string{"true"})
	}
	add("host", texts(r.Hosts, str))
	add("path", texts(r.Paths, str))
	add("method", r.Methods)
	for _, x := range []struct {
		key  string
		list []Field
	}{{"header", r.Headers}, {"cookie", r.Cookies}, {"query", r.Queries}} {
		for i := range x.list {
			add(x.key, []string{shown(x.key, x.list[i]).String()})
		}
	}
	if r.Certificate != nil {
		add("client_certificate", []string{r.Certificate.String()})
	}
	for _, n := range r.Not {
		add("not", []string{strings.Join(texts(f.conditions(n, shown), str), " and ")})
	}
	if r.Percent < 100 {
		add("percent", []string{strconv.FormatFloat(r.Percent, 'g', -1, 64)})
	}
	return out
}

func texts[T any](list []T, text func(*T) string) (out []string) {
	for i := range list {
		out = append(out, text(&list[i]))
	}
	return out
}

func str[T fmt.Stringer](v *T) string { return (*v).String() }

// String returns a short form of the condition: a prefix is unchanged, "=" marks an exact path, "~" a regular expression.
func (p Path) String() string {
	switch p.Match {
	case Exact:
		return "=" + p.Value
	case Regexp:
		return "~" + p.Value
	}
	if p.Value == "" {
		return "/"
	}
	return p.Value
}

// String returns a short form of the condition, with the same marks as for paths. "!" marks a name that must be absent.
func (f Field) String() string {
	switch f.Match {
	case Absent:
		return "!" + f.Name
	case Exact:
		return f.Name + "=" + f.Value
	case Prefix:
		return f.Name + "=" + f.Value + "*"
	case Regexp:
		return f.Name + "~" + f.Value
	}
	return f.Name
}

// maxRouteName is the maximum length in bytes of names that are derived from conditions.
const maxRouteName = 100

// conditionName returns the default name of a route. It consists of the conditions, so that metrics and logs keep the name when other
// routes are inserted before it. It is public, so it has no secrets.
func (f *File) conditionName(r *Route) string {
	s := strings.Join(texts(f.conditions(r, withoutSecret), str), " ")
	if s == "" {
		s = "default"
	}
	if len(s) > maxRouteName {
		s = strings.ToValidUTF8(s[:maxRouteName], "") + "..."
	}
	return s
}
