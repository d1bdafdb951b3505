package commands

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/status"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// statusSocket is a socket that sends the same response for any path.
func statusSocket(t *testing.T, status string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, path, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, status) }))
	return path
}

func TestStatusWithoutDirector(t *testing.T) {
	agent := fakeAgent(t, `{"version": "0.3.0", "started": "2026-03-01T11:00:00Z", "name": "web1", "pool": "web", "address": "10.0.0.11",
		"vips": [{"address": "192.0.2.10", "phase": "silent", "ready": true}, {"address": "192.0.2.11", "phase": "answered", "reason": "this host answers ARP requests for it"}],
		"down": {"TCP 192.0.2.10:80": "nothing listens"}, "directors": [{"name": "d2", "state": "failed"}, {"name": "d1", "state": "alive"}]}`)
	distributor := fakeDistributor(t, `{"version": "0.3.0", "started": "2026-03-01T11:50:00Z",
		"routes": [{"name": "app", "requests": 1200, "codes": {"2xx": 1190, "5xx": 10}}],
		"pools": [{"name": "app", "servers": [{"name": "a", "address": "10.0.0.21:80", "state": "up", "weight": 1, "active": 3}, {"name": "b", "address": "10.0.0.22:80", "state": "off"}],
		"unresolved": {"c.example": "no such host"}}]}`,
		`{"services": [{"name": "app", "service": "pool app", "state": "in", "counts": {"active": 3}, "servers": [
			{"name": "a", "server": "10.0.0.21:80", "state": "in", "weight": 1, "counts": {"active": 3}},
			{"name": "b", "server": "10.0.0.22:80", "state": "drained"}]}]}`)
	st, ok, err := status.FetchHost(t.Context(), agent, distributor)
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	var b strings.Builder
	if err := st.Print(&b, output.Paint{}, false, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	const want = `real server web1, pool web: 1 of 2 VIPs ready; VERDICT

CRITICAL: VIP 192.0.2.11 is not ready: this host would answer ARP requests for 192.0.2.11 (this host answers ARP requests for it)
  to fix it: run drover doctor
CRITICAL: TCP 192.0.2.10:80 is down: nothing listens
  to fix it: start or repair the program that serves it on this host

VIP         STATE     REMARK
192.0.2.10  ready     -
192.0.2.11  answered  this host answers ARP requests for it

directors: d1 (alive), d2 (failed); drover status there shows the services

drover-realserver 0.3.0, started 1h00m ago

distributor: 1 pool, 1 of 3 real servers in, 1200 requests (10 failed); VERDICT

WARNING: real server c.example of app is down: no such host
  to fix it: repair c.example (see drover explain app), or run drover server drain c.example

NAME  ADDRESS       SCHED  STATE    SINCE  WEIGHT  ACTIVE  INACTIVE  REMARK
app   pool app             in       -      -       3       0         -
  a   10.0.0.21:80         in       -      1       3       0         -
  b   10.0.0.22:80         drained  -      0       0       0         -

drover-distributor 0.3.0, started 10m0s ago; drover top shows the traffic
`
	// Package verdict tests the words of the verdicts.
	got := regexp.MustCompile(`(?m)(ready|failed\)); .*(not ready|out|impaired)$`).ReplaceAllString(b.String(), "$1; VERDICT")
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", b.String(), want)
	}

	none := filepath.Join(t.TempDir(), "none")
	if _, ok, err := status.FetchHost(t.Context(), none, none); ok || err != nil {
		t.Errorf("without daemons: %v, %v", ok, err)
	}
	if _, _, err := status.FetchHost(t.Context(), statusSocket(t, "no JSON"), none); err == nil || !strings.Contains(err.Error(), "systemctl status drover-realserver") {
		t.Errorf("a broken agent: %v", err)
	}
}

// The installed starter files do not count as configuration.
func TestStoppedDaemons(t *testing.T) {
	if got := status.Stopped("../../packaging/starter"); len(got) > 0 {
		t.Errorf("starter files: %q", got)
	}
	dir := t.TempDir()
	sockets := map[string]bool{filepath.Join(dir, "none"): true, deadSocket(t): true, statusSocket(t, "{}"): false, "": false}
	for socket, stopped := range sockets {
		filetest.Write(t, filepath.Join(dir, "director.yaml"), fmt.Sprintf("director: {socket: %q}\nvips: []\nservices: []\n", socket))
		filetest.Write(t, filepath.Join(dir, "distributor.yaml"),
			fmt.Sprintf("distributor: {socket: %q}\nlisteners: [{address: 10.0.0.1, port: 80}]\nroutes: [{answer: 204}]\n", socket))
		var want []string
		if stopped {
			want = []string{"drover-director", "drover-distributor"}
		}
		if got := status.Stopped(dir); !slices.Equal(got, want) {
			t.Errorf("socket %q: got %q, want %q", socket, got, want)
		}
	}
}

// deadSocket returns the socket that a killed daemon leaves behind.
func deadSocket(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	_ = l.Close()
	return path
}

func TestDeadSocketDoesNotHideOtherDaemons(t *testing.T) {
	st, ok, err := status.FetchHost(t.Context(), fakeAgent(t, `{"name": "web1"}`), deadSocket(t))
	if !ok || err != nil || st.RealServer.Name != "web1" || st.Distributor != nil {
		t.Errorf("got %+v, %v, %v", st, ok, err)
	}
}

func TestStatusIsRepeated(t *testing.T) {
	url := standaloneDirector(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r, w := io.Pipe()
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"drover", "status", "--watch", "--director", url}, strings.NewReader(""), w, io.Discard)
		w.Close()
	}()
	buf, seen := make([]byte, 1<<16), ""
	for strings.Count(seen, "drover-director") < 2 {
		n, err := r.Read(buf)
		if err != nil {
			t.Fatalf("%v after %s", err, seen)
		}
		seen += string(buf[:n])
	}
	stop()
	go io.Copy(io.Discard, r)
	if status := <-ended; status != 0 {
		t.Errorf("status %d", status)
	}
}
