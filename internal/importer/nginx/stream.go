package nginx

import (
	"slices"

	"github.com/drover-lb/drover/internal/importer/site"
)

// streamSocket makes a listener whose connections are not decrypted.
func (t *translator) streamSocket(x *socket, l *site.Listener) {
	s := x.servers[0]
	for _, other := range x.servers[1:] {
		other.st.Missing("another server listens there")
	}
	if x.ssl {
		s.st.Missing("connections that are not HTTP cannot be decrypted: the servers have to do it")
		return
	}
	l.Protocol = "tcp"
	if d := s.scope.last("ssl_preread"); d != nil && d.arg(0) == "on" {
		d.st.Done("")
		l.Protocol = "tls"
	}
	if x.proxy {
		t.clients(x, l)
	}
	pass := own(s.block, "proxy_pass")
	if pass == nil {
		s.st.Missing("it has no proxy_pass")
		return
	}
	section := []*site.Section{t.sections[s.directive]}
	t.budget = maxCombinations
	l.Rules = t.bind(pass.arg(0), state{scope: s.scope}, func(st state) site.Rules {
		host := t.expand(pass.arg(0), st)
		if host == "" || variable.MatchString(host) {
			pass.st.Missing("the server depends on the connection in a way that routes cannot express")
			return nil
		}
		pass.st.Done("")
		name, why := t.pool(pass, "http", host, st)
		if why != "" {
			pass.st.Missing(why)
			return nil
		}
		if d := s.scope.last("proxy_protocol"); d != nil && d.arg(0) == "on" {
			d.st.Done("")
			p := t.site.Pools[slices.IndexFunc(t.site.Pools, func(p *site.Pool) bool { return p.Name == name })]
			if !slices.ContainsFunc(p.Keys, func(k site.Pair) bool { return k.Key == "send_proxy" }) {
				p.Keys = append([]site.Pair{{Key: "send_proxy", Value: "v1"}}, p.Keys...)
			}
		}
		if d := s.scope.last("proxy_timeout"); d != nil {
			if !slices.Contains(t.idle, d) {
				t.idle = append(t.idle, d)
			}
		}
		return site.Rules{{Pool: name, From: section}}
	})
	if len(l.Rules) > 0 {
		l.From = section
		t.site.Listeners = append(t.site.Listeners, l)
	}
}
