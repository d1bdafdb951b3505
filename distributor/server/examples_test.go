package server

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// example returns the configuration in a page of the manual that begins with the comment name. Pairs of old and new texts adapt it to the
// test. Its socket is dir/s.
func example(t *testing.T, page, name, dir string, replacements ...string) string {
	t.Helper()
	_, text, found := strings.Cut(filetest.Read(t, "../../docs/"+page), "```yaml\n# "+name+"\n")
	if !found {
		t.Fatalf("%s has no example %s", page, name)
	}
	text, _, _ = strings.Cut(text, "```")
	text = strings.NewReplacer(append(replacements, "0.0.0.0", "127.0.0.1", "site.", dir+"/site.")...).Replace(text)
	return text + general(dir)
}

// general returns the general settings of a distributor with its files in dir.
func general(dir string) string {
	return fmt.Sprintf("distributor: {threads: 2, socket: %[1]s/s, acme_storage: %[1]s/acme.json}\nhttp: {listen: \"\"}\n"+
		"timeouts: {drain: 1s}\n", dir)
}

// authority returns a CA, and writes dir/site.pem and dir/site.key with its certificate for *.example.com.
func authority(t *testing.T, dir string) (*tls.Certificate, *x509.CertPool) {
	ca := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}, IsCA: true, BasicConstraintsValid: true}, nil)
	site := certtest.New(t, &x509.Certificate{DNSNames: []string{"*.example.com"}}, &ca)
	certtest.Write(t, &site, filepath.Join(dir, "site.pem"), filepath.Join(dir, "site.key"))
	roots := x509.NewCertPool()
	roots.AddCert(ca.Leaf)
	return &ca, roots
}

// getTLS returns the status and the body of a response, or "" if the request fails.
func getTLS(t *testing.T, at, host string, c *tls.Config) string {
	r, _ := http.NewRequestWithContext(t.Context(), "GET", "https://"+at, nil)
	r.Host = host
	res, err := (&http.Transport{TLSClientConfig: c, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return ""
	}
	defer func() { _ = res.Body.Close() }()
	body, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body))
}

func TestExampleOfSeveralAddresses(t *testing.T) {
	dir, port := t.TempDir(), fmt.Sprint(nettest.Free(t).Port())
	_, roots := authority(t, dir)
	start(t, example(t, "distributor.md", "addresses.yaml", dir, "10.0.0.5", "127.0.0.1", "10.0.0.6", "127.0.0.2", "443", port))
	for _, at := range []string{"127.0.0.1:" + port, "127.0.0.2:" + port} {
		c := &tls.Config{RootCAs: roots, ServerName: "www.example.com"}
		eventually(t, at+" responds", func() bool { return getTLS(t, at, "www.example.com", c) == "204 " })
		if c.MaxVersion = tls.VersionTLS12; getTLS(t, at, "www.example.com", c) != "" {
			t.Errorf("%s accepts TLS 1.2", at)
		}
	}
}

func TestExampleOfStickyCookie(t *testing.T) {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	defer app.Close()
	at := nettest.Free(t)
	start(t, example(t, "distributor-pools.md", "sticky.yaml", t.TempDir(), "10.0.0.11:8080", app.Listener.Addr().String(),
		"port: 80", fmt.Sprint("port: ", at.Port())))
	eventually(t, "it responds", func() bool { return ask("http://"+at.String()) == "ok" })
	res, err := http.Get("http://" + at.String())
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	const want = "; Path=/shop; Domain=example.com; Max-Age=28800; SameSite=Lax; Secure"
	if got := res.Header.Get("Set-Cookie"); !strings.HasPrefix(got, "node=") || !strings.HasSuffix(got, want) {
		t.Errorf("got the cookie %q", got)
	}
}

func TestExampleOfClientCertificates(t *testing.T) {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := url.PathUnescape(r.Header.Get("X-Client-Cert"))
		_, _ = io.WriteString(w, text)
	}))
	defer app.Close()
	dir, at := t.TempDir(), nettest.Free(t)
	ca, roots := authority(t, dir)
	certtest.Write(t, ca, filepath.Join(dir, "staff.pem"), filepath.Join(dir, "staff.key"))
	start(t, example(t, "distributor-access.md", "clients.yaml", dir, "10.0.0.11:8080", app.Listener.Addr().String(),
		"443", fmt.Sprint(at.Port()), "staff.pem", dir+"/staff.pem"))
	person := func(name string, ca *tls.Certificate) []tls.Certificate {
		return []tls.Certificate{certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"Example"}}}, ca)}
	}
	get := func(sni, host string, certificates []tls.Certificate) string {
		return getTLS(t, at.String(), host, &tls.Config{RootCAs: roots, ServerName: sni, Certificates: certificates})
	}
	const www, admin = "www.example.com", "admin.example.com"
	eventually(t, "other hosts need no certificate", func() bool { return get(www, www, nil) == "200 " })
	alice := person("alice", ca)
	whole, _ := certtest.PEM(&alice[0])
	for _, x := range []struct {
		what, sni, host string
		certificates    []tls.Certificate
		want            string
	}{
		{"alice", admin, admin, alice, "200 " + string(whole)},
		{"another subject", admin, admin, person("bob", ca), "403"},
		{"another issuer", admin, admin, person("alice", nil), ""},
		{"no certificate", admin, admin, nil, ""},
		{"no certificate, in upper case", "ADMIN.example.com", admin, nil, ""},
		{"the handshake of another host", www, admin, nil, "421"},
		{"the same with a port and a dot", www, "Admin.example.com.:443", nil, "421"},
	} {
		if got := get(x.sni, x.host, x.certificates); !strings.HasPrefix(got, x.want) || (got == "") != (x.want == "") {
			t.Errorf("%s: got %q, want %q", x.what, got, x.want)
		}
	}
}
