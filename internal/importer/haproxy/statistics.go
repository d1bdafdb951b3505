package haproxy

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/importer/site"
)

// pageAddress is the default address of the distributor's page.
const pageAddress = "127.0.0.1:9181"

// page returns the rule for requests to the distributor's own page and metrics.
func (t *translator) page(by *line) site.Rule {
	const id = "page of the distributor"
	if t.pools[id] == "" {
		t.pools[id] = t.site.PoolName("statistics")
		t.site.Pools = append(t.site.Pools, &site.Pool{Name: t.pools[id], At: by.Place, Keys: []site.Pair{{Key: "real_servers", Value: "['" + pageAddress + "']"}}})
	}
	return site.Rule{Pool: t.pools[id], By: by.st, Request: []site.Header{{Op: "set", Name: "Host", Value: pageAddress}, {Op: "remove", Name: "Authorization"}}}
}

// statistics translates an address that only serves HAProxy's statistics, which the page of the distributor replaces. With a password or TLS, the page is
// behind a route of the distributor itself, whose rules are returned; otherwise, done is set if the address needs no listener.
func (t *translator) statistics(s *section, b bind) (done bool, rules site.Rules) {
	if len(s.all("stats")) == 0 || s.last("default_backend") != nil || len(s.all("use_backend"))+len(s.all("server")) > 0 {
		return false, nil
	}
	var users []string
	realm, uri := "HAProxy Statistics", "/haproxy"
	for _, l := range s.lines {
		if l.word(0) == "http-request" && l.word(2) == "prometheus-exporter" {
			l.st.Done("the page of the distributor has /metrics")
		}
		if l.word(0) != "stats" {
			continue
		}
		switch l.word(1) {
		case "auth":
			name, password, _ := strings.Cut(l.word(2), ":")
			user, why := t.hashed(name, password)
			if why != "" {
				l.st.Missing(why)
				users = append(users, name+":") // which is an error: requests get 501 instead of the page
				continue
			}
			l.st.Done("")
			users = append(users, user)
		case "realm":
			realm = strings.Join(l.words[2:], " ")
			l.st.Done("")
		case "uri":
			uri, _, _ = strings.Cut(l.word(2), "?")
			l.st.Done("the page of the distributor is at /")
		case "admin":
			l.st.Close("the page is read-only: use drover server drain")
		default:
			l.st.Done("the page of the distributor shows it")
		}
	}
	if users == nil && !b.ssl {
		if !slices.ContainsFunc(t.site.Top, func(p site.Pair) bool { return p.Key == "http" }) {
			at := netip.AddrPortFrom(netip.MustParseAddr(b.address), uint16(b.port)).String()
			b.st.Done("the distributor has a page with its statistics at " + at)
			t.site.Top = append(t.site.Top, site.Pair{Key: "http", Value: site.Mapping(site.Pair{Key: "listen", Value: site.Quote(at)})})
		}
		return true, nil
	}
	b.st.Done("the page of the distributor replaces the statistics")
	r := t.page(b.line)
	r.From = []*site.Section{s.notes}
	if users != nil {
		r.Keys = []site.Pair{basicAuth(quotedList(users), realm)}
	}
	rules = site.Rules{r}
	if uri != "/" && strings.HasPrefix(uri, "/") {
		rules = site.Choose(site.If(site.Atom{Key: "path", Values: []site.Value{{Text: uri}}}), site.Rules{{Redirect: "/", Status: 302, From: r.From}}, rules)
	}
	return false, rules
}
