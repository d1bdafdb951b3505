package server

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes/routestest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// startWithUsers runs a standalone distributor, and returns its socket and a function that returns the client of a user.
func startWithUsers(t *testing.T) (socket string, as func(user string) *api.Client) {
	const suffix = "-0123456789abcdef"
	dir, at := t.TempDir(), nettest.Free(t)
	cert := certtest.New(t, &x509.Certificate{IPAddresses: []net.IP{at.Addr().AsSlice()}}, nil)
	certtest.Write(t, &cert, dir+"/cert", dir+"/key")
	users := "viewer viewer viewer%[1]s\noperator operator operator%[1]s\nadmin admin admin%[1]s\ndeployer:web deployer deployer%[1]s\n"
	filetest.Write(t, dir+"/users", fmt.Sprintf(users, suffix))
	filetest.Chmod(t, dir+"/users", 0o600)
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: %[1]s/s, acme_storage: %[1]s/acme.json}
http: {listen: "%s", tls: {listen: "%s", cert: %[1]s/cert, key: %[1]s/key, users_file: %[1]s/users}}
listeners: [{address: 127.0.0.1, port: %[4]d}]
pools:
  - {name: web, real_servers: [{name: web1, address: "127.0.0.2:1"}, {name: both, address: "127.0.0.3:1"}]}
  - {name: db, real_servers: [{name: db1, address: "127.0.0.4:2"}, {name: both, address: "127.0.0.3:2"}]}
routes: [{host: db.example, pool: db}, {pool: web}]`, dir, nettest.Free(t), at, nettest.Free(t).Port()))
	as = func(user string) *api.Client {
		c, err := api.Connect("https://"+at.String(), apiconn.Credentials{Token: user + suffix, CAFile: dir + "/cert"})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	socket = filepath.Join(dir, "s")
	local, _ := api.NewClient(socket)
	polltest.Until(t, "the API responds", func() bool {
		return as("viewer").Do(t.Context(), "GET", "/v1/status", nil, nil) == nil && local.Do(t.Context(), "GET", "/v1/status", nil, nil) == nil
	})
	return socket, as
}

//test:generate -update
func TestOpenAPI(t *testing.T) {
	socket, _ := startWithUsers(t)
	proxy := nettest.Forward(socket)
	c := routestest.New(t, proxy, "../../docs/openapi/distributor.json")
	c.Send("POST /v1/drains", `{"server": "web1", "deadline_seconds": 30}`, 200)
	c.Send("POST /v1/drains", `{"server": "web9"}`, 404)
	for _, path := range strings.Fields("daemon verdict status distribution services checks events certificates drains") {
		c.Send("GET /v1/"+path, "", 200)
	}
	c.Send("POST /v1/servers/drain", `{"server": "db1"}`, 200)
	c.Send("GET /v1/servers/drain?server=db1", "", 200)
	c.Send("POST /v1/servers/undrain", `{"server": "db1"}`, 200)
	c.Send("POST /v1/page", "", 200)
	c.Send("POST /v1/certificates/retry", "{}", 200)
	c.Send("POST /v1/certificates/account", "{}", 404)
	// The first would replace the test process. The second needs a CA, which TestAccountIsReplacedThroughTheAPI has.
	c.Complete("POST /v1/upgrade", "POST /v1/certificates/account")
}

func TestRoles(t *testing.T) {
	_, as := startWithUsers(t)
	for _, tc := range []struct {
		user, route string
		in          api.DrainRequest
		status      int
	}{
		{"stranger", "GET /v1/status", api.DrainRequest{}, 401},
		{"viewer", "GET /v1/distribution", api.DrainRequest{}, 403},
		{"viewer", "POST /v1/drains", api.DrainRequest{Server: "web1"}, 403},
		{"operator", "POST /v1/drains", api.DrainRequest{Server: "web1", AllowOutage: true}, 403},
		{"operator", "POST /v1/drains", api.DrainRequest{Server: "db1"}, 200},
		{"operator", "POST /v1/certificates/retry", api.DrainRequest{}, 403},
		{"admin", "POST /v1/page", api.DrainRequest{}, 403},
		{"admin", "POST /v1/upgrade", api.DrainRequest{}, 403},
		{"deployer", "GET /v1/status", api.DrainRequest{}, 403},
		{"deployer", "POST /v1/drains", api.DrainRequest{Server: "both"}, 403},
		{"deployer", "POST /v1/drains", api.DrainRequest{Server: "db1", End: true}, 403},
		{"deployer", "POST /v1/drains", api.DrainRequest{Pool: "db", Server: "both"}, 403},
		{"deployer", "POST /v1/drains", api.DrainRequest{Pool: "web", Server: "both", Who: "root"}, 200},
	} {
		method, path, _ := strings.Cut(tc.route, " ")
		err := as(tc.user).Do(t.Context(), method, path, tc.in, nil)
		asExpected := err == nil && tc.status == 200
		if e, refused := errors.AsType[*admin.Error](err); refused {
			asExpected = e.Status == tc.status
		}
		if !asExpected {
			t.Errorf("%s %+v as %s: got %v, want %d", tc.route, tc.in, tc.user, err, tc.status)
		}
	}
	var drains []api.PoolDrain
	err := as("deployer").Do(t.Context(), "GET", "/v1/drains", nil, &drains)
	if err != nil || len(drains) != 1 || drains[0].Server != "both" || !strings.HasPrefix(drains[0].Who, "deployer@127.") {
		t.Errorf("the deployer's drains: %+v, %v", drains, err)
	}
	if list, err := api.GetServices.Call(t.Context(), as("deployer")); err != nil || len(list.Services) != 1 {
		t.Errorf("the deployer's pools: %+v, %v", list, err)
	}
}
