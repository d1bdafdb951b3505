package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// bind is an address on which a frontend listens.
type bind struct {
	*line
	section *section
	address string
	port    int
	implied bool // the IPv4 side of a socket for both families
	causes  []proxymodel.Cause

	ssl, proxied, v6only, strictSNI bool
	certificates                    []proxymodel.Certificate
	ca, crl, verify, minVersion     string
}

func (b *bind) fail(err error) { b.causes = append(b.causes, proxymodel.Cause{By: b.st, Err: err}) }

// binds returns the addresses of all frontends.
func (t *translator) binds() (out []*bind) {
	for _, s := range t.all {
		if s.kind != "frontend" && s.kind != "listen" || s.disabled() && s.last("disabled").err == nil {
			continue
		}
		if address := s.word(2); address != "" && address != "from" { // as in earlier versions
			out = append(out, t.bindLine(s, s.line, address, nil)...)
		}
		for _, l := range s.own("bind") {
			out = append(out, t.bindLine(s, l, l.word(1), l.from(2))...)
		}
	}
	first := map[string]*bind{}
	for _, implied := range []bool{false, true} {
		for _, b := range out {
			key := b.address + " " + strconv.Itoa(b.port)
			if other := first[key]; b.implied == implied && other == nil {
				first[key] = b
			} else if b.implied == implied && other.section != b.section {
				other.causes = append(other.causes, proxymodel.Cause{By: b.st, Err: errors.New("two sections listen on this address")})
			}
		}
	}
	return slices.DeleteFunc(out, func(b *bind) bool { return first[b.address+" "+strconv.Itoa(b.port)] != b })
}

func (t *translator) bindLine(s *section, l *line, addresses string, options []string) (out []*bind) {
	l.done()
	b := bind{line: l, section: s}
	t.bindOptions(&b, options)
	for text := range strings.SplitSeq(addresses, ",") {
		if isQUIC(text) {
			l.st.Omit("HTTP/3 is not supported, so clients use HTTP/2")
			continue
		}
		address, first, last, err := bindAddress(text)
		if err != nil {
			closed := &proxymodel.Listener{Addresses: []string{address}, Port: first}
			t.site.CloseListener(closed, proxymodel.Cause{By: l.st, Err: cmp.Or(l.err, err)})
			continue
		}
		for b.port = first; b.port <= last; b.port++ {
			if b.address, b.implied = "0.0.0.0", true; address == "::" && !b.v6only {
				t.site.AddCaveat(proxymodel.MappedAddresses)
				out = append(out, new(b))
			}
			b.address, b.implied = address, false
			out = append(out, new(b))
		}
	}
	return out
}

func isQUIC(address string) bool {
	return strings.HasPrefix(address, "quic") && strings.Contains(address, "@")
}

// bindAddress reads an address with a port or a range of ports. With an error, it returns what it knows.
func bindAddress(s string) (address string, first, last int, err error) {
	family, rest, ok := strings.Cut(s, "@")
	if !ok {
		family, rest = "tcp", s
	}
	i := strings.LastIndexByte(rest, ':')
	if !slices.Contains([]string{"ipv4", "ipv6", "tcp", "tcp4", "tcp6"}, family) || i < 0 {
		return "", 0, 0, errors.New("a distributor listens only on TCP ports")
	}
	low, high, _ := strings.Cut(rest[i+1:], "-")
	first, _ = strconv.Atoi(low)
	last, _ = strconv.Atoi(cmp.Or(high, low))
	host := strings.Trim(rest[:i], "[]")
	if (host == "" || host == "*") && strings.HasSuffix(family, "6") {
		host = "::"
	}
	a, err := netip.ParseAddr(cmp.Or(map[string]string{"": "0.0.0.0", "*": "0.0.0.0", "localhost": "127.0.0.1"}[host], host))
	switch {
	case first < 1 || last > 65535 || last < first:
		return "", 0, 0, fmt.Errorf("%q is not a port from 1 to 65535", rest[i+1:])
	case err != nil:
		return host, first, last, fmt.Errorf("%q is not an IP address; replace the name by its address", host)
	case last-first > 100:
		return a.String(), first, last, errors.New("the range has more than 100 ports")
	}
	return a.String(), first, last, nil
}

// Options of bind that neither restrict clients nor change requests.
var (
	harmlessBindFlags = strings.Fields("v4v6 transparent defer-accept tfo prefer-client-ciphers allow-0rtt no-sslv3 no-tlsv10 no-tlsv11 " +
		"tls-tickets no-tls-tickets no-alpn no-ca-names")
	harmlessBindValues = strings.Fields("alpn npn name ciphers ciphersuites curves ecdhe id backlog maxconn process thread nice mss " +
		"tcp-ut shards proto dhparam sigalgs tls-ticket-keys")
)

// bindOptions reads the defaults of global, and what follows an address.
func (t *translator) bindOptions(b *bind, options []string) {
	noteBindOptions(b.line)
	if defaults := t.global.last("ssl-default-bind-options"); slices.Contains(options, "ssl") {
		defaults.done()
		noteBindOptions(defaults)
		options = slices.Concat(defaults.from(1), options)
	}
	for i := 0; i < len(options); i++ {
		switch w := options[i]; {
		case b.flag(w):
		case i+1 < len(options) && t.bindValue(b, w, options[i+1]):
			i++
		default:
			b.fail(fmt.Errorf("a distributor has no option %s, which might restrict clients", w))
			return
		}
	}
	if b.ssl && b.certificates == nil {
		b.st.Approximate("the configuration names no certificate: replace site.pem")
		b.certificates = []proxymodel.Certificate{{Cert: "site.pem", Key: "site.pem"}}
	}
	if b.verifies() && b.ca == "" {
		b.fail(errors.New("verify needs ca-file"))
	} else if b.verifies() {
		proxymodel.NoteAuthorities(b.ca, b.st)
	}
}

// noteBindOptions reports the harmless options of a line, unless they describe a distributor. l may be nil.
func noteBindOptions(l *line) {
	for _, w := range l.from(1) {
		same := slices.Contains([]string{"v4v6", "no-sslv3", "no-tlsv10", "no-tlsv11"}, w) || w == "alpn" && l.after(w) == "h2,http/1.1"
		if !same && (slices.Contains(harmlessBindFlags, w) || slices.Contains(harmlessBindValues, w)) {
			l.st.Differs(w + " is not carried over")
		}
	}
}

func (b *bind) flag(w string) bool {
	switch w {
	case "ssl":
		b.ssl = true
	case "accept-proxy":
		b.proxied = true
	case "v6only":
		b.v6only = true
	case "strict-sni":
		b.strictSNI = true
	case "no-tlsv12", "force-tlsv13":
		b.minVersion = "1.3"
	case "no-tlsv13", "force-tlsv12":
		b.st.Approximate("TLS 1.3 is accepted, too")
	default:
		return slices.Contains(harmlessBindFlags, w)
	}
	return true
}

func (t *translator) bindValue(b *bind, w, value string) bool {
	switch w {
	case "crt":
		t.addCertificates(b, value)
	case "crt-list":
		t.certificateList(b, value)
	case "ca-file", "ca-verify-file":
		if b.ca != "" {
			b.fail(errors.New("a listener has one file of authorities; join the files"))
		}
		b.ca = t.below("ca-base", value)
	case "crl-file":
		b.crl = t.below("ca-base", value)
		b.st.Approximate(proxymodel.RevocationCaveat)
	case "verify":
		b.verify = value
	case "ca-ignore-err", "crt-ignore-err":
		b.st.Approximate("an invalid client certificate always ends the handshake")
	case "ssl-min-ver":
		if b.minVersion = ""; value == "TLSv1.3" {
			b.minVersion = "1.3"
		} else if value != "TLSv1.2" {
			b.st.Approximate("only TLS 1.2 and 1.3 are accepted; min_tls_version allows older versions")
		}
	case "ssl-max-ver":
		if value != "TLSv1.3" {
			b.st.Approximate("TLS 1.3 is accepted, too")
		}
	default:
		return slices.Contains(harmlessBindValues, w)
	}
	return true
}

func (b *bind) verifies() bool { return b.ssl && b.verify != "" && b.verify != "none" }

func (b *bind) clientAuth() []proxymodel.ClientAuth {
	if !b.verifies() {
		return nil
	}
	return []proxymodel.ClientAuth{{CA: b.ca, CRL: b.crl, Mode: map[string]string{"optional": "optional"}[b.verify]}}
}

func (t *translator) certificateList(b *bind, file string) {
	lines, err := t.patterns(file)
	if err != nil {
		b.fail(err)
	}
	for _, l := range lines {
		head, options, _ := strings.Cut(l, "[")
		options, _, _ = strings.Cut(options, "]")
		for option := range slices.Chunk(strings.Fields(options), 2) {
			if !slices.Contains(harmlessBindValues, option[0]) {
				b.fail(fmt.Errorf("%s sets %s for one certificate, and might restrict clients; see client_auth with hosts", file, option[0]))
			}
		}
		if names := strings.Fields(head); len(names) > 0 {
			t.addCertificates(b, names[0])
		}
		if len(strings.Fields(l)) > 1 {
			b.st.Differs("the options and name filters in " + file + " are not carried over")
		}
	}
}

// below returns the absolute name of a file that may be relative to a directory in global.
func (t *translator) below(base, path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(cmp.Or(t.global.last(base).word(1), t.root), path)
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// addCertificates adds the file of an argument of crt, or the files in its directory.
func (t *translator) addCertificates(b *bind, arg string) {
	path := t.below("crt-base", arg)
	files := []string{path}
	if entries, err := os.ReadDir(path); err == nil {
		files = nil
		for _, e := range entries {
			if !slices.Contains([]string{".key", ".issuer", ".ocsp", ".sctl", ".dh"}, filepath.Ext(e.Name())) && isVisibleFile(e) {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
	} else if (os.IsPermission(err) || !exists(path)) && (filepath.Ext(path) == "" || strings.HasSuffix(arg, "/")) {
		b.st.Approximate("the directory of certificates cannot be read on this host: list its files in certificates")
		files = []string{filepath.Join(path, "site.pem")}
	}
	for _, f := range files {
		c := proxymodel.Certificate{Cert: f, Key: f}
		if exists(f + ".key") {
			c.Key += ".key"
		}
		proxymodel.NoteRenewal(f, b.st)
		if b.certificates != nil {
			proxymodel.NoteSelection(f, b.st)
		}
		b.certificates = append(b.certificates, c)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// requireServerName translates strict-sni, with the names that the certificates have now.
func (t *translator) requireServerName(rules proxymodel.Rules) proxymodel.Rules {
	b, known := t.bind, proxymodel.Never
	for _, c := range b.certificates {
		names := namesOf(c.Cert)
		if names == nil {
			return proxymodel.Close(b.st, errors.New("strict-sni needs the names in "+c.Cert+"; run the import where it can read that file"))
		}
		for _, name := range names {
			v := proxymodel.Value{Text: name}
			if rest, ok := strings.CutPrefix(name, "*."); ok {
				v = proxymodel.Value{Match: proxymodel.Below, Text: rest}
			}
			known = known.Or(proxymodel.TestServerName(v).Assumed())
		}
	}
	b.st.Approximate("for a name that no certificate has now, the handshake succeeds, and requests get 421")
	return proxymodel.If(known.Not(), proxymodel.Do(proxymodel.Action{Settings: proxymodel.Settings{Answer: &proxymodel.Answer{Status: 421}},
		By: b.st}), rules)
}

// namesOf returns the host names of the first certificate in a file, or nil.
func namesOf(file string) []string {
	if c := proxymodel.ReadCertificate(file); c != nil {
		return append(c.DNSNames, c.Subject.CommonName)
	}
	return nil
}
