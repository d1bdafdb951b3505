package distconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// tlsTraps warns about a route whose TLS settings are valid, but cannot work as intended. listeners are those where it can match.
func (rd *reader) tlsTraps(r *Route, listeners []int, pos conf.Pos, place string) {
	requested, https := false, false
	for _, i := range listeners {
		l := &rd.file.Listeners[i]
		requested = requested || l.ClientAuth != nil || l.HostAuth != nil
		https = https || l.Protocol == HTTPS
		if l.Protocol == TCP && l.TerminatesTLS() {
			rd.decryptedTraps(r, l, pos, place)
		}
		if l.ACME == nil || len(l.Certificates) > 0 {
			continue
		}
		for _, h := range slices.Concat(r.Hosts, r.ServerNames) {
			if h.Wildcard && !slices.ContainsFunc(l.ACME.Names, func(name string) bool { return h.covers(Host{Name: name}) }) {
				rd.warn(pos, place, "listener %s obtains no certificate for %s, so its clients get the certificate of another name: "+
					"add dns to acme, or list the names in acme: names", l.Name, h)
			}
		}
	}
	if https && len(r.ServerNames) > 0 && len(r.Hosts) == 0 && !slices.ContainsFunc(listeners, rd.file.passesTLS) {
		rd.warn(pos, place, "server_name applies to a connection, which browsers reuse for all names in its certificate: "+
			"use host to route the requests of an https listener")
	}
	if r.Certificate != nil && !r.Certificate.Absent && !requested {
		rd.warn(pos, place, "can never match: client_certificate requires a listener with client_auth")
	}
}

// decryptedTraps warns about protection that a route would have on an https listener, but lacks on a tcp listener that terminates TLS.
func (rd *reader) decryptedTraps(r *Route, l *Listener, pos conf.Pos, place string) {
	if p := &rd.file.Pools[r.Pool]; p.TLS != nil {
		rd.warn(pos, place, "connections of listener %s reach pool %s without TLS, because its protocol only applies to HTTP: "+
			"use a tls listener to keep them encrypted", l.Name, p.Name)
	}
	if l.HostAuth != nil && l.ClientAuth == nil && r.Certificate == nil && len(r.ServerNames) == 0 && r.ServerNameRegexp == nil {
		rd.warn(pos, place, "clients of listener %s need no certificate if they send another name than the hosts of client_auth: "+
			"add server_name or client_certificate to the route", l.Name)
	}
}

func (f *File) passesTLS(listener int) bool { return f.Listeners[listener].Protocol == TLS }
