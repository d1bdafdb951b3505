package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// issue writes a certificate for a name, which is valid from begin until end, and its private key.
func issue(t *testing.T, dir, name string, begin, end time.Duration) (cert, key string) {
	t.Helper()
	pair := certtest.New(t, &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(begin), NotAfter: time.Now().Add(end)}, nil)
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	certtest.Write(t, &pair, cert, key)
	return cert, key
}

// nameOf returns the name in the certificate of a server.
func nameOf(t *testing.T, at string) string {
	t.Helper()
	c, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].DNSNames[0]
}

func TestChangedCertificatesAreReloaded(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	dir, other := t.TempDir(), t.TempDir()
	cert, key := issue(t, dir, "old.example", -day, 90*day)
	p, at := serve(t, fmt.Sprintf("{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s}, listeners: [{address: 127.0.0.1, port: PORT, protocol: https, "+
		"certificates: [{cert: %s, key: %s}]}], pools: [], routes: [{answer: 200}]}", cert, key))
	newCert, newKey := issue(t, other, "new.example", -80*day, 10*day+time.Minute)
	for _, step := range []struct{ from, to, want string }{{newCert, cert, "old.example"}, {newKey, key, "new.example"}} { // one after the other, like most programs
		if err := os.Rename(step.from, step.to); err != nil {
			t.Fatal(err)
		}
		p.ReadChangedFiles()
		if got := nameOf(t, at); got != step.want {
			t.Errorf("after %s: got %s, want %s", step.to, got, step.want)
		}
	}
	covers := func(listener, name string) bool { return p.fileCovers(listener, name, rankExpiring) }
	if l := p.Certificates()[0].Listener; !covers(l, "new.example") || covers(l, "old.example") || covers("other", "new.example") {
		t.Error("fileCovers does not find the certificate")
	}
	list := p.Certificates()
	if len(list) != 1 || !strings.Contains(list[0].Warning(time.Now()), "new.example ("+cert+") expires in 10 days, on ") {
		t.Errorf("got %+v", list)
	}
}

func TestExpiryWarnings(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for _, tc := range []struct {
		begin, end time.Duration
		want       string
	}{
		{-day, 89 * day, ""},
		{-76 * day, 14*day + time.Hour, ""},
		{-80 * day, 10*day + time.Hour, "expires in 10 days, on "},
		{-3 * day, 3 * day, ""}, // with a lifetime of six days
		{-5 * day, day + time.Minute, "expires in 24 hours: renew it"},
		{-90 * day, -time.Hour, "expired on "},
		{time.Hour, day, "is not valid before "},
	} {
		cert, key := issue(t, t.TempDir(), "x.example", tc.begin, tc.end)
		f := parse(t, fmt.Sprintf("{listeners: [{address: 127.0.0.1, port: 1, protocol: https, certificates: [{cert: %s, key: %s}]}], pools: [], routes: [{answer: 200}]}", cert, key))
		got := strings.Join(CertificateWarnings(f, time.Now()), "\n")
		if tc.want == "" && got != "" || !strings.Contains(got, tc.want) {
			t.Errorf("from %s to %s: got %q, want %q", tc.begin, tc.end, got, tc.want)
		}
	}
}

func TestCertificateStaysUntilItsReplacementIsIssued(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}, routes: [{answer: 200}],
		listeners: [{address: 127.0.0.1, port: PORT, protocol: https, %s}]}`
	const www, wildcard = "www.site.example", "*.site.example"
	acme := func(ca, name string) string {
		return fmt.Sprintf("acme: {directory: 'https://%s', names: ['%s'], dns: {command: [/bin/true]}}", ca, name)
	}
	cert, key := issue(t, t.TempDir(), www, -time.Hour, time.Hour)
	for _, row := range []struct{ name, before, stored, wanted string }{
		{"other directory", acme("old", www), www, www},
		{"after a restart", acme("new", www), www, www},
		{"to a wildcard", acme("old", www), www, wildcard},
		{"from a wildcard", acme("old", wildcard), wildcard, www},
		{"from a file", fmt.Sprintf("certificates: [{cert: %s, key: %s}]", cert, key), "other.example", www},
	} {
		t.Run(row.name, func(t *testing.T) {
			p, at := serve(t, fmt.Sprintf(file, row.before))
			served := func() *x509.Certificate {
				c := tls.Client(dialFrom(t, 1, at), &tls.Config{InsecureSkipVerify: true, ServerName: www})
				if err := c.Handshake(); err != nil {
					t.Fatal(err)
				}
				return c.ConnectionState().PeerCertificates[0]
			}
			old := certtest.New(t, &x509.Certificate{DNSNames: []string{row.stored}}, nil)
			p.SetIssued(map[string]*tls.Certificate{"https://old " + row.stored: &old})
			for range 2 {
				reloadAt(t, p, at, fmt.Sprintf(file, acme("new", row.wanted)))
				if err := served().VerifyHostname(www); err != nil {
					t.Fatal(err)
				}
			}
			next := certtest.New(t, &x509.Certificate{DNSNames: []string{row.wanted}}, nil)
			p.SetIssued(map[string]*tls.Certificate{"https://old " + row.stored: &old, "https://new " + row.wanted: &next})
			if !served().Equal(next.Leaf) || len(p.Certificates()) != 1 {
				t.Errorf("the previous certificate is still in use: %v", p.Certificates())
			}
		})
	}
}
