package access

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

const oldToken, newToken = "old-0123456789abcdef", "new-0123456789abcdef"

// newFiles writes a certificate that is also the authority of clients, and a users file.
func newFiles(t *testing.T, users string, template *x509.Certificate) (Files, *x509.Certificate) {
	dir := t.TempDir()
	f := Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), Users: filepath.Join(dir, "users"),
		ClientCA: filepath.Join(dir, "ca")}
	c := certtest.New(t, template, nil)
	certtest.Write(t, &c, f.Cert, f.Key)
	filetest.Write(t, f.ClientCA, filetest.Read(t, f.Cert))
	filetest.Write(t, f.Users, users)
	return f, c.Leaf
}

// grantOf returns the role and name of the user of a request, or the error.
func grantOf(l *Loaded, token string, cert *x509.Certificate) string {
	r := httptest.NewRequest("GET", "/", nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if cert != nil {
		r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}}
	}
	u, err := l.Authenticate(r)
	if err != nil {
		return err.Error()
	}
	return u.Grant() + " " + u.Name
}

func TestAuthenticate(t *testing.T) {
	const tokens = "admin ci " + oldToken + "\nviewer ci " + newToken + " expires 2999-01-01\n"
	for name, tc := range map[string]struct {
		users, token string
		cert         bool
		want         string
	}{
		"first token":                   {tokens, oldToken, false, "admin ci"},
		"second token":                  {tokens, newToken, false, "viewer ci"},
		"certificate of a token's user": {tokens, "", true, "only a line without a token admits"},
		"certificate and token":         {tokens + "admin ci\n", newToken, true, "viewer ci"},
		"certificate":                   {tokens + "operator ci\n", "", true, "operator ci"},
		"certificate of another user":   {"admin root\n", "", true, "is not a user"},
		"no credentials":                {"admin ci\n", "", false, "a token or a client certificate"},
		"expired token":                 {"admin ci " + oldToken + " expires 2020-01-01", oldToken, false, "expired at 2020-01-01"},
		"expired line of a certificate": {"admin ci expires 2020-01-01", "", true, "expired at 2020-01-01"},
		"next to an invalid line":       {"operator Carol Smith\n" + tokens, oldToken, false, "admin ci"},
		"on an invalid line":            {"root ci " + oldToken, oldToken, false, "the file has invalid lines"},
	} {
		f, cert := newFiles(t, tc.users, &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}})
		if !tc.cert {
			cert = nil
		}
		if got := grantOf(NewCredentials(f).Current(), tc.token, cert); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestRevocation(t *testing.T) {
	const users = "admin ci " + oldToken + "\nviewer vera " + newToken
	for name, revoke := range map[string]func(t *testing.T, f Files){
		"a process keeps writing the file": func(t *testing.T, f Files) {
			w, err := os.OpenFile(f.Users, os.O_WRONLY|os.O_TRUNC, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = w.Close() })
			if _, err := w.WriteString("viewer vera " + newToken + "\nadmin ci"); err != nil { // the token is still to come
				t.Fatal(err)
			}
		},
		"the certificate is open and invalid": func(t *testing.T, f Files) {
			w, err := os.Create(f.Cert)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = w.Close() })
			filetest.Write(t, f.Users, "viewer vera "+newToken)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, cert := newFiles(t, users, &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}})
			c := NewCredentials(f)
			if got := grantOf(c.Current(), oldToken, nil); got != "admin ci" {
				t.Fatal(got)
			}
			revoke(t, f)
			polltest.Until(t, "the token is revoked", func() bool { return grantOf(c.Current(), oldToken, nil) != "admin ci" })
			if l := c.Current(); grantOf(l, newToken, nil) != "viewer vera" || grantOf(l, "", cert) == "admin ci" || l.TLS == nil {
				t.Errorf("accounts: %v, TLS: %v", l.accounts, l.TLS != nil)
			}
		})
	}
}

// A connection that was verified by a former authority no longer has a user.
func TestReplacedAuthority(t *testing.T) {
	t.Parallel()
	f, cert := newFiles(t, "admin ci\n", &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}})
	c := NewCredentials(f)
	before := c.Current()
	if got := grantOf(before, "", cert); got != "admin ci" {
		t.Fatal(got)
	}
	other, _ := newFiles(t, "", &x509.Certificate{})
	filetest.Write(t, f.ClientCA, filetest.Read(t, other.ClientCA))
	polltest.Until(t, "the certificate is rejected", func() bool { return grantOf(c.Current(), "", cert) != "admin ci" })
	if now := time.Now(); c.Current().Report(now).ClientCADigest == before.Report(now).ClientCADigest {
		t.Error("the digest has not changed")
	}
}

func TestReport(t *testing.T) {
	now := time.Now()
	tomorrow := " expires " + now.Add(24*time.Hour).Format(time.RFC3339)
	for name, tc := range map[string]struct {
		users  string
		left   time.Duration // of the certificate
		spoil  func(Files)
		want   string
		notice bool
	}{
		"certificate expires": {left: 12*time.Hour + 30*time.Minute, want: "expires in 12 hours", notice: true},
		"certificate expired": {left: -time.Hour, want: "expired on"},
		"token expires":       {users: "admin ci " + oldToken + tomorrow, want: "users:1: the user ci expires at", notice: true},
		"token has successor": {users: "admin ci " + oldToken + tomorrow + "\nadmin ci " + newToken},
		"invalid line":        {users: "\nroot ci", want: "users:2: the role must be"},
		"readable users":      {spoil: func(f Files) { filetest.Chmod(t, f.Users, 0o644) }, want: "mode 0644"},
		"readable key":        {spoil: func(f Files) { filetest.Chmod(t, f.Key, 0o644) }, want: "mode 0644"},
		"encrypted key": {want: "remove its passphrase", spoil: func(f Files) {
			filetest.Write(t, f.Key, "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n")
		}},
	} {
		if tc.left == 0 {
			tc.left = 1000 * time.Hour
		}
		f, _ := newFiles(t, tc.users, &x509.Certificate{NotBefore: now.AddDate(-1, 0, 0), NotAfter: now.Add(tc.left)})
		if tc.spoil != nil {
			tc.spoil(f)
		}
		got := NewCredentials(f).Current().Report(now).Problems
		if tc.want == "" && len(got) == 0 {
			continue
		}
		count := 1
		if strings.HasPrefix(name, "certificate") { // it is also the client_ca
			count = 2
		}
		if len(got) != count || !strings.Contains(got[0].Text, tc.want) || got[0].Notice != tc.notice {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
		if warnings, _, err := Check(f); err == nil && len(warnings) == 0 {
			t.Errorf("%s: Check reports nothing", name)
		}
	}
}

func TestNameMustBelongToTheToken(t *testing.T) {
	f, _ := newFiles(t, "viewer ci "+oldToken+"\nadmin root "+newToken, new(x509.Certificate))
	for name, want := range map[string]bool{"ci": true, "root": false} {
		r := httptest.NewRequest("GET", "/", nil)
		r.SetBasicAuth(name, oldToken)
		if u, err := NewCredentials(f).Current().Authenticate(r); (err == nil) != want {
			t.Errorf("%s: got %v, %v", name, u, err)
		}
	}
}

func TestConnectionOutlastsItsCertificate(t *testing.T) {
	f, cert := newFiles(t, "admin ci", &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}})
	r := &http.Request{TLS: &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}}}
	for after, want := range map[time.Duration]bool{0: true, time.Second: false} {
		if _, got := NewCredentials(f).Current().certifiedName(r, cert.NotAfter.Add(after)); got != want {
			t.Errorf("%s after its end: verified: %t", after, got)
		}
	}
}

func TestErrorsForUnknownTokens(t *testing.T) {
	l := &Loaded{errUsers: os.ErrPermission}
	for token, generated := range map[string]bool{oldToken: false, tokenPrefix + oldToken: true} {
		_, err := l.Authenticate(&http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}})
		unknown, ok := errors.AsType[*UnknownError](err)
		if !ok || !strings.Contains(err.Error(), "cannot be read") {
			t.Fatalf("%s: got %v", token, err)
		}
		if (unknown.fingerprint != "") != generated {
			t.Errorf("%s has the fingerprint %q", token, unknown.fingerprint)
		}
	}
}
