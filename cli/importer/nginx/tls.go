package nginx

import (
	"errors"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// tls translates the TLS settings of all servers of a socket.
func (t *translator) tls(l *proxymodel.Listener) {
	x := t.socket
	l.Protocol = proxymodel.HTTPS
	seen := map[proxymodel.Certificate]bool{}
	for _, s := range slices.Concat([]*server{x.defaultServer}, x.servers) {
		t.certificates(s, l, seen)
		t.stapling(s)
		t.versions(s, l)
	}
	if l.Certificates == nil {
		x.by.Approximate("the configuration names no certificate: replace fullchain.pem and privkey.pem")
		l.Certificates = []proxymodel.Certificate{{Cert: "fullchain.pem", Key: "privkey.pem"}}
	}
	t.clientAuth(l)
}

func (t *translator) certificates(s *server, l *proxymodel.Listener, seen map[proxymodel.Certificate]bool) {
	certs, keys := s.takeAll("ssl_certificate"), s.takeAll("ssl_certificate_key")
	for i, c := range certs {
		if i >= len(keys) || strings.Contains(c.arg(0)+keys[i].arg(0), "$") || strings.HasPrefix(keys[i].arg(0), "data:") {
			c.st.Omit("clients get another certificate: list the files of this one and of its key in certificates")
			continue
		}
		pair := proxymodel.Certificate{Cert: t.absolute(c.arg(0)), Key: t.absolute(keys[i].arg(0))}
		proxymodel.NoteRenewal(pair.Cert, c.st)
		if len(l.Certificates) > 0 && pair != l.Certificates[0] {
			proxymodel.NoteSelection(pair.Cert, c.st, s.names...)
		}
		if !seen[pair] {
			seen[pair], l.Certificates = true, append(l.Certificates, pair)
		}
	}
}

// versions translates ssl_protocols. The listener requires TLS 1.3 if any of its servers does.
func (t *translator) versions(s *server, l *proxymodel.Listener) {
	d := s.take("ssl_protocols")
	switch {
	case d == nil:
	case slices.Equal(d.args, []string{"TLSv1.3"}):
		l.MinTLSVersion = "1.3"
		if slices.ContainsFunc(t.socket.servers, func(o *server) bool { return !slices.Equal(o.scope.last(d.name).arguments(), d.args) }) {
			d.st.Approximate("all servers on the port now require TLS 1.3")
		}
	case slices.ContainsFunc(d.args, func(v string) bool { return v != "TLSv1.2" && v != "TLSv1.3" }):
		d.st.Approximate("only TLS 1.2 and 1.3 are accepted; min_tls_version allows older versions")
	case !slices.Contains(d.args, "TLSv1.3"):
		d.st.Approximate("TLS 1.3 is accepted, too")
	}
}

// stapling translates ssl_stapling, which has no effect for certificates without an OCSP responder, such as Let's Encrypt's.
func (t *translator) stapling(s *server) {
	if d := s.take("ssl_stapling"); d.arg(0) == "on" {
		for _, c := range s.scope.all("ssl_certificate") {
			if path := t.absolute(c.arg(0)); !strings.Contains(path, "/letsencrypt/") && !lacksResponder(path) {
				d.st.Approximate("no OCSP responses are sent: clients ask the authority, or skip the check")
			}
		}
	}
}

// lacksResponder reports whether the certificate in a file is known to have no OCSP responder.
func lacksResponder(path string) bool {
	c := proxymodel.ReadCertificate(path)
	return c != nil && len(c.OCSPServer) == 0
}

// clientAuth translates ssl_verify_client. Routes refuse requests without a certificate, unless all servers require one.
func (t *translator) clientAuth(l *proxymodel.Listener) {
	x := t.socket
	byServer := map[*server][2]string{} // the files of authorities and revocation lists
	var authorities [][2]string
	for _, s := range x.servers {
		if ca := t.authority(s); ca != "" {
			byServer[s], s.verifies = [2]string{ca, t.revocationLists(s)}, true
			authorities = append(authorities, byServer[s])
		}
	}
	authorities = slices.Compact(authorities)
	if len(authorities) == 1 && len(byServer) == len(x.servers) {
		l.ClientAuth = []proxymodel.ClientAuth{{CA: authorities[0][0], CRL: authorities[0][1], Mode: "optional"}}
		if !slices.ContainsFunc(x.servers, func(s *server) bool { return s.needCertificate == nil }) {
			l.ClientAuth[0].Mode = ""
			for _, s := range x.servers {
				s.needCertificate = nil
			}
		}
		return
	}
	for _, s := range x.servers {
		names, complete := s.serverNames()
		auth := proxymodel.ClientAuth{CA: byServer[s][0], CRL: byServer[s][1], Mode: "optional", Hosts: proxymodel.Atom{Values: names}.Texts()}
		switch {
		case !s.verifies:
			continue
		case s == x.defaultServer:
			auth.Hosts = nil
		case !complete:
			s.close(s.scope.last("ssl_verify_client"), errors.New("client certificates are requested by whole names and wildcards only"))
			continue
		}
		l.ClientAuth = append(l.ClientAuth, auth)
	}
}

// authority returns the file that verifies the client certificates of a server, or "" if it requests none.
func (t *translator) authority(s *server) string {
	mode, ca := s.take("ssl_verify_client"), s.take("ssl_client_certificate")
	trusted, depth := s.take("ssl_trusted_certificate"), s.take("ssl_verify_depth")
	switch {
	case mode == nil || mode.arg(0) == "off":
		s.takeAll("ssl_crl", "ssl_ocsp")
		return ""
	case ca == nil || mode.arg(0) != "on" && mode.arg(0) != "optional":
		s.close(mode, errors.New("a distributor verifies client certificates with the authorities in ssl_client_certificate"))
		return ""
	case mode.arg(0) == "on":
		s.needCertificate = mode
	}
	if trusted != nil {
		trusted.st.Approximate("only the authorities in ssl_client_certificate verify clients")
	}
	if depth != nil {
		depth.st.Approximate("chains of any length are accepted if an authority has signed them")
	}
	proxymodel.NoteAuthorities(t.absolute(ca.arg(0)), ca.st)
	return t.absolute(ca.arg(0))
}

// revocationLists returns the file of ssl_crl, or "".
func (t *translator) revocationLists(s *server) string {
	d := s.take("ssl_crl")
	if d == nil {
		return ""
	}
	d.st.Approximate(proxymodel.RevocationCaveat)
	return t.absolute(d.arg(0))
}

func (s *server) close(d *directive, err error) {
	s.causes = append(s.causes, proxymodel.Cause{By: d.st, Err: err})
}

// serverNames returns the names of a server that a ClientHello can be compared with, and whether those are all.
func (s *server) serverNames() (out []proxymodel.Value, complete bool) {
	complete = true
	for _, name := range s.names {
		for _, v := range hostValues(name) {
			isName := proxymodel.IsHostName(v.Text) && strings.Trim(v.Text, "0123456789.") != ""
			if (v.Match == proxymodel.Exact || v.Match == proxymodel.Below) && isName {
				out = append(out, v)
			} else {
				complete = false
			}
		}
	}
	return out, complete && out != nil
}

// rejectHandshakes refuses the requests on connections whose server name selects a server with ssl_reject_handshake.
func (t *translator) rejectHandshakes(rules proxymodel.Rules) proxymodel.Rules {
	x := t.socket
	if !slices.ContainsFunc(x.servers, func(s *server) bool { return s.scope.on("ssl_reject_handshake") }) {
		return rules
	}
	var by *directive
	rejects := func(s *server) bool {
		d := s.scope.last("ssl_reject_handshake")
		if d.arg(0) == "on" {
			by = d
			d.st.Approximate("the handshake succeeds, and requests get 421")
		}
		return d.arg(0) == "on"
	}
	rejected := proxymodel.Constant(rejects(x.defaultServer))
	for _, n := range slices.Backward(x.hostNames()) {
		named := proxymodel.Never
		for _, v := range n.values {
			named = named.Or(proxymodel.TestServerName(v))
		}
		rejected = pick(named, proxymodel.Constant(rejects(n.server)), rejected)
	}
	if by == nil {
		return rules
	}
	return proxymodel.If(rejected.Of(by.st),
		proxymodel.Do(proxymodel.Action{Settings: proxymodel.Settings{Answer: &proxymodel.Answer{Status: 421}}, By: by.st}), rules)
}
