package distconf

import (
	"cmp"
	"fmt"
	"slices"
)

// Rejects reports whether the route responds with a 4xx status.
func (r *Route) Rejects() bool { return r.Answer != nil && r.Answer.Status/100 == 4 }

// Blocks reports whether the route rejects clients by the attributes of their connections, so that it also applies to tcp and tls
// listeners. A route without any condition does not: files use it for unknown hosts, often before their routes for connections.
func (r *Route) Blocks() bool {
	conditional := len(r.Listeners)+len(r.Clients)+len(r.Not) > 0 || r.ofTLS() || r.Certificate != nil
	return r.Rejects() && conditional
}

// Protects reports whether the route itself rejects requests, authenticates them, or limits their rate.
func (r *Route) Protects() bool {
	return r.Rejects() || r.Policy.authenticates() || r.Policy.limitsRate()
}

// restricts reports whether the route decides who may reach something. A rejection without a condition is only the default response.
func (r *Route) restricts() bool {
	if r.Rejects() {
		return r.hasPlace() || r.hasIdentity() || len(r.Not)+len(r.Headers)+len(r.Cookies)+len(r.Queries)+len(r.ALPN) > 0
	}
	return r.Protects() || r.hasIdentity()
}

// hasPlace reports whether the route has a condition on what is requested.
func (r *Route) hasPlace() bool {
	return len(r.Hosts)+len(r.Paths)+len(r.Methods)+len(r.ServerNames) > 0 || r.ServerNameRegexp != nil
}

// hasIdentity reports whether the route has a condition on who the client is.
func (r *Route) hasIdentity() bool {
	return len(r.Clients) > 0 || r.Certificate != nil || slices.ContainsFunc(r.Not, (*Route).hasIdentity)
}

// sameIdentity reports whether r, which hides other, admits no other clients.
func (r *Route) sameIdentity(other *Route) bool {
	not := slices.DeleteFunc(slices.Clone(other.Not), func(n *Route) bool { return !n.hasIdentity() })
	return covers(other.Clients, r.Clients, prefixCovers) && other.Certificate.covers(r.Certificate) && excludes(not, r.Not)
}

// The methods of Policy accept nil.

func (p *Policy) needsPassword() bool {
	return p != nil && p.BasicAuth != nil && p.BasicAuth.Required()
}
func (p *Policy) needsApproval() bool {
	return p != nil && p.ForwardAuth != nil && p.ForwardAuth.Pool >= 0
}
func (p *Policy) authenticates() bool { return p.needsPassword() || p.needsApproval() }
func (p *Policy) limitsRate() bool    { return p != nil && p.RateLimit != nil && p.RateLimit.Interval > 0 }
func (p *Policy) limitsBody() bool    { return p != nil && p.MaxBody != nil && *p.MaxBody > 0 }

// policyOf returns the settings that apply to the requests of a route at the listener.
func (l *Listener) policyOf(r *Route) (p Policy) {
	for _, from := range [...]*Policy{r.Policy, l.Policy} {
		if from != nil {
			p = Policy{cmp.Or(p.BasicAuth, from.BasicAuth), cmp.Or(p.ForwardAuth, from.ForwardAuth), cmp.Or(p.RateLimit, from.RateLimit),
				cmp.Or(p.MaxBody, from.MaxBody)}
		}
	}
	return p
}

// Evades reports whether a request that takes a route reaches a server without a check of access that the route meant would make.
func (l *Listener) Evades(taken, meant *Route) bool {
	if taken.Pool < 0 || meant.Rejects() {
		return taken.Pool >= 0
	}
	have, want := l.policyOf(taken), l.policyOf(meant)
	return !have.checksUsersOf(&want) || !have.asksServiceOf(&want)
}

// EvadesLimits is like [Listener.Evades] for the limits on rates and bodies.
func (l *Listener) EvadesLimits(taken, meant *Route) bool {
	have, want := l.policyOf(taken), l.policyOf(meant)
	return taken.Pool >= 0 && !have.keepsLimitsOf(&want)
}

// ChangesPath reports whether the servers of the route can get another path than the client has sent.
func (r *Route) ChangesPath() bool {
	return r.StripPrefix != "" || r.AddPrefix != "" || r.Rewrites != nil
}

func (p *Policy) checksUsersOf(want *Policy) bool {
	if !want.needsPassword() || !p.needsPassword() {
		return !want.needsPassword()
	}
	return p.BasicAuth.UsersFile == want.BasicAuth.UsersFile && p.BasicAuth.Users == want.BasicAuth.Users
}

func (p *Policy) asksServiceOf(want *Policy) bool {
	if !want.needsApproval() || !p.needsApproval() {
		return !want.needsApproval()
	}
	return p.ForwardAuth.Pool == want.ForwardAuth.Pool && p.ForwardAuth.URI == want.ForwardAuth.URI
}

func (p *Policy) keepsLimitsOf(want *Policy) bool {
	rate := !want.limitsRate() || (p.limitsRate() && p.RateLimit.Interval >= want.RateLimit.Interval)
	body := !want.limitsBody() || (p.limitsBody() && *p.MaxBody <= *want.MaxBody)
	return rate && body
}

// requiresCertificate reports whether a handshake with a server name needs a client certificate.
func (l *Listener) requiresCertificate(name string) bool {
	auth := l.ClientAuthFor([]byte(name))
	return auth != nil && !auth.Optional
}

// CertificateHosts returns the hosts of client_auth whose clients need a certificate.
func (l *Listener) CertificateHosts() (out []Host) {
	for i := range l.HostAuth {
		if !l.HostAuth[i].Optional {
			out = append(out, l.HostAuth[i].Hosts...)
		}
	}
	return out
}

// RestrictsPaths reports whether access through a listener depends on the path of a request.
func (f *File) RestrictsPaths(listener int) bool {
	l := &f.Listeners[listener]
	exceptions := false      // an earlier route forwards some paths
	partly := map[int]bool{} // the pools that only get some paths
	for i := range f.Routes {
		r := &f.Routes[i]
		if !f.Fits(r, listener) {
			continue
		}
		if p := l.policyOf(r); p.needsApproval() || slices.ContainsFunc(r.Not, (*Route).testsPath) { // the service may decide by the path
			return true
		}
		differs := r.Rejects() || r.Policy != nil || r.hasIdentity()
		if differs && (r.testsPath() || exceptions) {
			return true
		}
		switch {
		case r.Pool < 0:
		case r.testsPath():
			exceptions, partly[r.Pool] = true, true
		case len(r.Hosts)+len(r.ServerNames) == 0: // the paths only select a pool
			clear(partly)
		default:
			delete(partly, r.Pool)
		}
	}
	return len(partly) > 0
}

func (r *Route) testsPath() bool {
	return len(r.Paths) > 0 || slices.ContainsFunc(r.Headers, func(h Field) bool { return h.Name == ":path" })
}

// sharesServers reports whether the same application may be behind two pools.
func (f *File) sharesServers(i, j int) bool {
	if i < 0 || j < 0 || i == j {
		return i >= 0 && i == j
	}
	endpoints := func(p *Pool) (out []string) {
		for k := range p.Servers {
			out = append(out, p.Servers[k].Endpoint().String())
		}
		for k := range p.Names {
			out = append(out, fmt.Sprint(p.Names[k].Host, ":", p.Names[k].Address.Port()))
		}
		slices.Sort(out)
		return out
	}
	known := endpoints(&f.Pools[i])
	return slices.ContainsFunc(endpoints(&f.Pools[j]), func(e string) bool {
		_, found := slices.BinarySearch(known, e)
		return found
	})
}
