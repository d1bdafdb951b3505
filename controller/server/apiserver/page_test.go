package apiserver_test

import (
	"bufio"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/page"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// The web page of a director has all parts, with the same content as the API.
func TestPageOfADirector(t *testing.T) {
	d, ask, stop := apiserver.Running(t, t.TempDir(), `director: {interface: eth0, socket: ""}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: rr, real_servers: [10.0.0.11]}
`)
	defer stop()
	at := nettest.Free(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	runtest.Start(t, func(ctx context.Context) {
		page.New(d, http.NotFoundHandler(), slog.New(slog.DiscardHandler)).Run(ctx, httpconf.Options{Written: true, Listen: []netip.AddrPort{at}})
	})

	var res *http.Response
	for res == nil {
		r, err := http.NewRequestWithContext(ctx, "GET", "http://"+at.String()+"/live", nil)
		if err != nil {
			t.Fatal(err)
		}
		if res, err = http.DefaultClient.Do(r); err != nil { // not listening yet
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatal(err)
			}
		}
	}
	defer res.Body.Close()
	missing := map[string]string{"status": `"healthy":`, "cluster": `"mode":"standalone"`, "services": `"name":"web"`, "routing": "null", "events": "[", "history": "["}
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, 1<<20)
	for event := ""; len(missing) > 0 && lines.Scan(); {
		if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
			event = name
		} else if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			if want, known := missing[event]; known && strings.Contains(data, want) {
				delete(missing, event)
			}
			if !json.Valid([]byte(data)) {
				t.Errorf("%s: %s", event, data)
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("missing: %v, %v", missing, lines.Err())
	}
	var services struct{ Services []struct{ Name string } }
	if ask("GET", "/v1/services", nil, &services); len(services.Services) != 1 || services.Services[0].Name != "web" {
		t.Errorf("the API reports %+v", services)
	}
}
