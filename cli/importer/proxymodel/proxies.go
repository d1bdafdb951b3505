package proxymodel

import (
	"net/http"
	"slices"
	"strings"
)

// Proxies are the trusted proxies of a listener with client_header. The zero value is for other listeners.
type Proxies struct {
	Networks     []string
	ClientHeader string
}

func clientIn(networks ...string) Atom {
	a := Atom{Key: KeyClient}
	for _, n := range networks {
		a.Values = append(a.Values, Value{Text: n})
	}
	return a
}

// validClient matches all requests, unless a trusted proxy reports something other than an address.
func validClient() Atom { return clientIn("0.0.0.0/0", "::/0") }

// FieldCondition adapts a condition on a header field. If only the proxies may send that field, routes do not see it in the requests of
// other clients, so the result is unknown for them.
func (p Proxies) FieldCondition(name string, c Cond) Cond {
	trusted := clientIn(p.Networks...)
	if p.ClientHeader == "" || !strings.EqualFold(name, p.ClientHeader) && !IsForwarded(name) || validClient().implies(trusted) {
		return c
	}
	if !strings.EqualFold(name, p.ClientHeader) { // otherwise the spelling must be the same as in c
		name = p.ClientHeader
	}
	direct := Test(KeyHeader, name, Value{Match: Present}).Or(Test(KeyClient, "", trusted.Values...)).Not()
	return direct.Not().And(c).Or(direct.And(Unknown(nil, ErrForwarded)))
}

// guardInvalidClients rejects a request with an invalid reported address when it reaches a rule on the network of a trusted proxy. The old
// proxy would apply that rule to the address of the connection, which routes do not see.
func guardInvalidClients(l *Listener, rules Rules) (out Rules) {
	if len(l.ForwardedFrom) == 0 {
		return rules
	}
	trusted := clientIn(l.ForwardedFrom...)
	isClient := func(a Atom) bool { return a.Key == KeyClient }
	for _, r := range rules {
		if slices.ContainsFunc(slices.Concat(r.When, r.Not), func(a Atom) bool { return isClient(a) && a.Overlaps(trusted) }) {
			g := refusal(validClient(), http.StatusBadRequest, "A trusted proxy has reported an invalid client address.")[0]
			g.When = slices.DeleteFunc(slices.Clone(r.When), isClient)
			g.Not = append(slices.DeleteFunc(slices.Clone(r.Not), isClient), validClient())
			if isReachable(g, out) {
				out = append(out, g)
			}
		}
		out = append(out, r)
	}
	return out
}
