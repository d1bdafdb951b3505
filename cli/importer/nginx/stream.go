package nginx

import (
	"errors"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// streamListener completes a listener of stream. It returns the reasons to have none.
func (t *translator) streamListener(l *proxymodel.Listener) []proxymodel.Cause {
	x, s := t.socket, t.socket.servers[0]
	pass := own(s.block, "proxy_pass")
	switch {
	case len(x.servers) > 1:
		return []proxymodel.Cause{{By: x.servers[1].st, Err: errors.New("several servers listen on this address")}}
	case x.ssl && s.scope.on("ssl_preread"):
		return []proxymodel.Cause{{By: x.by, Err: errors.New("a listener either terminates TLS or passes it through; remove ssl or ssl_preread")}}
	case pass == nil:
		return []proxymodel.Cause{{By: s.st, Err: errors.New("the server has no proxy_pass")}}
	}
	t.server, t.budget = s, maxSteps
	if x.ssl {
		t.tls(l)
	}
	l.Protocol = proxymodel.TCP
	t.clients(l)
	t.connectionLimit(l)
	if s.causes != nil {
		return s.causes
	}
	preread := s.take("ssl_preread").arg(0) == "on"
	l.Rules = t.connections(pass, state{scope: s.scope, plain: !preread})
	if preread && slices.ContainsFunc(l.Rules, proxymodel.Rule.OnServerName) {
		l.Protocol, l.Plain = proxymodel.TLS, t.connections(pass, state{scope: s.scope, plain: true})
	}
	return nil
}

// connections returns the rules for the connections to a server of stream.
func (t *translator) connections(pass *directive, s state) proxymodel.Rules {
	for _, d := range t.server.takeAll("set") {
		s = s.with(variableName(d.arg(0)), t.expand(d.arg(1), s))
	}
	return t.bind(pass.arg(0), s, func(s state) proxymodel.Rules {
		l := t.newLeaf(s)
		to := target{directive: l.take("proxy_pass"), prefix: "proxy_", scheme: "http", host: t.expand(pass.arg(0), s), stream: true}
		if to.host == "" { // nginx closes the connection
			return proxymodel.Do(proxymodel.Action{Settings: proxymodel.Settings{Answer: &proxymodel.Answer{Status: 502}}})
		}
		if variable.MatchString(to.host) {
			l.fail(pass, errVariableServer)
		}
		check := access{leaf: l, list: l.takeAll("allow", "deny")}
		a := proxymodel.Action{Settings: proxymodel.Settings{Pool: l.pool(to)}, By: pass.st}
		a.Timeouts.Tunnel = l.take("proxy_timeout").timeout()
		return check.apply(l.finish(proxymodel.Do(a)))
	})
}
