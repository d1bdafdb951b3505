package distconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// rawConditions are the conditions that can be negated.
type rawConditions struct {
	Client     conf.List           `yaml:"client"`
	ServerName conf.List           `yaml:"server_name"`
	ALPN       conf.List           `yaml:"alpn"`
	Host       conf.List           `yaml:"host"`
	Path       oneOrMore[rawPath]  `yaml:"path"`
	Method     conf.List           `yaml:"method"`
	Header     oneOrMore[rawField] `yaml:"header"`
	Cookie     oneOrMore[rawField] `yaml:"cookie"`
	Query      oneOrMore[rawField] `yaml:"query"`

	ClientCertificate conf.At[rawCertificateCondition] `yaml:"client_certificate"`
	ServerNameRegexp  conf.Value                       `yaml:"server_name_regexp"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// route returns the conditions as those of a route.
func (w *rawConditions) route() *rawRoute {
	return &rawRoute{Client: w.Client, ServerName: w.ServerName, ALPN: w.ALPN, Host: w.Host, Path: w.Path, Method: w.Method,
		Header: w.Header, Cookie: w.Cookie, Query: w.Query, ClientCertificate: w.ClientCertificate, ServerNameRegexp: w.ServerNameRegexp,
		Empty: w.Empty}
}

// maxNot is the maximum number of groups in the not condition of a route.
const maxNot = 100

// not reads the groups of conditions that must not hold.
func (x *routeReader) not() {
	if n := len(x.raw.Not); n > maxNot {
		x.r.Errorf(x.raw.Not[0].Pos, "not", "%d groups are too many: must be at most %d", n, maxNot)
		return
	}
	for i := range x.raw.Not {
		w := &x.raw.Not[i].V
		group := routeReader{reader: x.reader, r: x.r.In("not"), raw: w.route()}
		group.connection()
		group.request()
		if len(x.file.Conditions(&group.out))+len(w.Empty) == 0 && !x.r.Stopped() {
			group.r.Errorf(x.raw.Not[i].Pos, "", "requires a condition, such as {client: 10.0.0.0/8}")
		}
		x.out.Not = append(x.out.Not, &group.out)
	}
}

// excludes reports whether b excludes everything that a excludes.
func excludes(a, b []*Route) bool {
	for _, x := range a {
		if !slices.ContainsFunc(b, func(y *Route) bool { return y.hides(x) }) {
			return false
		}
	}
	return true
}
