package nginx

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// access is the translation of the directives that accept or refuse clients.
type access struct {
	*leaf
	list       []*directive // allow and deny
	satisfyAny bool
	auth       proxymodel.Policy
	limit      proxymodel.Policy
}

// accessValues returns the texts with variables on which access depends.
func (t *translator) accessValues(s state) string {
	out := values(s.scope, "auth_basic", 0) + values(s.scope, "auth_basic_user_file", 0)
	for _, d := range s.scope.all("limit_req") {
		out += t.zone("limit_req_zone", d.option("zone")).arg(0) + " "
	}
	return out
}

func (l *leaf) access() access {
	a := access{leaf: l, list: l.takeAll("allow", "deny"), satisfyAny: l.take("satisfy").arg(0) == "any"}
	a.auth = proxymodel.Policy{BasicAuth: l.basicAuth(), ForwardAuth: l.forwardAuth()}
	if a.auth.ForwardAuth != nil && l.server.scope.has("if") {
		l.checkServerConditions(l.scope.last("auth_request"))
	}
	a.limit = proxymodel.Policy{RateLimit: l.rateLimit()}
	if a.satisfyAny && a.auth.BasicAuth != nil && a.auth.ForwardAuth != nil {
		l.scope.last("satisfy").st.Approximate("clients need both the password and the approval of the service")
	}
	return a
}

// apply returns the rules that check access, and then continue with the given ones.
func (a access) apply(rules proxymodel.Rules) proxymodel.Rules {
	by := a.statementOf(a.state)
	out := rules.Map(func(x *proxymodel.Action) {
		policy := proxymodel.Policy{BasicAuth: a.auth.BasicAuth, ForwardAuth: a.connectService(x)}
		*x = *proxymodel.Do(*x).Require(policy, by)[0].Action
	})
	if a.list == nil {
		return out.Require(a.limit, by)
	}
	allowed, denied := out, out
	if a.satisfyAny {
		allowed = rules
	}
	if !a.satisfyAny || a.auth.BasicAuth == nil && a.auth.ForwardAuth == nil {
		denied = a.respond(a.state, a.list[len(a.list)-1], proxymodel.Answer{Status: 403})
	}
	for end := len(a.list); end > 0; { // directives of one kind in a row are one condition
		start := end - 1
		for start > 0 && a.list[start-1].name == a.list[start].name {
			start--
		}
		then := allowed
		if a.list[start].name == "deny" {
			then = denied
		}
		out, end = proxymodel.If(a.server.matchesClients(a.list[start:end]), then, out), start
	}
	return out.Require(a.limit, by)
}

// connectService prepares an action for the authentication service, and returns the settings for it. The action removes the fields
// that the service provides; it now copies them instead.
func (a access) connectService(x *proxymodel.Action) *proxymodel.ForwardAuth {
	f := a.auth.ForwardAuth
	if f == nil || x.ForwardAuth != nil && x.ForwardAuth.Pool == f.Pool && x.ForwardAuth.URI == f.URI { // after try_files
		return nil
	}
	out := *f
	out.CopyHeaders = nil
	for _, field := range f.CopyHeaders {
		removal := proxymodel.Header{Op: proxymodel.OpRemove, Name: field[strings.Index(field, ">")+1:]}
		if x.Pool == "" || slices.Contains(x.Request, removal) {
			out.CopyHeaders = append(out.CopyHeaders, field)
			x.Request = slices.DeleteFunc(slices.Clone(x.Request), func(h proxymodel.Header) bool { return h == removal })
		}
	}
	for _, h := range a.forService {
		if !slices.ContainsFunc(x.Request, func(own proxymodel.Header) bool { return own.Op == proxymodel.OpSet && own.Matches(h.Name) }) {
			x.Request = proxymodel.Apply(x.Request, h)
		}
	}
	return &out
}

// matchesClients returns the condition that one of the allow or deny directives matches.
func (s *server) matchesClients(list []*directive) proxymodel.Cond {
	var networks []proxymodel.Value
	unknown := proxymodel.Never
	for _, d := range list {
		switch p, err := proxymodel.ParseNetwork(d.arg(0)); {
		case d.arg(0) == "all":
			return proxymodel.Always
		case err == nil:
			networks = append(networks, proxymodel.Network(p))
		case d.arg(0) != distconf.SocketPrefix:
			unknown = proxymodel.Unknown(d.st, errors.New("not an address or a network"))
		}
	}
	return s.client(proxymodel.Test(proxymodel.KeyClient, "", networks...)).Or(unknown)
}

func (l *leaf) basicAuth() *proxymodel.BasicAuth {
	d, file := l.take("auth_basic"), l.take("auth_basic_user_file")
	realm, path := l.expand(d.arg(0), l.state), l.expand(file.arg(0), l.state)
	switch {
	case d == nil || file == nil || realm == "off": // nginx needs both
		return nil
	case variable.MatchString(realm + path):
		l.fail(d, errors.New("the realm and the file of users cannot depend on the request"))
		return nil
	}
	if proxymodel.Realm(realm) != realm {
		d.st.Differs("a realm has at most 200 ASCII characters, without quotes")
	}
	if unsupportedUsers(l.absolute(path)) {
		file.st.Approximate("a distributor does not start with this file, as it cannot read a line; set the passwords with htpasswd -B")
	}
	return &proxymodel.BasicAuth{UsersFile: l.absolute(path), Realm: proxymodel.Realm(realm)}
}

// unsupportedUsers reports whether a distributor would reject an htpasswd file. The file may exist only on the old host.
func unsupportedUsers(path string) bool {
	content, _ := textfile.ReadFile(path, textfile.MaxFile) // an unreadable file counts as missing
	_, err := passwords.Parse(content)
	return err != nil
}

func (l *leaf) rateLimit() (out *proxymodel.RateLimit) {
	status, dryRun := l.take("limit_req_status"), l.take("limit_req_dry_run")
	if dryRun.arg(0) == "on" {
		dryRun.st.Differs("requests above the limit are not logged")
	}
	for _, d := range l.takeAll("limit_req") {
		zone := l.zone("limit_req_zone", d.option("zone"))
		key := l.expand(zone.arg(0), l.state)
		limit, known := rateKey(key)
		switch {
		case zone != nil && key == "", dryRun.arg(0) == "on": // nothing is limited
			continue
		case !known || out != nil:
			l.fail(d, errors.New("a route has one rate limit, which counts by the client's address or by one header field"))
			continue
		}
		burst, _ := strconv.Atoi(d.option("burst"))
		if status.arg(0) != "429" || burst > 0 && !slices.Contains(d.args, "nodelay") {
			d.st.Approximate("requests above the limit get 429, and none is delayed")
		}
		if limit.Key != "" {
			d.st.Approximate("requests without the field are limited by client, and the limit applies after authentication")
		}
		limit.Rate, limit.Burst, limit.By = strings.Replace(cmp.Or(zone.option("rate"), "1r/s"), "r/", "/", 1), burst+1, zone.st
		out = &limit
	}
	return out
}

var fieldKey = regexp.MustCompile(`^\$\{http_(\w+)\}$`)

// rateKey returns a limit that counts by the key of a zone, and whether there is one.
func rateKey(key string) (proxymodel.RateLimit, bool) {
	if m := fieldKey.FindStringSubmatch(key); m != nil && !proxymodel.IsForwarded(fieldName(m[1])) {
		return proxymodel.RateLimit{Key: "header", Name: fieldName(m[1])}, true
	}
	return proxymodel.RateLimit{}, key == "${remote_addr}"
}
