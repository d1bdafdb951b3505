package main

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

var (
	changeSeeds = flag.Int("change-seeds", 1, "run TestRandomReloadsAndUpgrades with `N` seeds")
	changeSteps = flag.Int("change-steps", 12, "make `N` changes per seed in TestRandomReloadsAndUpgrades")
)

// randomFiles generates configurations that differ in what is decided per connection, and per request.
type randomFiles struct {
	*rand.Rand
	cert, key string
	cas       [2]string
	servers   [2]string
}

func (g *randomFiles) oneOf(list ...string) string { return list[g.IntN(len(list))] }

// next returns a file with the placeholder PORT. Most files keep the protocol, so that connections survive.
func (g *randomFiles) next(secure bool) string {
	listener := "address: " + g.oneOf("0.0.0.0", "127.0.0.1", "[127.0.0.1, 127.0.0.2]") + g.oneOf("", ", forwarded_from: [127.0.0.0/8]")
	if secure != (g.IntN(8) == 0) {
		ca := g.oneOf(g.cas[:]...)
		listener += fmt.Sprintf(", protocol: https, certificates: [{cert: %s, key: %s}]", g.cert, g.key) +
			g.oneOf("", "", "", ", min_tls_version: 1.3") +
			g.oneOf("", ", client_auth: "+ca, ", client_auth: {mode: optional, ca: "+ca+"}", ", client_auth: {mode: optional, ca: "+g.cas[0]+"}") +
			`, request_headers: {set: {X-User: "{tls_client_subject}"}}`
	}
	return fmt.Sprintf("listeners: [{port: PORT, %s}]\npools: [{name: app, real_servers: ['%s']}]\nroutes: [%s{pool: app}]",
		listener, g.oneOf(g.servers[:]...), g.oneOf("", "", "{path: /admin, answer: 403}, ", "{client: 192.0.2.1, answer: 410}, "))
}

// visitor is a client that keeps its connection.
type visitor struct {
	name, host string // host is a scheme and an address
	transport  *http.Transport
}

func (v *visitor) get(tr *http.Transport, port uint16) string {
	r, _ := http.NewRequest("GET", fmt.Sprintf("%s:%d/admin", v.host, port), nil)
	r.Host = "example.com"
	r.Header.Set("X-Forwarded-For", "192.0.2.1")
	res, err := (&http.Client{Transport: tr, Timeout: time.Minute}).Do(r)
	if err != nil {
		return "refused"
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body), err)
}

func newVisitors(user tls.Certificate) (all []*visitor) {
	for _, host := range []string{"http://127.0.0.1", "http://127.0.0.2", "https://127.0.0.1", "https://127.0.0.2"} {
		for variant := range 8 {
			multiplexed, known, old := variant&1 != 0, variant&2 != 0, variant&4 != 0
			if strings.HasPrefix(host, "http:") && (known || old) {
				continue
			}
			tr := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
			tr.Protocols.SetHTTP1(!multiplexed)
			tr.Protocols.SetHTTP2(multiplexed)
			tr.Protocols.SetUnencryptedHTTP2(multiplexed)
			if known {
				tr.TLSClientConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &user, nil }
			}
			if old {
				tr.TLSClientConfig.MaxVersion = tls.VersionTLS12
			}
			all = append(all, &visitor{fmt.Sprintf("%s (HTTP/2 %v, certificate %v, TLS 1.2 %v)", host, multiplexed, known, old), host, tr})
		}
	}
	return all
}

// Clients keep their connections through random reloads and upgrades. Each response must equal that of a fresh distributor with the file.
//
//test:soak-distributor -change-seeds 10 -change-steps 100
func TestRandomReloadsAndUpgrades(t *testing.T) {
	g, dir := new(randomFiles), t.TempDir()
	var user tls.Certificate
	for i := range 2 {
		ca := certtest.New(t, &x509.Certificate{
			Subject: pkix.Name{CommonName: fmt.Sprint("ca", i)}, IsCA: true, BasicConstraintsValid: true,
		}, nil)
		text, _ := certtest.PEM(&ca)
		g.cas[i] = filetest.Temp(t, "ca.pem", text)
		if i == 0 {
			user = certtest.New(t, &x509.Certificate{
				Subject: pkix.Name{CommonName: "alice"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
			}, &ca)
		}
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprint(w, i, r.Header["X-User"], r.Header["X-Forwarded-For"], r.Header["X-Forwarded-Proto"])
		}))
		defer s.Close()
		g.servers[i] = s.Listener.Addr().String()
	}
	g.cert, g.key = filepath.Join(dir, "site.pem"), filepath.Join(dir, "site.key")
	certtest.Write(t, new(certtest.New(t, &x509.Certificate{DNSNames: []string{"example.com"}}, nil)), g.cert, g.key)
	for seed := range uint64(*changeSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g.Rand = rand.New(rand.NewPCG(seed, 0))
			changeAtRandom(t, g, newVisitors(user))
		})
	}
}

func changeAtRandom(t *testing.T, g *randomFiles, visitors []*visitor) {
	x := install(t)
	file := ""
	write := func(step int) {
		file = g.next(step%12 < 8)
		x.replaceFile(strings.ReplaceAll(file, "PORT", fmt.Sprint(x.web.Port())))
	}
	write(0)
	p := x.start().Ready()
	pid := p.Process.Pid
	for step := range *changeSteps {
		compareWithFreshStart(t, x, file, slices.DeleteFunc(slices.Clone(visitors), func(*visitor) bool { return g.IntN(4) == 0 }))
		switch g.IntN(4) {
		case 0:
			write(step)
			pid = x.mustUpgrade()
			continue
		case 1:
			pid = x.mustUpgrade()
		}
		write(step)
		for range 2 { // the first message can belong to a reload that began before the change
			before := strings.Count(p.Log(), "file read")
			_ = syscall.Kill(pid, syscall.SIGHUP)
			polltest.Until(t, "the file is reloaded", func() bool { return strings.Count(p.Log(), "file read") > before })
		}
	}
}

func compareWithFreshStart(t *testing.T, x *installation, file string, visitors []*visitor) {
	fresh := install(t)
	fresh.replaceFile(strings.ReplaceAll(file, "PORT", fmt.Sprint(fresh.web.Port())))
	p := fresh.start().Ready()
	defer p.Signal(syscall.SIGKILL)
	for _, v := range visitors {
		once := v.transport.Clone()
		want := v.get(once, fresh.web.Port())
		once.CloseIdleConnections()
		// A client with the wrong protocol sees an error response or a reset, depending on the timing.
		mismatch := strings.HasPrefix(v.host, "https") != strings.Contains(file, "https")
		if got := v.get(v.transport, x.web.Port()); got != want && (!mismatch || got != "refused" && !strings.HasPrefix(got, "400")) {
			t.Fatalf("%s got %q, but %q after a fresh start with\n%s", v.name, got, want, file)
		}
	}
}
