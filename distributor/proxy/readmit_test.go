package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// keptClient sends requests over one connection for as long as that stays open.
type keptClient struct{ http.Client }

func newKeptClient(t *testing.T, http2 bool, certs ...tls.Certificate) *keptClient {
	c := &keptClient{*clientOf(t, http2, nil, certs...)}
	tr := c.Transport.(*http.Transport)
	tr.DisableKeepAlives, tr.TLSClientConfig.MaxVersion = false, tls.VersionTLS12
	return c
}

// get returns the body of the response, preceded by "kept" or "new" for the connection, or "refused".
func (c *keptClient) get(t *testing.T, url string) string {
	var reused bool
	trace := &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) { reused = i.Reused }}
	r, _ := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), "GET", url, nil)
	res, err := c.Do(r)
	if err != nil {
		return "refused"
	}
	return map[bool]string{true: "kept ", false: "new "}[reused] + read(t, res)
}

func clientCertificate(t *testing.T, ca *authority, serial int64, lifetime time.Duration) tls.Certificate {
	return certtest.New(t, &x509.Certificate{
		SerialNumber: big.NewInt(serial), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime),
	}, &ca.Certificate)
}

// httpsFile returns a file whose responses show whether the client has a certificate. keys are those of the listener.
func httpsFile(t *testing.T) func(keys string) string {
	cert, key := certificateFiles(t)
	return func(keys string) string {
		return fmt.Sprintf(`{distributor: {threads: 2, socket: ''}, timeouts: {drain: 100ms},
			listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}], %s}],
			routes: [{client_certificate: true, answer: {status: 200, body: known}}, {answer: {status: 200, body: anonymous}}]}`, cert, key, keys)
	}
}

func TestReloadRepeatsTheChecksOfTheHandshake(t *testing.T) {
	t.Parallel()
	staff, others, file := newAuthority(t, "staff"), newAuthority(t, "others"), httpsFile(t)
	user := []tls.Certificate{clientCertificate(t, staff, 1, time.Hour)}
	const none = "name: a"
	required, optional := "client_auth: "+staff.file, "client_auth: {mode: optional, ca: "+staff.file+"}"
	for _, row := range []struct {
		name, before, after, want string
		certs                     []tls.Certificate
	}{
		{"unchanged", required, required, "kept known", user},
		{"unchanged without a certificate", optional, optional, "kept anonymous", nil},
		{"certificates become required", none, required, "refused", nil},
		{"optional becomes required", optional, required, "refused", nil},
		{"optional becomes required for a user", optional, required, "kept known", user},
		{"the client was never asked", none, optional, "new known", user},
		{"required for the host", none, "client_auth: {hosts: db.example.com, ca: " + staff.file + "}", "refused", nil},
		{"required for another host", none, "client_auth: {hosts: other.example.com, ca: " + staff.file + "}", "kept anonymous", nil},
		{"other authority", required, "client_auth: " + others.file, "refused", user},
		{"certificates are no longer requested", required, none, "kept anonymous", user},
		{"higher TLS version", none, "min_tls_version: 1.3", "refused", nil},
		{"PROXY header becomes required", none, "proxy_from: [127.0.0.1]", "refused", nil},
	} {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprint(row.name, ", HTTP/2 ", http2), func(t *testing.T) {
				p, at := serve(t, file(row.before))
				c := newKeptClient(t, http2, row.certs...)
				defer c.CloseIdleConnections()
				if got := c.get(t, "https://"+at); got == "refused" {
					t.Fatal("the first request was refused")
				}
				reloadAt(t, p, at, file(row.after))
				if got := c.get(t, "https://"+at); got != row.want {
					t.Errorf("got %s, want %s", got, row.want)
				}
			})
		}
	}
}

func TestConnectionEndsWithItsCertificate(t *testing.T) {
	t.Parallel()
	staff := newAuthority(t, "staff")
	_, at := serve(t, httpsFile(t)("client_auth: "+staff.file))
	user := clientCertificate(t, staff, 1, 2*time.Second)
	clients := []*keptClient{newKeptClient(t, false, user), newKeptClient(t, true, user)}
	for _, c := range clients {
		if got := c.get(t, "https://"+at); got != "new known" && time.Now().Before(user.Leaf.NotAfter) {
			t.Fatalf("got %s", got)
		}
	}
	time.Sleep(time.Until(user.Leaf.NotAfter) + 10*time.Millisecond)
	for i, c := range clients {
		if got := c.get(t, "https://"+at); got != "refused" {
			t.Errorf("client %d got %s with an expired certificate", i, got)
		}
	}
}

func TestReloadMovesOrEndsConnections(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 2, socket: ''}, timeouts: {drain: 100ms}, listeners: [%s],
		pools: [%s], routes: [{path: /slow, pool: a}, {path: /, answer: {status: 200, body: %s}}, {pool: a}]}`
	for _, row := range []struct{ name, listener, want string }{
		{"narrower address", "{address: 127.0.0.1, port: PORT}", "200 new"},
		{"other address", "{address: 127.0.0.2, port: PORT}", "closed"},
		{"other protocol", "{address: 0.0.0.0, port: PORT, protocol: tcp}, {address: '127.0.0.1', port: " + free(t) + "}", "closed"},
	} {
		t.Run(row.name, func(t *testing.T) {
			arrived, release := make(chan struct{}), make(chan struct{})
			pool := localPool("a", backend(t, func(http.ResponseWriter, *http.Request) { close(arrived); <-release }), "")
			p, at := serve(t, fmt.Sprintf(file, "{address: 0.0.0.0, port: PORT}", pool, "old"))
			idle, active := dialFrom(t, 1, at), sendRaw(t, at, "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n")
			getOn(idle, "/")
			<-arrived
			reloadAt(t, p, at, fmt.Sprintf(file, row.listener, pool, "new"))
			close(release)
			if got := outcomeOn(active); got != "200" {
				t.Errorf("the active request got %s", got)
			}
			if a, b := getOn(idle, "/"), getOn(active, "/"); a != row.want || b != row.want {
				t.Errorf("got %s and %s, want %s", a, b, row.want)
			}
		})
	}
}

func TestReloadAppliesTheConnectionLimit(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms},
		listeners: [{address: 127.0.0.1, port: PORT, max_connections_per_client: %d}], routes: [{answer: 204}]}`
	for name, before := range map[string]int{"added": 0, "lowered": 9} {
		t.Run(name, func(t *testing.T) {
			p, at := serve(t, fmt.Sprintf(file, before))
			var all []net.Conn
			for range 5 {
				all = append(all, dialFrom(t, 1, at))
				getOn(all[len(all)-1], "/")
			}
			reloadAt(t, p, at, fmt.Sprintf(file, 2))
			got := map[string]int{}
			for _, c := range all {
				got[getOn(c, "/")[:3]]++
			}
			if got["204"] != 2 || got["429"] != 3 {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestReloadVerifiesServersAgain(t *testing.T) {
	t.Parallel()
	port, ca := tlsBackend(t, func(http.ResponseWriter, *http.Request) {})
	pool := localPool("a", port, ", protocol: https, tls: {server_name: example.com, ca: "+ca+"}")
	file := strings.Replace(fmt.Sprintf(fourLoops, pool), "threads: 4", "threads: 1", 1)
	p, at := serve(t, file)
	c := dialFrom(t, 1, at)
	if got := getOn(c, "/"); got != "200" {
		t.Fatalf("got %s", got)
	}
	filetest.Replace(t, ca, filetest.Read(t, newAuthority(t, "other").file))
	reloadAt(t, p, at, file)
	if got := getOn(c, "/"); !strings.HasPrefix(got, "502") {
		t.Errorf("got %s from a server that the new file does not trust", got)
	}
}

// A certificate has several chains if its issuer is cross-signed.
func TestClientsWithSeveralChains(t *testing.T) {
	staff, others, unknown := newAuthority(t, "staff"), newAuthority(t, "others"), newAuthority(t, "unknown")
	auth := distconf.ClientAuth{CA: filetest.Temp(t, "ca.pem", filetest.Read(t, staff.file)+filetest.Read(t, others.file)),
		CRL: filetest.Temp(t, "crl.pem", revocationList(t, staff, 666))}
	read, err := followFiles(func() (*clientAuthorities, error) { return readClientAuthorities(auth) }, auth.CA, auth.CRL)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{file: &distconf.File{Listeners: []distconf.Listener{{ClientAuth: &auth}}},
		files: &files{tls: &siteTLS{clientCAs: map[[2]string]*followed[*clientAuthorities]{{auth.CA, auth.CRL}: read}}}}
	clientWith := func(chains ...[]*x509.Certificate) *client {
		return &client{w: &worker{site: s}, listener: &listener{site: s}, secure: &hello{chains: chains}}
	}
	chain := func(ca *authority, serial int64, lifetime time.Duration) []*x509.Certificate {
		return []*x509.Certificate{clientCertificate(t, ca, serial, lifetime).Leaf, ca.Leaf}
	}
	revoked, long, short := chain(staff, 666, time.Hour), chain(others, 1, 10*time.Minute), chain(staff, 2, time.Minute)
	if got := s.files.tls.authorities(&auth).validUntil([][]*x509.Certificate{long, short}); !got.Equal(long[0].NotAfter) {
		t.Errorf("valid until %s, want the end of the longer chain", got)
	}
	if clientWith(chain(staff, 3, -time.Minute)).verifyCertificate() {
		t.Error("an expired certificate passes")
	}
	removed := clientWith(revoked)
	removed.w.site = &site{files: &files{tls: new(siteTLS)}}
	for name, tc := range map[string]struct {
		client *client
		want   bool
	}{
		"its only chain":              {clientWith(revoked), true},
		"one of two chains":           {clientWith(revoked, long), false},
		"authority no longer trusted": {clientWith(chain(unknown, 1, time.Hour)), false},
		"list no longer in use":       {removed, false},
	} {
		if got := tc.client.revoked(); got != tc.want {
			t.Errorf("%s: revoked: %t", name, got)
		}
	}
}
