package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/site"
)

// pageAddress is the default address of the distributor's page.
const pageAddress = "127.0.0.1:9181"

// page returns the rules that forward reading requests to the distributor's own page.
func (t *translator) page(s state, by *line, path site.Path) site.Rules {
	if t.pagePool == "" {
		p := site.Pool{Name: "statistics", At: by.Place}
		p.Servers = []site.Server{{Address: pageAddress}}
		t.pagePool, _ = t.site.AddPool(p)
	}
	a := site.Action{Settings: site.Settings{Pool: t.pagePool, Rewrite: path}, By: by.st, From: s.proxy.notes}
	a.Request = []site.Header{{Op: site.OpSet, Name: "Host", Value: pageAddress}, {Op: site.OpRemove, Name: "Authorization"}}
	if strip, _, ok := path.Prefixes(); ok {
		a.Rewrite, a.StripPrefix = site.Path{}, strip
	}
	reading := site.Test(site.KeyMethod, "", site.Value{Text: "GET"}, site.Value{Text: "HEAD"})
	return site.If(reading, site.Do(a), t.respond(s, nil, site.Answer{Status: 405}))
}

// cosmetic are the settings of the statistics that do not restrict them.
var cosmetic = []string{"enable", "uri", "realm", "refresh", "hide-version", "admin", "auth"}

// statistics replaces HAProxy's statistics by the distributor's page, below the same path.
func (t *translator) statistics(s state, then step) site.Rules {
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
	strip := site.Path{}
	if dir != "/" {
		strip = site.Path{Regexp: site.Value{Match: site.Begins, Text: dir}.Expression() + "(.*)$", To: "/" + site.Group(1)}
	}
	inPage := site.Test(site.KeyPath, "", site.Value{Match: site.Begins, Text: dir})
	entry := site.Action{Settings: site.Settings{Redirect: &site.Redirect{Location: dir, Status: 302}}, By: by.st}
	rules := site.If(inPage, t.page(s, by, strip), site.Do(entry))
	policy, causes := t.statisticsAccess(lines, s)
	if rules = rules.Require(policy, by.st); causes != nil {
		rules = site.CloseFor(causes)
	}
	requested := site.Test(site.KeyPath, "", site.Value{Match: site.Begins, Text: uri})
	if path != uri {
		requested = site.Test(site.KeyHeader, site.Target, site.Value{Match: site.Begins, Text: uri})
	}
	if requested = requested.Or(inPage); s.path.Changed() {
		rules = site.Close(by.st, errors.New("the statistics cannot follow a rewrite"))
		requested = s.path.Test(site.Value{Match: site.Begins, Text: path}).Of(by.st)
	}
	return site.Branch(requested, func() site.Rules { return rules }, func() site.Rules { return then(s) })
}

// statisticsAccess returns the policy for the statistics, or why they are closed.
func (t *translator) statisticsAccess(lines []*line, s state) (p site.Policy, causes []site.Cause) {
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
			causes = append(causes, site.Cause{By: l.st, Err: err})
		}
	}
	if users != nil {
		p.BasicAuth = &site.BasicAuth{Users: users, Realm: site.Realm(cmp.Or(s.proxy.last("stats", "realm").word(2), "HAProxy Statistics"))}
	}
	return p, causes
}
