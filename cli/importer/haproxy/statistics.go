package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// pageAddress is the default address of the distributor's page.
const pageAddress = "127.0.0.1:9181"

// page returns the rules that forward reading requests to the distributor's own page.
func (t *translator) page(s state, by *line, path proxymodel.Path) proxymodel.Rules {
	if t.pagePool == "" {
		p := proxymodel.Pool{Name: "statistics", At: by.Place}
		p.Servers = []proxymodel.Server{{Address: pageAddress}}
		t.pagePool, _ = t.site.AddPool(p)
		t.site.PublishesPage = true
	}
	a := proxymodel.Action{Settings: proxymodel.Settings{Pool: t.pagePool, Rewrite: path}, By: by.st, From: s.proxy.notes}
	a.Request = []proxymodel.Header{{Op: proxymodel.OpSet, Name: "Host", Value: pageAddress}, {Op: proxymodel.OpRemove, Name: "Authorization"}}
	if strip, _, ok := path.Prefixes(); ok {
		a.Rewrite, a.StripPrefix = proxymodel.Path{}, strip
	}
	reading := proxymodel.Test(proxymodel.KeyMethod, "", proxymodel.Value{Text: "GET"}, proxymodel.Value{Text: "HEAD"})
	return proxymodel.If(reading, proxymodel.Do(a), t.respond(s, nil, proxymodel.Answer{Status: 405}))
}

// reduceOpenPages makes the routes without a password ask the page for no more than HAProxy shows.
func (t *translator) reduceOpenPages() {
	if t.pagePool == "" {
		return
	}
	for _, l := range t.site.Listeners {
		l.Rules = l.Rules.Map(func(a *proxymodel.Action) {
			if a.Pool == t.pagePool && a.BasicAuth == nil {
				a.Request = proxymodel.Apply(a.Request, proxymodel.Header{Op: proxymodel.OpSet, Name: httpconf.PublicField, Value: "1"})
			}
		})
	}
}

// cosmetic are the settings of the statistics that do not restrict them.
var cosmetic = []string{"enable", "uri", "realm", "refresh", "hide-version", "admin", "auth"}

// statistics replaces HAProxy's statistics by the distributor's page, below the same path.
func (t *translator) statistics(s state, then step) proxymodel.Rules {
	lines := s.proxy.inherited("stats")
	if lines == nil {
		return then(s)
	}
	uri := cmp.Or(s.proxy.last("stats", "uri").word(2), "/haproxy?stats")
	path, _, _ := strings.Cut(uri, "?")
	dir := strings.TrimSuffix(path, "/") + "/"
	if dir == "/" && uri != "/" { // the page needs paths of its own
		dir = "/haproxy/"
	}
	lines[0].st.Approximate("the distributor's read-only page replaces the statistics, at " + dir)
	by := lines[0]
	strip := proxymodel.Path{}
	if dir != "/" {
		strip = proxymodel.Path{Regexp: proxymodel.Value{Match: proxymodel.Begins, Text: dir}.Expression() + "(.*)$",
			To: "/" + proxymodel.Group(1)}
	}
	inPage := proxymodel.Test(proxymodel.KeyPath, "", proxymodel.Value{Match: proxymodel.Begins, Text: dir})
	redirect := &proxymodel.Redirect{Location: proxymodel.URLText(dir), Status: 302}
	entry := proxymodel.Action{Settings: proxymodel.Settings{Redirect: redirect}, By: by.st}
	rules := proxymodel.If(inPage, t.page(s, by, strip), proxymodel.Do(entry))
	policy, causes := t.statisticsAccess(lines, s)
	if rules = rules.Require(policy, by.st); causes != nil {
		rules = proxymodel.CloseFor(causes)
	}
	requested := proxymodel.Test(proxymodel.KeyPath, "", proxymodel.Value{Match: proxymodel.Begins, Text: uri})
	if path != uri {
		requested = proxymodel.Test(proxymodel.KeyHeader, proxymodel.Target, proxymodel.Value{Match: proxymodel.Begins, Text: uri})
	}
	if requested = requested.Or(inPage); s.path.Changed() {
		rules = proxymodel.Close(by.st, errors.New("the statistics cannot follow a rewrite"))
		requested = s.path.Test(proxymodel.Value{Match: proxymodel.Begins, Text: path}).Of(by.st)
	}
	return proxymodel.Branch(requested, func() proxymodel.Rules { return rules }, func() proxymodel.Rules { return then(s) })
}

// statisticsAccess returns the policy for the statistics, or why they are closed.
func (t *translator) statisticsAccess(lines []*line, s state) (p proxymodel.Policy, causes []proxymodel.Cause) {
	var users []string
	for _, l := range lines {
		l.done()
		err := l.err
		if name, password, _ := strings.Cut(l.word(2), ":"); l.word(1) == "auth" && err == nil {
			var user string
			user, err = t.hashed(name, password)
			users = append(users, user)
		} else if !slices.Contains(cosmetic, l.word(1)) && !strings.HasPrefix(l.word(1), "show-") {
			err = errors.New("the distributor's page cannot be restricted in this way")
		} else if !slices.Contains([]string{"enable", "uri", "realm"}, l.word(1)) {
			l.st.Differs(differing["stats"])
		}
		if err != nil {
			causes = append(causes, proxymodel.Cause{By: l.st, Err: err})
		}
	}
	if users != nil {
		p.BasicAuth = &proxymodel.BasicAuth{Users: users, Realm: proxymodel.Realm(cmp.Or(s.proxy.last("stats", "realm").word(2),
			"HAProxy Statistics"))}
	}
	return p, causes
}
