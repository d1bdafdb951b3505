package server

import (
	"bufio"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// readLive returns what a page receives until that has all of some texts.
func readLive(t *testing.T, url string, texts ...string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	got, lines := "", bufio.NewScanner(res.Body)
	for _, text := range texts {
		for !strings.Contains(got, text) {
			if !lines.Scan() {
				t.Fatalf("got %s, want %q", got, text)
			}
			got += lines.Text()
		}
	}
	return got
}

func TestPublicPageHasOnlyNamesAndNumbers(t *testing.T) {
	dir, page, listener := t.TempDir(), nettest.Free(t), nettest.Free(t)
	cert := certtest.New(t, &x509.Certificate{DNSNames: []string{"hunter2.test"}}, nil)
	certtest.Write(t, &cert, dir+"/cert", dir+"/key")
	filetest.Write(t, dir+"/d.yaml", fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
http: {listen: "%[2]s"}
listeners:
  - {address: 127.0.0.1, port: %[3]d}
  - {address: 127.0.0.22, port: %[4]d, protocol: https, certificates: [{cert: %[1]s/cert, key: %[1]s/key}]}
pools:
  - {name: app, checks: {type: http, uri: /hunter2, interval: 20ms}, real_servers: ["127.0.0.22:1", {name: web2, address: "127.0.0.22:2"}]}
  - {name: page, real_servers: ["%[2]s"]}
routes:
  - {path: /hunter2, answer: 200}
  - {host: hunter2.test, client: 127.0.0.22/32, pool: app}
  - {name: statistics, request_headers: {set: {Drover-Public: 1}}, pool: page}`, dir, page, listener.Port(), nettest.Free(t).Port()))
	p := newProcess(t, dir+"/d.yaml", slog.New(slog.DiscardHandler))
	runtest.Start(t, func(ctx context.Context) error { return Run(ctx, p, Upgrades{}) })
	public, full := "http://"+listener.String(), "http://"+page.String()
	polltest.Until(t, "the servers are down", func() bool { return strings.Contains(ask(full+"/metrics"), `pool="app",state="down"} 2`) })
	ask(public + "/hunter2")

	metrics := ask(public + "/metrics")
	for _, want := range []string{`server_up{pool="app",server="server 1"} 0`, `server="web2"`, `route="route 1"`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s:\n%s", want, metrics)
		}
	}
	shown := metrics + ask(public+"/charts") + readLive(t, public+"/live", `"statistics"`, `"web2"`, "event: recent")
	for _, secret := range []string{"hunter2", "127.0.0.22", dir} {
		if strings.Contains(shown, secret) {
			t.Errorf("the page shows %s:\n%s", secret, shown)
		}
	}
	readLive(t, full+"/live", "path=/hunter2", "127.0.0.22")
}
