package server

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"log/slog"
	mrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// vip forwards connections to several addresses in turn, like a director.
type vip struct {
	port string
	next atomic.Uint32
	mu   sync.Mutex // guards to
	to   []string
}

func newVIP(t *testing.T) *vip {
	t.Helper()
	v := new(vip)
	v.port = nettest.Port(nettest.Serve(t, "tcp", "127.0.0.1:0", v.pass))
	return v
}

func (v *vip) pass(c net.Conn) {
	v.mu.Lock()
	to := v.to[int(v.next.Add(1))%len(v.to)]
	v.mu.Unlock()
	s, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		io.Copy(s, c)
		s.Close()
	}()
	io.Copy(c, s)
}

func (v *vip) set(to ...string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.to = to
}

// acmeServer runs pebble with all names resolving to 127.0.0.1. It validates names at the ports of two VIPs. If before is not nil, it is called
// before each request is handled.
func acmeServer(t *testing.T, plain, secure *vip, before func(*http.Request), blocked ...string) (acme string, root *x509.CertPool) {
	t.Helper()
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	udp := nettest.Listen(t, "tcp", "127.0.0.1:0")
	names := &dns.Server{Listener: udp, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetReply(q)
		if q.Question[0].Qtype == dns.TypeA {
			m.Answer = append(m.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1}, A: net.IPv4(127, 0, 0, 1)})
		}
		w.WriteMsg(m)
	})}
	go names.ActivateAndServe()
	t.Cleanup(func() { names.Shutdown() })
	var httpPort, httpsPort int
	fmt.Sscan(plain.port, &httpPort)
	fmt.Sscan(secure.port, &httpsPort)
	logger := log.New(t.Output(), "pebble ", 0)
	store := db.NewMemoryStore()
	for _, name := range blocked {
		if err := store.AddBlockedDomain(name); err != nil {
			t.Fatal(err)
		}
	}
	issuer := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {Description: "default", ValidityPeriod: 7_776_000}})
	front := wfe.New(logger, store, va.New(logger, httpPort, httpsPort, false, udp.Addr().String(), store), issuer, []string{"pebble.example"}, false, false, 1, 1)
	var requests sync.Mutex // pebble returns accounts while another request may be modifying them
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before != nil {
			before(r)
		}
		requests.Lock()
		defer requests.Unlock()
		front.Handler().ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	path := filetest.Temp(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	res := httptest.NewRecorder()
	front.ManagementHandler().ServeHTTP(res, httptest.NewRequest("GET", wfe.RootCertPath+"0", nil))
	root = x509.NewCertPool()
	if !root.AppendCertsFromPEM(res.Body.Bytes()) {
		t.Fatalf("no root certificate: %s", res.Body)
	}
	return fmt.Sprintf("directory: %s%s, ca: %s", s.URL, wfe.DirectoryPath, path), root
}

// serialOf returns the serial number of the certificate that a distributor presents for a name, or "" if it is invalid.
func serialOf(at, name string, root *x509.CertPool) string {
	c, err := tls.Dial("tcp", at, &tls.Config{ServerName: name, RootCAs: root})
	if err != nil {
		return ""
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func TestCertificatesOfACMEServers(t *testing.T) {
	for _, challenge := range []string{"tls-alpn-01", "http-01"} {
		t.Run(challenge, func(t *testing.T) {
			plain, secure, dir := newVIP(t), newVIP(t), t.TempDir()
			server, root := acmeServer(t, plain, secure, nil, "blocked.example")
			http, https := nettest.Free(t).String(), nettest.Free(t).String()
			plain.set(http)
			secure.set(https)
			if challenge == "tls-alpn-01" { // the server has no certificate for it
				server += "}, client_auth: {" + server[strings.Index(server, "ca: "):]
			}
			text := fmt.Sprintf(`
distributor: {threads: 2, socket: "", acme_storage: %s/acme.json}
listeners:
  - {address: 127.0.0.1, port: %s}
  - {address: 127.0.0.1, port: %s, protocol: https, acme: {email: admin@site.example, challenge: %s, %s}}
pools: []
routes: [{host: [www.site.example, shop.site.example, NEW], answer: 200}, {host: blocked.example, answer: 200}, {redirect: "https://{host}{path}"}]
`, dir, http[len("127.0.0.1:"):], https[len("127.0.0.1:"):], challenge, server)
			certify(t, dir) // only for the name "site"
			text = strings.Replace(text, "protocol: https,", fmt.Sprintf("protocol: https, certificates: [{cert: %[1]s/cert, key: %[1]s/key}],", dir), 1)
			rewrite := start(t, strings.ReplaceAll(text, ", NEW", ""))
			eventually(t, "each name has a certificate", func() bool {
				return serialOf(https, "www.site.example", root) != "" && serialOf(https, "shop.site.example", root) != ""
			})
			first := serialOf(https, "www.site.example", root)
			rewrite(strings.ReplaceAll(text, "NEW", "new.site.example"))
			eventually(t, "a new name gets one, too", func() bool { return serialOf(https, "new.site.example", root) != "" })
			if again := serialOf(https, "www.site.example", root); again != first {
				t.Errorf("after a reload: got certificate %s, want %s", again, first)
			}
			if st, err := os.Stat(filepath.Join(dir, "acme.json")); err != nil || st.Mode().Perm() != 0o600 {
				t.Errorf("the stored certificates: %v, %v", st, err)
			}
		})
	}
}

// directorAt runs a director whose cluster key is in dir, and returns the network of the cluster: the first three numbers of its addresses.
func directorAt(t *testing.T, dir string) string {
	t.Helper()
	key := filepath.Join(dir, "cluster.key")
	clustertest.WriteKey(t, key)
	network := fmt.Sprintf("127.%d.%d.", 100+mrand.IntN(100), 1+mrand.IntN(250))
	d, err := cluster.New(cluster.Options{Name: "d1", Role: cluster.Director, Label: clusterconf.DefaultLabel, Bind: netip.MustParseAddrPort(network + "1:7946"), KeyFile: key, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, d.Run)
	return network
}

// memberConfig returns the configuration of a distributor of the cluster that orders certificates for names.
func memberConfig(dir, network, server string, i int, at, names string) string {
	return fmt.Sprintf(`
distributor: {threads: 1, socket: "", acme_storage: %[3]s/acme%[1]d.json}
timeouts: {drain: 1s}
cluster: {name: l%[1]d, address: %[2]s%[4]d, key_file: %[3]s/cluster.key, voters: [{name: d1, address: %[2]s1}]}
listeners: [{address: 127.0.0.1, port: %[5]s, protocol: https, acme: {names: [%[6]s], %[7]s}}]
pools: []
routes: [{answer: 200}]
`, i, network, dir, i+1, at[len("127.0.0.1:"):], names, server)
}

// The ACME server may connect to any distributor of a VIP to validate a name, and all of them receive the certificate. If the distributor
// that ordered it fails, another one orders the next certificate.
func TestDistributorsShareCertificatesOfACMEServers(t *testing.T) {
	plain, secure, dir := newVIP(t), newVIP(t), t.TempDir()
	server, root := acmeServer(t, plain, secure, nil)
	network := directorAt(t, dir)
	at := []string{nettest.Free(t).String(), nettest.Free(t).String()}
	secure.set(at...)
	same := func(name string) bool {
		s := serialOf(at[0], name, root)
		return s != "" && s == serialOf(at[1], name, root)
	}
	var rewrite [2]func(string)
	t.Run("first", func(t *testing.T) {
		rewrite[1] = start(t, memberConfig(dir, network, server, 2, at[1], "a.example, b.example"))
		t.Run("both", func(t *testing.T) {
			rewrite[0] = start(t, memberConfig(dir, network, server, 1, at[0], "a.example, b.example"))
			eventually(t, "both have the same certificates", func() bool { return same("a.example") && same("b.example") })
		})
		secure.set(at[1])
		rewrite[1](memberConfig(dir, network, server, 2, at[1], "a.example, b.example, c.example"))
		eventually(t, "the other one orders", func() bool { return serialOf(at[1], "c.example", root) != "" })
		start(t, memberConfig(dir, network, server, 1, at[0], "a.example, b.example, c.example"))
		secure.set(at...)
		eventually(t, "the first one is back, and has it", func() bool { return same("c.example") })
	})
}
