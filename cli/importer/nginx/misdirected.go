package nginx

import (
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// maxListedNames limits the names of a port that the routes of each server with client certificates list.
const maxListedNames = 100

// refuseMisdirected returns the rules of a server with client certificates. nginx responds with 421 if the handshake has selected one of
// several servers by name, and the request is for another name.
func (t *translator) refuseMisdirected(s *server, rules proxymodel.Rules) proxymodel.Rules {
	if !s.verifies || len(t.socket.servers) == 1 {
		return rules
	}
	by := s.scope.last("ssl_verify_client")
	selected := t.socket.selectedByName()
	if t.socket.namesDiffer != "" {
		by.st.Approximate(t.socket.namesDiffer)
	}
	refusal := proxymodel.Do(proxymodel.Action{Settings: proxymodel.Settings{Answer: &proxymodel.Answer{Status: 421}}, By: by.st,
		From: s.section})
	names, _ := s.serverNames()
	exact := slices.DeleteFunc(slices.Clone(names), func(v proxymodel.Value) bool { return v.Match != proxymodel.Exact })
	wildcards := slices.DeleteFunc(names, func(v proxymodel.Value) bool { return v.Match == proxymodel.Exact })
	if len(wildcards) > 0 {
		by.st.Approximate("a request does not get 421 for another host than in its TLS handshake if a wildcard of the server has that name")
	}
	refuse := func(host proxymodel.Cond, allowed ...proxymodel.Value) {
		other := proxymodel.Test(proxymodel.KeyServerName, "", allowed...).Not()
		rules = proxymodel.If(host.And(selected).And(other).Of(by.st), refusal, rules)
	}
	refuse(testHost(exact...).Not(), wildcards...)
	for _, name := range slices.Backward(exact) {
		refuse(testHost(name), name)
	}
	return rules
}

// selectedByName returns the condition that the name in the TLS handshake is that of a server. It sets namesDiffer if that is inexact.
func (x *socket) selectedByName() proxymodel.Cond {
	if x.selected != nil {
		return *x.selected
	}
	var all []proxymodel.Value
	complete := true
	for _, s := range x.servers {
		names, _ := s.serverNames()
		all = append(all, names...)
		complete = complete && !slices.ContainsFunc(s.names, func(name string) bool {
			match := hostValues(name)[0].Match
			return match == proxymodel.Regexp || match == proxymodel.Begins
		})
	}
	x.selected = new(proxymodel.Test(proxymodel.KeyServerName, "", all...))
	if !complete || len(all) > maxListedNames {
		x.selected = new(proxymodel.Test(proxymodel.KeySpelledName, "", proxymodel.Value{Match: proxymodel.Present}))
		x.namesDiffer = "a request gets 421 unless its host is the name in its TLS handshake, and a whole name or wildcard of the server"
	}
	return *x.selected
}
