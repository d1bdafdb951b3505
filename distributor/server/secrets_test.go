package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/secrettest"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// No output of a distributor shows a secret to another role than admin, and no error page is a secret file.
//
//test:heavy
func TestSecretsOfDistributor(t *testing.T) {
	const suffix = "-0123456789abcdef"
	dir, secure, plain, listener := t.TempDir(), nettest.Free(t), nettest.Free(t), nettest.Free(t)
	cert := certtest.New(t, &x509.Certificate{IPAddresses: []net.IP{secure.Addr().AsSlice()}}, nil)
	certtest.Write(t, &cert, dir+"/cert", dir+"/key")
	users := ""
	for _, role := range access.Roles() {
		scope := map[access.Role]string{access.Deployer: ":web", access.SourceWriter: ":web"}[role]
		users += fmt.Sprintf("%s%s %[1]s %[1]s%[3]s\n", role, scope, suffix)
	}
	filetest.Write(t, dir+"/users", users)
	filetest.Write(t, dir+"/page", "sorry")
	file := secrettest.Mark(fmt.Sprintf(`
distributor: {threads: 1, socket: "", acme_storage: %[1]s/acme.json}
http: {listen: "%s", tls: {listen: "%s", cert: %[1]s/cert, key: %[1]s/key, users_file: %[1]s/users}}`, dir, plain, secure)+
		secrettest.Distribution+secrettest.ACMEListener,
		"ECHO", secrettest.Echo(t), "PAGE", dir+"/page", "PORT", fmt.Sprint(listener.Port()), "SECURE", fmt.Sprint(nettest.Free(t).Port()))
	filetest.Write(t, dir+"/d.yaml", file)
	var log logtest.Buffer
	p := newProcess(t, dir+"/d.yaml", slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	runtest.Start(t, func(ctx context.Context) error { return Run(ctx, p, Upgrades{}) })
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: certfile.Pool([]*x509.Certificate{cert.Leaf})}}}
	defer client.CloseIdleConnections()
	send := func(role, route, body string) (int, string) {
		method, path, _ := strings.Cut(route, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "https://"+secure.String()+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+role+suffix)
		res, err := client.Do(r)
		if err != nil {
			return 0, err.Error()
		}
		defer func() { _ = res.Body.Close() }()
		b, _ := io.ReadAll(res.Body)
		return res.StatusCode, string(b)
	}
	await := func(text string, n int) {
		t.Helper()
		polltest.Until(t, "the status has "+text, func() bool {
			_, body := send("viewer", "GET /v1/status", "")
			return strings.Count(body, text) >= n
		})
	}
	await("check failed", 3)
	ask("http://" + listener.String() + "/fail")

	filetest.Replace(t, dir+"/d.yaml", strings.ReplaceAll(file, dir+"/page", dir+"/users"))
	await("must not be sent to clients", 1)
	filetest.Replace(t, dir+"/d.yaml", strings.ReplaceAll(file, `regexp: "MARKER`, `regexp: "(MARKER`))
	await("missing closing )", 1)

	drain := secrettest.Request{Body: `{"server": "web1"}`}
	secrettest.SearchRoutes(t, new(site).table(), map[string]secrettest.Request{"changeDrains": drain, "drainServer": drain,
		"undrainServer": drain, "getDrainProgress": {Target: "/v1/servers/drain?server=web1"}}, send)
	for path, want := range map[string]string{"/metrics": "query=key=(hidden)", "/charts": ""} {
		body := ask("http://" + plain.String() + path)
		secrettest.Search(t, path, body)
		if !strings.Contains(body, want) {
			t.Errorf("%s lacks %q", path, want)
		}
	}
	secrettest.SearchPage(t, "http://"+plain.String(), "status", "verdict", "recent", "events")
	secrettest.Search(t, "the log", log.String())
}
