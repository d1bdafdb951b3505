package proxy

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestMaxConnectionAge(t *testing.T) {
	t.Parallel()
	file := httpsFile(t)
	for _, http2 := range []bool{false, true} {
		p, at := serve(t, file("max_connection_age: 1h"))
		c := newKeptClient(t, http2)
		defer c.CloseIdleConnections()
		c.get(t, "https://"+at)
		if got := c.get(t, "https://"+at); got != "kept anonymous" {
			t.Errorf("HTTP/2 %v: a young connection: got %s", http2, got)
		}
		reloadAt(t, p, at, file("max_connection_age: 20ms"))
		polltest.Until(t, "the client has reconnected three times", func() bool {
			res, err := c.Post("https://"+at, "", nil) // not repeated after an error
			if err != nil {
				t.Fatalf("HTTP/2 %v: %v", http2, err)
			}
			read(t, res)
			return p.Stats().Read().Listeners[0].Accepted > 3
		})
	}
}

func TestRateLimitByKey(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Remote-User", r.Header.Get("X-Key")) })
	for name, keys := range map[string]string{
		"header": "rate_limit: {rate: 1/h, by: header, name: X-Key}",
		"user":   "rate_limit: {rate: 1/h, by: user}, forward_auth: {pool: auth, uri: /}",
	} {
		_, at := oneLoop(t, "", localPool("auth", auth, ""), "{pool: auth, "+keys+"}")
		var got []string
		for _, request := range []struct {
			client byte
			key    string
		}{{1, "a"}, {1, "b"}, {2, "a"}, {1, ""}, {1, ""}, {2, ""}} {
			c := dialFrom(t, request.client, at)
			_, _ = fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: a\r\nx-key: %s\r\n\r\n", request.key)
			got = append(got, outcomeOn(c)[:3])
		}
		if want := "200 200 429 200 429 200"; strings.Join(got, " ") != want {
			t.Errorf("by %s: got %s, want %s", name, got, want)
		}
	}
}

func revocationList(t *testing.T, ca *authority, serial int64) string {
	issuer := *ca.Leaf
	issuer.KeyUsage |= x509.KeyUsageCRLSign
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number:                    big.NewInt(1),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: big.NewInt(serial), RevocationTime: time.Now()}},
	}, &issuer, ca.PrivateKey.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

func TestRevocationLists(t *testing.T) {
	t.Parallel()
	staff, others := newAuthority(t, "staff"), newAuthority(t, "others")
	crl := filetest.Temp(t, "crl.pem", revocationList(t, others, 1))
	p, at := serve(t, httpsFile(t)("client_auth: {ca: "+staff.file+", crl: "+crl+"}"))
	alice, bob := clientCertificate(t, staff, 1, time.Hour), clientCertificate(t, staff, 2, time.Hour)
	clients := []*keptClient{newKeptClient(t, false, alice), newKeptClient(t, true, alice), newKeptClient(t, false, bob)}
	clients[0].Transport.(*http.Transport).TLSClientConfig.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	revoked := revocationList(t, others, 2) + revocationList(t, staff, 1)
	block, _ := pem.Decode([]byte(revocationList(t, staff, 2)))
	first, _ := pem.Decode([]byte(revocationList(t, staff, 1)))
	for _, step := range []struct{ name, content, want string }{
		{"same serial of another issuer", revocationList(t, others, 1), "new known, new known, new known"},
		{"revoked", revoked, "refused, refused, kept known"},
		{"truncated", revoked[:len(revoked)-40], "refused, refused, kept known"},
		{"empty", "", "refused, refused, kept known"},
		{"a certificate", filetest.Read(t, staff.file), "refused, refused, kept known"},
		{"DER", string(block.Bytes), "new known, new known, refused"},
		{"two in DER", string(block.Bytes) + string(first.Bytes), "refused, refused, refused"},
		{"UTF-16", filetest.UTF16(revoked), "refused, refused, new known"},
	} {
		filetest.Replace(t, crl, step.content)
		p.ReadChangedFiles()
		_ = p.Ping(t.Context())
		var got []string
		for _, c := range clients {
			got = append(got, c.get(t, "https://"+at))
		}
		if strings.Join(got, ", ") != step.want {
			t.Errorf("%s: got %q, want %s", step.name, got, step.want)
		}
		invalid := step.name == "truncated" || step.name == "empty" || step.name == "a certificate"
		if list, _ := p.FileWarnings(time.Now()); strings.Contains(fmt.Sprint(list), "is rejected") != invalid {
			t.Errorf("%s: got the warnings %q", step.name, list)
		}
	}
}

// lasting begins a response or a tunnel, which stays open until the client leaves.
func lasting(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "" {
		w.Header().Set("Connection", "upgrade")
		w.Header().Set("Upgrade", "websocket")
		w.WriteHeader(http.StatusSwitchingProtocols)
	}
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// openLasting opens a tunnel, and a stream with each version of HTTP.
func openLasting(t *testing.T, at string, certs ...tls.Certificate) (bodies []io.ReadCloser) {
	for _, kind := range []string{"tunnel", "HTTP/1.1", "HTTP/2"} {
		r, _ := http.NewRequest("GET", "https://"+at, nil)
		if kind == "tunnel" {
			r.Header = http.Header{"Connection": {"upgrade"}, "Upgrade": {"websocket"}}
		}
		res, err := newKeptClient(t, kind == "HTTP/2", certs...).Do(r)
		if err != nil || res.StatusCode > http.StatusOK {
			t.Fatal(kind, res, err)
		}
		t.Cleanup(func() { _ = res.Body.Close() })
		bodies = append(bodies, res.Body)
	}
	return bodies
}

func TestRevocationEndsTunnelsAndStreams(t *testing.T) {
	t.Parallel()
	staff := newAuthority(t, "staff")
	crl := filetest.Temp(t, "crl.pem", revocationList(t, staff, 9))
	cert, key := certificateFiles(t)
	keys := fmt.Sprintf(", protocol: https, certificates: [{cert: %s, key: %s}], client_auth: {ca: %s, crl: %s}", cert, key, staff.file, crl)
	p, at := oneLoop(t, keys, localPool("a", backend(t, lasting), ""), "{pool: a}")
	revoked := openLasting(t, at, clientCertificate(t, staff, 1, time.Hour))
	others := openLasting(t, at, clientCertificate(t, staff, 2, time.Hour))
	filetest.Replace(t, crl, revocationList(t, staff, 1))
	p.ReadChangedFiles()
	_ = p.Ping(t.Context())
	if n := p.Pools()[0].Servers[0].Active; n != len(others) {
		t.Fatalf("%d requests are active, want %d", n, len(others))
	}
	for i, body := range revoked {
		if _, err := io.ReadAll(body); err == nil {
			t.Errorf("connection %d was not reset", i)
		}
	}
}

func TestWrongCredentialsCountAgainstTheListener(t *testing.T) {
	t.Parallel()
	const right, wrong = "dXNlcjpwYXNzd29yZA==", "dXNlcjp3cm9uZw=="
	basic := "basic_auth: " + filetest.Temp(t, "users", "user:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")
	pool := localPool("a", backend(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Basic "+right {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}), "")
	const byHeader, limited = "rate_limit: {rate: 9/h, by: header, name: Authorization}", "200 200 200 401 401 429 429 "
	for keys, want := range map[string]string{
		basic + ", rate_limit: {rate: 9/h, by: user}":  limited,
		"forward_auth: {pool: a, uri: /}, " + byHeader: limited,
		byHeader:                      limited,
		basic + ", rate_limit: false": "200 200 200 401 401 401 200 ",
		basic + ", rate_limit: 6/h":   "200 200 200 401 401 401 429 ",
	} {
		_, at := oneLoop(t, ", rate_limit: 2/h", pool, "{pool: a, "+keys+"}")
		got := ""
		for _, credentials := range []string{right, right, right, wrong, "dXNlcjph", "dXNlcjpi", right} {
			got += outcomeOn(sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\nAuthorization: Basic "+credentials+"\r\n\r\n"))[:3] + " "
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}

func TestForbiddenCountsOncePerKey(t *testing.T) {
	t.Parallel()
	pool := localPool("a", backend(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }), "")
	for keys, want := range map[string]string{"a,a,a,a": "403 403 403 403 ", ",,,": "403 403 403 403 ", "a,b,c,d": "403 403 429 429 "} {
		_, at := oneLoop(t, ", rate_limit: 2/h", pool, "{pool: a, rate_limit: {rate: 9/h, by: header, name: Key}}")
		got := ""
		for key := range strings.SplitSeq(keys, ",") {
			got += outcomeOn(sendRaw(t, at, "GET / HTTP/1.1\r\nHost: a\r\nKey: "+key+"\r\n\r\n"))[:3] + " "
		}
		if got != want {
			t.Errorf("keys %s: got %s, want %s", keys, got, want)
		}
	}
}

func TestTimeoutsOfARoute(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/long" {
			time.Sleep(300 * time.Millisecond)
			return
		}
		<-r.Context().Done()
	})
	p, at := oneLoop(t, "", localPool("a", port, ", timeout: 1h")+","+localPool("b", port, ", timeout: 10ms"),
		"{path: /short, timeout: 10ms, pool: a}, {path: /long, timeout: 1h, pool: b}, {timeouts: {client: 10ms}, pool: a}")
	for request, want := range map[string]string{"GET /short": "504", "GET /long": "200", "POST /": "408"} {
		length := map[bool]int{true: 1}[request == "POST /"]
		c := sendRaw(t, at, fmt.Sprintf("%s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", request, length))
		if got := outcomeOn(c); got[:3] != want {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
	if n := p.Pools()[0].Servers[0].Failures; n != 0 {
		t.Errorf("the server is blamed for %d timeouts of a route", n)
	}
	_, at = oneLoop(t, ", protocol: tcp", localPool("a", port, ""), "{timeouts: {tunnel: 10ms}, pool: a}")
	c, err := dial(at)
	if errors.Is(err, syscall.ECONNRESET) { // the timeout has expired before this goroutine saw the connection
		return
	} else if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := outcomeOn(c); got != "closed" {
		t.Errorf("an idle tunnel: got %s", got)
	}
}
