package distconf

import (
	"slices"
	"strings"
)

// checkTLS reports the TLS settings that cannot work as intended, and closes the routes that they were meant to protect.
func (s *survey) checkTLS() {
	f := s.file
	forRequests := make([]bool, len(f.Pools))
	f.policyPools(func(pool int) { forRequests[pool] = true })
	for i := range f.Routes {
		if r := &f.Routes[i]; r.Pool >= 0 && slices.ContainsFunc(s.reached[i], func(l int) bool { return f.Listeners[l].Protocol.Requests() }) {
			forRequests[r.Pool] = true
		}
	}
	for i := range f.Routes {
		if len(s.reached[i]) == 0 || s.origins[i].closure {
			continue
		}
		s.warnOfNames(i)
		s.checkCertificateCondition(i)
		for _, l := range s.reached[i] {
			if pool := f.Routes[i].Pool; pool >= 0 && f.Listeners[l].Protocol == TCP {
				s.checkEncryption(i, l, forRequests[pool])
			}
		}
	}
	for l := range f.Listeners {
		if at := &f.Listeners[l]; at.Protocol == TCP && !at.requiresCertificate("") {
			s.checkOtherNames(l)
		}
	}
}

// warnOfNames warns about host names and server names that do not work as they seem to.
func (s *survey) warnOfNames(i int) {
	f, from := s.file, &s.origins[i]
	r, https := &f.Routes[i], false
	for _, l := range s.open[i] {
		at := &f.Listeners[l]
		https = https || at.Protocol == HTTPS
		if at.ACME == nil || len(at.Certificates) > 0 {
			continue
		}
		for _, h := range slices.Concat(r.Hosts, r.ServerNames) {
			if h.Wildcard && !slices.ContainsFunc(at.ACME.Names, func(name string) bool { return h.covers(Host{Name: name}) }) {
				s.warn(from.pos, from.place, "listener %s obtains no certificate for %s, so its clients get the certificate of another name: "+
					"add dns to acme, or list the names in acme: names", at.Name, h)
			}
		}
	}
	byConnection := len(r.ServerNames) > 0 && len(r.Hosts) == 0
	if https && byConnection && !slices.ContainsFunc(s.open[i], f.passesTLS) {
		s.warn(from.pos, from.place, "server_name applies to a connection, which browsers reuse for all names in its certificate: "+
			"use host to route the requests of an https listener")
	}
}

func (f *File) passesTLS(listener int) bool { return f.Listeners[listener].Protocol == TLS }

// checkCertificateCondition reports a route that needs a client certificate, although none of its listeners requests one.
func (s *survey) checkCertificateCondition(i int) {
	f := s.file
	r := &f.Routes[i]
	requests := func(l int) bool { return f.Listeners[l].ClientAuth != nil || f.Listeners[l].HostAuth != nil }
	if r.Certificate == nil || r.Certificate.Absent || slices.ContainsFunc(s.open[i], requests) {
		return
	}
	s.unenforceable(i, "can never match: client_certificate requires a listener with client_auth")
	meant := *r
	meant.Certificate = nil
	if meant.hasPlace() {
		s.closeMeant(i, &meant, nil, s.open[i], s.origins[i])
	}
}

// checkEncryption reports a pool with TLS behind a tcp listener, which only forwards bytes. Unless that listener terminates TLS, its
// clients may encrypt their connections themselves, so it is enough that the settings apply to requests or checks.
func (s *survey) checkEncryption(i, listener int, forRequests bool) {
	l, p := &s.file.Listeners[listener], &s.file.Pools[s.file.Routes[i].Pool]
	if p.TLS == nil {
		return
	}
	if otherUse := forRequests || len(p.Checks) > 0 || p.TLS.Insecure; otherUse && !l.TerminatesTLS() {
		return
	}
	s.unenforceable(i, "connections of listener %s would reach pool %s without TLS, because its protocol only applies to HTTP: "+
		"use a tls listener to keep them encrypted, or a pool without protocol and tls", l.Name, p.Name)
	s.closeRoute(i, []int{listener})
}

// checkOtherNames reports the routes of a tcp listener through which a client without a certificate reaches the servers of a host of
// client_auth, by sending another server name or none.
func (s *survey) checkOtherNames(listener int) {
	f := s.file
	l := &f.Listeners[listener]
	hosts := l.CertificateHosts()
	if len(hosts) == 0 {
		return
	}
	var routes, pools []int // those that connections reach, and those that get the connections for the hosts
	for i := range f.Routes {
		if slices.Contains(s.reached[i], listener) {
			routes = append(routes, i)
		}
	}
	for _, h := range hosts {
		pools = append(pools, f.poolsOfName(routes, h)...)
	}
	slices.Sort(pools)
	pools = slices.Compact(pools)
	for k, i := range routes {
		r := &f.Routes[i]
		if !l.admitsOtherNames(r) || !slices.ContainsFunc(pools, func(p int) bool { return f.sharesServers(p, r.Pool) }) {
			continue
		}
		others := *r
		others.Certificate = &CertificateCondition{Absent: true}
		others.Not = append(slices.Clip(r.Not), &Route{ServerNames: hosts, Percent: 100})
		if slices.ContainsFunc(routes[:k], func(j int) bool { return f.Routes[j].hides(&others) }) {
			continue
		}
		s.unenforceable(i, "clients of listener %s would need no certificate if they sent another name than the hosts of client_auth: "+
			"add server_name or client_certificate to the route", l.Name)
		s.closeBefore(i, &others, []int{listener}, s.origins[i])
	}
}

// poolsOfName returns the pools to which some routes may send the connections for a server name.
func (f *File) poolsOfName(routes []int, h Host) (pools []int) {
	all := &Route{ServerNames: []Host{h}, Percent: 100}
	for _, i := range routes {
		r := &f.Routes[i]
		overlaps := func(name Host) bool { return name.covers(h) || h.covers(name) }
		if len(r.ServerNames) > 0 && !slices.ContainsFunc(r.ServerNames, overlaps) {
			continue
		}
		if r.ServerNameRegexp != nil && !r.ServerNameRegexp.MatchString(h.example()) {
			continue
		}
		pools = append(pools, r.Pool)
		rest := *r
		rest.ServerNameRegexp, rest.Certificate = nil, nil
		if rest.hides(all) {
			break
		}
	}
	return pools
}

// example returns a name that matches h, and that no file lists.
func (h Host) example() string {
	if h.Wildcard {
		return "any--other." + h.Name
	}
	return h.Name
}

// admitsOtherNames reports whether a route matches connections without a certificate whose server names it does not list.
func (l *Listener) admitsOtherNames(r *Route) bool {
	if r.Certificate != nil && !r.Certificate.Absent {
		return false
	}
	if len(r.ServerNames) > 0 {
		return slices.ContainsFunc(r.ServerNames, func(h Host) bool { return h.Wildcard && !l.requiresCertificate(h.example()) })
	}
	if r.ServerNameRegexp == nil {
		return true
	}
	return slices.ContainsFunc(l.CertificateHosts(), func(h Host) bool {
		name := h.example()
		_, domain, _ := strings.Cut(name, ".")
		return slices.ContainsFunc([]string{"x" + name, "x." + name, name + "x", "any--other." + domain}, func(other string) bool {
			return r.ServerNameRegexp.MatchString(other) && !l.requiresCertificate(other)
		})
	})
}
