package apiserver_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

const siteText = `vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    min_servers: 1
    real_servers:
      - {name: web1, address: 10.0.0.11}
      - {name: both, address: 10.0.0.12}
      - {name: parked, address: 10.0.0.13, weight: 0}
  - name: db
    address: 192.0.2.10
    port: 5432
    real_servers:
      - {name: both, address: 10.0.0.12}
      - {name: db1, address: 10.0.0.21}
`

// tokenSuffix follows the name of a user in its token.
const tokenSuffix = "-0123456789abcdef"

// site is a director whose page has an address with TLS and one without.
type site struct {
	t          *testing.T
	server     *apiserver.Server
	url, plain string
	ca         string // file
	http       *http.Client
}

// newSite returns a standalone director with siteText.
func newSite(t *testing.T) *site {
	s := startSite(t, siteText)
	polltest.Until(t, "the director has its services", func() bool {
		list, err := s.client("admin").Services(t.Context())
		return err == nil && len(list) == 2
	})
	return s
}

func startSite(t *testing.T, text string) *site {
	dir := t.TempDir()
	d, _, stop := apiserver.Running(t, dir, "director: {interface: eth0, socket: \"\"}\n"+text)
	t.Cleanup(stop)
	return serveSite(t, dir, d, http.NotFoundHandler(), slog.New(slog.DiscardHandler))
}

// serveSite serves the page and the API of a director.
func serveSite(t *testing.T, dir string, d *apiserver.Server, metrics http.Handler, log *slog.Logger) *site {
	files := &httpconf.TLS{Listen: []netip.AddrPort{nettest.Free(t)}, Cert: filepath.Join(dir, "page.pem"),
		Key: filepath.Join(dir, "page.key"), Users: filepath.Join(dir, "users"), ClientCA: filepath.Join(dir, "admin.pem")}
	admin := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: "admin"}}, nil)
	certtest.Write(t, &admin, files.ClientCA, filepath.Join(dir, "admin.key"))
	cert := certtest.New(t, &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, DNSNames: []string{"lb.example"}}, nil)
	certtest.Write(t, &cert, files.Cert, files.Key)
	users := "admin admin # a certificate\n"
	for _, line := range []string{"viewer viewer", "operator operator", "admin admin", "deployer:web deployer",
		"previewer previewer", "banner banner", "source:consul,name source"} {
		users += line + " " + strings.Fields(line)[1] + tokenSuffix + "\n"
	}
	filetest.Write(t, files.Users, users)
	filetest.Chmod(t, files.Users, 0o600)
	plain := nettest.Free(t)
	runtest.Start(t, func(ctx context.Context) {
		o := httpconf.Options{Written: true, Listen: []netip.AddrPort{plain}, TLS: files}
		page.New(d, metrics, log).Run(ctx, o)
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(filetest.Read(t, files.Cert)))
	s := &site{t: t, server: d, url: "https://" + files.Listen[0].String(), plain: "http://" + plain.String(), ca: files.Cert,
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	t.Cleanup(s.http.CloseIdleConnections)
	polltest.Until(t, "both addresses listen", func() bool {
		return !slices.ContainsFunc([]string{s.url, s.plain}, func(url string) bool {
			res, err := s.http.Get(url)
			return err != nil || res.Body.Close() != nil
		})
	})
	return s
}

// client returns a client for a user. Its first director is down.
func (s *site) client(user string) *client.Client {
	down := "https://" + nettest.Free(s.t).String()
	c, err := client.New(client.Config{Directors: []string{down, s.url}, Token: user + tokenSuffix, CAFile: s.ca})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// send sends "METHOD PATH" with the token of a user and pairs of other headers.
func (s *site) send(base, user, route, body string, header ...string) (int, string) {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequestWithContext(s.t.Context(), method, base+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+user+tokenSuffix)
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	r.Host = r.Header.Get("Host")
	res, err := s.http.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// Each role can use exactly these routes. A new route is available to nobody until it is added here.
func TestRolesOfRoutes(t *testing.T) {
	deployer := []string{"getDaemon", "getOpenAPI", "getServices", "getDrainProgress", "drainServer", "undrainServer", "shiftShares",
		"getVerifications"}
	viewer := []string{"getDaemon", "getOpenAPI", "getServices", "getDrainProgress", "getVerdict", "getStatus", "getChecks", "getEvents",
		"getRouting",
		"getSinks", "getSourceHistory", "getHistory", "getCluster", "getClusterEvents", "getVerifications", "getBans", "getTopClients"}
	operator := slices.Concat(viewer, []string{"drainServer", "undrainServer", "rollBack", "rollBackChange", "handOver",
		"addBans", "liftBans", "getClient"})
	admin := slices.Concat(operator, []string{"examineHost", "forgetMember", "promoteAlone", "shiftShares",
		"testSinks", "getTimeouts", "setTimeouts", "resetCounters", "getSpecification",
		"applySpecification", "getDiff", "plan", "getVersion", "setMaintenance", "getSource", "applySource",
		"getSourceVersion", "rollBackSource", "reportSource"})
	roles := map[string][]string{"deployer": deployer, "viewer": viewer, "operator": operator, "admin": admin,
		"banner":    {"getDaemon", "getOpenAPI", "getBans", "addBans", "liftBans"},
		"previewer": {"getDaemon", "getOpenAPI", "applySpecification"},
		"source":    {"getDaemon", "getOpenAPI", "getSource", "applySource", "getSourceHistory", "reportSource"}}
	s := newSite(t)
	table := apiserver.Table(s.server)
	if err := table.Validate(); err != nil {
		t.Error(err)
	}
	var strangers sync.WaitGroup // their responses are delayed
	defer strangers.Wait()
	for _, r := range table {
		route := strings.NewReplacer("{", "", "}", "").Replace(r.Pattern)
		for user, allowed := range roles {
			status, body := s.send(s.url, user, route, "invalid")
			if (status != http.StatusForbidden) != slices.Contains(allowed, r.ID) || status == http.StatusUnauthorized {
				t.Errorf("%s as %s: %d %.200s", route, user, status, body)
			}
		}
		for user, want := range map[string]string{"": "is required", "stranger": "belongs to no user"} {
			strangers.Go(func() {
				if status, body := s.send(s.url, user, route, "{}"); status != http.StatusUnauthorized || !strings.Contains(body, want) {
					t.Errorf("%s as %q: %d %.200s", route, user, status, body)
				}
			})
		}
		if status, body := s.send(s.plain, "admin", route, "{}"); status != http.StatusNotFound {
			t.Errorf("%s without TLS: %d %.200s", route, status, body)
		}
	}
}

func TestRejectedRequests(t *testing.T) {
	const drain, undrain, web1 = "POST /v1/servers/drain", "POST /v1/servers/undrain", `{"server": "web1"}`
	s := newSite(t)
	basic := new(http.Request{Header: http.Header{}})
	basic.SetBasicAuth("admin", "admin"+tokenSuffix)
	before := s.server.Document().Content
	for _, tc := range []struct {
		user, route, body string
		header            []string
		status            int
		want              string
	}{
		{"deployer", drain, `{"server": "db1"}`, nil, 403, "in the service db"},
		{"deployer", drain, `{"server": "both"}`, nil, 403, "in the service db, which also has this server"},
		{"deployer", drain, `{"server": "10.0.0.12"}`, nil, 403, "in the service db"},
		{"deployer", drain, `{"server": "both", "dry_run": true}`, nil, 403, "in the service db"},
		{"deployer", drain, `{"server": "both", "service": "db"}`, nil, 403, "may not drain"},
		{"deployer", drain, `{"server": "both", "service": "192.0.2.10:5432"}`, nil, 403, "may not drain"},
		{"deployer", undrain, `{"server": "db1", "service": "db"}`, nil, 403, "may not drain"},
		{"deployer", undrain, `{"server": "parked"}`, nil, 403, "may not change weights"},
		{"deployer", undrain, `{"server": "web1", "weight": 9}`, nil, 403, "--weight"},
		{"deployer", drain, `{"server": "web1", "allow_outage": true}`, nil, 403, "--allow-outage"},
		{"deployer", drain, `{"server": "web9"}`, nil, 404, "no service has"},
		{"deployer", drain, `{}`, nil, 400, "server is required"},
		{"deployer", drain, `{"server": "web1", "deadline_seconds": 1e30}`, nil, 400, "must be between"},
		{"deployer", drain, `{"server": "web1", "if_version": "9.9"}`, nil, 409, "not 9.9"},
		{"deployer", drain, strings.Repeat(" ", 70_000) + web1, nil, 413, "65536 bytes"},
		{"deployer", "GET /v1/servers/drain?server=db1&service=db", "", nil, 403, "may not"},
		{"deployer", "GET /", "", nil, 403, "no access to the page"},
		{"deployer", "GET /live", "", nil, 403, "no access to the page"},
		{"deployer", "GET /metrics", "", nil, 403, "no access to the page"},
		{"deployer", "POST /change", `{"op": "drain", "server": "db1"}`, []string{"Content-Type", "application/json"}, 403, "no access"},
		{"operator", drain, `{"server": "web1", "then": "remove"}`, nil, 403, "--then"},
		{"operator", "POST /v1/handover", `{"to": "d2", "force": true}`, nil, 403, "--force"},
		{"operator", "POST /v1/history/1.1/rollback", `{"allow_outage": true}`, nil, 403, "--allow-outage"},
		{"operator", "POST /v1/rollback", `{"force": true}`, nil, 403, "--force"},
		{"admin", drain, `{"server": "web1", "dry-run": true}`, nil, 400, "unknown field"},
		{"admin", drain + "?dry_run=true", web1, nil, 400, "no query parameter"},
		{"admin", "PUT /v1/spec", `{"content": "services: []", "dryrun": true}`, nil, 400, "unknown field"},
		{"admin", "PUT /v1/spec", `{}`, nil, 400, ""},
		{"admin", "POST /v1/spec", `{}`, nil, 405, "GET or PUT"},
		{"admin", "GET /v1/nothing", "", nil, 404, "openapi.json"},
		{"admin", drain, web1, []string{"Sec-Fetch-Site", "cross-site"}, 403, "other sites"},
		{"admin", drain, web1, []string{"Origin", "https://other.example"}, 403, "other sites"},
		{"admin", drain, web1, []string{"Host", "other.example"}, 421, "http: hosts"},
		{"", drain, web1, []string{"Authorization", basic.Header.Get("Authorization"), "Content-Type", "text/plain"}, 415, "application/json"},
		{"viewer", "GET /v1/verdict", "", []string{"Host", "lb.example:9443"}, 200, "state"}, // a name in the certificate
	} {
		if status, body := s.send(s.url, tc.user, tc.route, tc.body, tc.header...); status != tc.status || !strings.Contains(body, tc.want) {
			t.Errorf("%s %.80s as %s %q: %d %s, want %d %s", tc.route, tc.body, tc.user, tc.header, status, body, tc.status, tc.want)
		}
	}
	if history, _ := s.server.History(t.Context()); len(history) > 0 || s.server.Document().Content != before {
		t.Errorf("the specification has changed: %+v", history)
	}
}

func TestClient(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	admin, deployer := s.client("admin"), s.client("deployer")
	var version string
	expect := func(changed bool) func(*client.Result, error) {
		return func(r *client.Result, err error) {
			t.Helper()
			if err != nil || r.Changed != changed || changed && len(r.Changes) == 0 {
				t.Fatalf("got %+v, %v; want changed %v", r, err, changed)
			}
			version = r.Version
		}
	}
	rejected := func(status int) func(*client.Result, error) {
		return func(_ *client.Result, err error) {
			t.Helper()
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != status || errors.Is(err, client.ErrOutcomeUnknown) {
				t.Fatalf("got %v, want status %d", err, status)
			}
		}
	}
	if st, err := admin.Status(ctx); err != nil || st.State == "" {
		t.Errorf("status: %+v, %v", st, err)
	}
	expect(true)(deployer.Drain(ctx, "web", "both", client.Options{DryRun: true}))
	expect(true)(deployer.Drain(ctx, "web", "both", client.Options{}))
	expect(false)(deployer.Drain(ctx, "web", "both", client.Options{IfVersion: version}))
	if err := deployer.AwaitDrain(ctx, "web", "both"); err != nil {
		t.Error(err)
	}
	rejected(412)(deployer.Drain(ctx, "", "web1", client.Options{}))

	next := []byte(strings.Replace(siteText, "10.0.0.21", "10.0.0.22", 1))
	rejected(403)(deployer.Apply(ctx, next, client.Options{}))
	rejected(409)(admin.Apply(ctx, next, client.Options{IfVersion: "none"}))
	expect(true)(admin.Apply(ctx, next, client.Options{IfVersion: version, Message: "a new server"}))
	list, err := deployer.Services(ctx)
	if err != nil || len(list) != 1 || list[0].Endpoint != "TCP 192.0.2.10:80" || list[0].Servers[1].Address != "10.0.0.12:80" {
		t.Errorf("services: %+v, %v", list, err)
	}
	if err := deployer.AwaitDrain(ctx, "web", "both"); err != nil {
		t.Errorf("the drain has not survived the change: %v", err)
	}

	var all sync.WaitGroup // concurrent edits do not overwrite each other
	all.Go(func() { _, err = admin.Drain(ctx, "", "db1", client.Options{}) })
	expect(true)(deployer.Undrain(ctx, "web", "both", client.Options{}))
	all.Wait()
	polltest.Until(t, "only db1 is drained", func() bool { return strings.Count(s.server.Document().Content, "drain") == 1 })
	if err != nil {
		t.Error(err)
	}
	expect(false)(deployer.Undrain(ctx, "", "web1", client.Options{}))

	s.send(s.url, "deployer", "POST /v1/servers/drain", `{"server": "web1", "who": "root@director"}`)
	_, body := s.send(s.url, "viewer", "GET /v1/history", "")
	var history []api.Entry
	if err := json.Unmarshal([]byte(body), &history); err != nil || history[0].Who != "deployer@127.0.0.1" || history[0].What != "drain web1" {
		t.Errorf("history: %s, %v", body, err)
	}
}

func TestClientCertificate(t *testing.T) {
	s := newSite(t)
	dir := filepath.Dir(s.ca)
	forged := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: "admin"}}, nil)
	certtest.Write(t, &forged, dir+"/forged.pem", dir+"/forged.key")
	for name, admitted := range map[string]bool{"/admin": true, "/forged": false} {
		c, err := client.New(client.Config{Directors: []string{s.url}, CAFile: s.ca, CertFile: dir + name + ".pem", KeyFile: dir + name + ".key"})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Drain(t.Context(), "", "web1", client.Options{})
		if (err == nil) != admitted || errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: %v", name, err)
		}
		c.Close()
	}
}

// A user that is removed from the file gets no further events, even from a request that is already waiting.
func TestRemovedUser(t *testing.T) {
	s := newSite(t)
	ended := make(chan time.Duration)
	go func() {
		start := time.Now()
		defer func() { ended <- time.Since(start) }()
		s.send(s.url, "viewer", "GET /v1/events?after=1000000&wait=20s", "")
	}()
	users := filepath.Join(filepath.Dir(s.ca), "users")
	filetest.Write(t, users, strings.Replace(filetest.Read(t, users), "viewer viewer", "#", 1))
	if took := <-ended; took >= 20*time.Second {
		t.Error("the request has waited until its end")
	}
	if status, body := s.send(s.url, "viewer", "GET /v1/verdict", ""); status != http.StatusUnauthorized {
		t.Errorf("%d %s", status, body)
	}
}
