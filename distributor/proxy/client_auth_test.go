package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// authority is a CA for client certificates; file contains its certificate.
type authority struct {
	tls.Certificate
	file string
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	ca := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	cert, _ := certtest.PEM(&ca)
	return &authority{ca, filetest.Temp(t, "ca.pem", cert)}
}

// clientOf returns a client that uses HTTP/2 or HTTP/1.1 and presents a certificate, if any.
func clientOf(t *testing.T, http2 bool, cache tls.ClientSessionCache, certs ...tls.Certificate) *http.Client {
	t.Helper()
	c := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: http2, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, ServerName: "db.example.com", ClientSessionCache: cache,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { // regardless of the CAs that the server lists
			if len(certs) == 0 {
				return new(tls.Certificate), nil
			}
			return &certs[0], nil
		}}}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestClientCertificates(t *testing.T) {
	t.Parallel()
	staff, others := newAuthority(t, "staff"), newAuthority(t, "others")
	user := &x509.Certificate{SerialNumber: big.NewInt(0xabc), Subject: pkix.Name{CommonName: "alice\r\nX-Admin: 1", Organization: []string{"Example"}}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	good, foreign := certtest.New(t, user, &staff.Certificate), certtest.New(t, user, &others.Certificate)
	cert, key := certificateFiles(t)
	second := free(t)
	app := backend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, strings.Join([]string{r.Header.Get("X-Verify"), r.Header.Get("X-Subject"), r.Header.Get("X-Issuer"), r.Header.Get("X-Serial"), r.Header.Get("X-Admin")}, "|"))
	})
	p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 2s},
		listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: &c [{cert: %s, key: %s}], client_auth: %s,
			request_headers: &h {set: {X-Verify: "{tls_client_verify}", X-Subject: "{tls_client_subject}", X-Issuer: "{tls_client_issuer}", X-Serial: "{tls_client_serial}"}}},
			{address: 127.0.0.1, port: %s, protocol: https, certificates: *c, client_auth: {ca: %s, mode: optional}, request_headers: *h}],
		pools: [{name: app, port: %s, real_servers: [127.0.0.1]}], routes: [{pool: app}]}`, cert, key, staff.file, second, others.file, app))
	optional := "127.0.0.1:" + second
	const alice = `|CN=alice\0D\0AX-Admin: 1,O=Example|CN=%s|abc|`
	for _, http2 := range []bool{false, true} {
		for _, x := range []struct {
			name, at, want string // want is "" if the handshake must fail
			certs          []tls.Certificate
		}{
			{"required, without", at, "", nil}, {"required", at, "SUCCESS" + fmt.Sprintf(alice, "staff"), []tls.Certificate{good}}, {"required, of another authority", at, "", []tls.Certificate{foreign}},
			{"optional, without", optional, "NONE||||", nil}, {"optional", optional, "SUCCESS" + fmt.Sprintf(alice, "others"), []tls.Certificate{foreign}}, {"optional, of another authority", optional, "", []tls.Certificate{good}},
		} {
			cache := tls.NewLRUClientSessionCache(1)
			for range 2 { // the second connection resumes the session
				r, err := http.NewRequest("GET", "https://"+x.at, nil)
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("X-Verify", "SUCCESS")
				r.Header.Set("X-Subject", "CN=root")
				got := ""
				res, err := clientOf(t, http2, cache, x.certs...).Do(r)
				if err == nil {
					got = read(t, res)
				}
				if got != x.want {
					t.Errorf("%s, HTTP/2 %v: got %q, %v, want %q", x.name, http2, got, err, x.want)
				}
			}
		}
	}

	// Both listeners share the session ticket keys. A session of one must not be accepted by the other, which requires different
	// certificates.
	cache := tls.NewLRUClientSessionCache(1)
	for _, at := range []string{optional, at} {
		res, err := clientOf(t, false, cache, foreign).Get("https://" + at)
		if err == nil {
			read(t, res)
		}
		if (err == nil) != (at == optional) {
			t.Errorf("%s: got %v", at, err)
		}
	}

	filetest.Replace(t, staff.file, filetest.Read(t, others.file))
	p.ReadChangedFiles()
	for _, x := range []struct {
		cert tls.Certificate
		ok   bool
	}{{good, false}, {foreign, true}} {
		res, err := clientOf(t, false, nil, x.cert).Get("https://" + at)
		if err == nil {
			read(t, res)
		}
		if (err == nil) != x.ok {
			t.Errorf("after replacing the CA certificates: got %v", err)
		}
	}
}

func read(t *testing.T, res *http.Response) string {
	t.Helper()
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Error(err)
	}
	return string(b)
}
