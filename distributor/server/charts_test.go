package server

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// One of the three real servers responds with errors, and one refuses connections.
func TestTrafficByRoutePoolAndServer(t *testing.T) {
	server := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		port := nettest.Port(s.Listener)
		return port
	}
	at, closed := nettest.Free(t).String(), nettest.Free(t).String()
	_, port, _ := net.SplitHostPort(at)
	_, refusing, _ := net.SplitHostPort(closed)
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	text := fmt.Sprintf(`
distributor: {threads: 2, socket: ""}
listeners: [{address: 127.0.0.1, port: %s}]
pools:
  - name: app
    balance: roundrobin
    max_fails: 0
    real_servers: [{name: good, address: 127.0.0.1, port: %s}, {name: ill, address: 127.0.0.1, port: %s}, {name: gone, address: 127.0.0.1, port: %s}]
routes: [{name: all, pool: app}]
`, port, server(200), server(500), refusing)
	filetest.Write(t, path, text)
	f, err := configcheck.LoadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.New(f, nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	runtest.Start(t, p.Run)

	traffic := newTraffic(p, func() []string { return nil })
	first := traffic.read()
	if rows := traffic.add(first); !math.IsNaN(rows["route all"].Values[0]) {
		t.Errorf("a rate after one reading: %v", rows["route all"])
	}
	const requests = 60
	for range requests {
		res, err := http.Get("http://" + at)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, res.Body)
		res.Body.Close()
	}
	second := traffic.read()
	second.at = first.at.Add(10 * time.Second)
	rows := traffic.add(second)
	rate := func(row string, column int) int { return int(math.Round(rows[row].Values[column] * 10)) }
	good, ill, gone := rate("server good of app", 0), rate("server ill of app", 0), rate("server gone of app", 0)
	if good == 0 || ill == 0 || gone == 0 || good+ill != requests {
		t.Errorf("%d requests went to the good server, %d to the ill one and %d to the one that is gone, want %d responses", good, ill, gone, requests)
	}
	for row, want := range map[string]int{"server good of app": 0, "server ill of app": ill, "server gone of app": gone, "pool app": ill + gone, "route all": ill, "": ill} {
		if got := rate(row, 1); got != want {
			t.Errorf("%q has %d errors, want %d", row, got, want)
		}
	}
	if got := rate("pool app", 0); got != good+ill+gone {
		t.Errorf("the pool has %d requests, want %d", got, good+ill+gone)
	}
	latest := traffic.latest.Load()
	if x := latest.Rows["server good of app"]; latest.Seconds != 10 || x[2] <= 0 || x[3] < x[2] {
		t.Errorf("the page has %v over %v s", x, latest.Seconds)
	}
	if x := latest.Rows["listener "+f.Listeners[0].Name]; x[0] <= 0 {
		t.Errorf("the listener has no rate: %v", latest.Rows)
	}
	if x := latest.Rows["server gone of app"]; !math.IsNaN(float64(x[3])) {
		t.Errorf("a server that never responds has a latency: %v", x)
	}
}

func TestDrainedServerIsNotChartedAsDown(t *testing.T) {
	s := &admin.BalanceServerStatus{Name: "a1", State: "off", ReportedDown: true}
	if !countsAsDown(s, []string{"a2"}) || countsAsDown(s, []string{"a1"}) {
		t.Error("a server that its agent reports as down must count unless it is drained")
	}
}
