//test:first

package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// newProcess returns the daemon environment for a distributor, until the test ends.
func newProcess(t *testing.T, config string, log *slog.Logger) *daemon.Process {
	p := &daemon.Process{Config: config, Log: log, Notifier: process.NewNotifier(log)}
	end := make(chan struct{})
	go p.Notifier.Run(end)
	t.Cleanup(func() { close(end) })
	return p
}

// start runs a distributor until the test ends. The returned function replaces its configuration file.
func start(t *testing.T, file string) (rewrite func(string)) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	write := func(text string) {
		t.Helper()
		filetest.Replace(t, path, text)
	}
	write(file)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, newProcess(t, path, slog.New(slog.NewTextHandler(t.Output(), nil))), Upgrades{})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return write
}

// eventually waits until a condition holds ten times in a row.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	in := 0
	for deadline := time.Now().Add(time.Minute); in < 10; {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after a minute: %s", what)
		}
		if in++; !holds() {
			in = 0
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// ask returns the body of the response to a GET request, or "" on failure.
func ask(url string) string {
	res, err := http.Get(url)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	return strings.TrimSpace(string(b))
}

func TestHealthCheckEjectsServers(t *testing.T) {
	var ill atomic.Int32
	ill.Store(-1)
	var ports []string
	for i := range int32(2) {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/health" && ill.Load() == i {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprint(w, i)
		}))
		t.Cleanup(s.Close)
		port := nettest.Port(s.Listener)
		ports = append(ports, port)
	}
	at := nettest.Free(t).String()
	_, port, _ := net.SplitHostPort(at)
	socket := filepath.Join(t.TempDir(), "s")
	file := fmt.Sprintf(`
distributor: {threads: 1, socket: %s}
listeners: [{address: 127.0.0.1, port: %s}]
pools:
  - name: app
    balance: roundrobin
    checks: [{type: http, uri: /health, interval: 50ms, fast_interval: 20ms}]
    real_servers: [{address: 127.0.0.1, port: %s}, {address: 127.0.0.1, port: %s}]
routes: [{pool: app}]
`, socket, port, ports[0], ports[1])
	rewrite := start(t, file)
	client, err := api.NewClient(socket)
	if err != nil {
		t.Fatal(err)
	}
	reported := func(want string) func() bool {
		return func() bool {
			var d api.Distributor
			err := client.Do(t.Context(), "GET", "/v1/status", nil, &d)
			return err == nil && strings.Contains(d.Pools[0].Servers[0].Reason+strings.Join(d.Warnings, ""), want)
		}
	}
	both := func() bool {
		a, b := ask("http://"+at), ask("http://"+at)
		return a != "" && b != "" && a != b
	}
	eventually(t, "both serve", both)
	ill.Store(0)
	eventually(t, "only server 1 receives requests", func() bool { return ask("http://"+at) == "1" })
	eventually(t, "the status has the reason", reported("503"))
	rewrite(strings.Replace(file, "routes: [", "routes: [{path: /new, answer: {body: new}}, ", 1))
	eventually(t, "the new file is in force", func() bool {
		if got := ask("http://" + at); got != "1" {
			t.Fatalf("got %q during a reload: the results of health checks were lost", got)
		}
		return ask("http://"+at+"/new") == "new"
	})
	ill.Store(-1)
	eventually(t, "both serve again", both)
	rewrite("routes: [")
	eventually(t, "the status has a warning about the invalid file", reported("the changed configuration file is rejected"))
}

// A shutdown waits for active requests, if necessary longer than the systemd unit allows: the daemon extends the stop timeout.
func TestAStopIsExtendedWhileItDrains(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	await := func(want string) {
		t.Helper()
		systemd.SetReadDeadline(time.Now().Add(time.Minute))
		for b := make([]byte, 4096); ; {
			n, err := systemd.Read(b)
			if err != nil {
				t.Fatalf("systemd did not receive %s: %v", want, err)
			}
			got := string(b[:n])
			if strings.HasPrefix(got, want) {
				return
			}
			if strings.HasPrefix(got, "EXTEND_") {
				t.Fatalf("got %s before %s", got, want)
			}
		}
	}

	begun, finish := make(chan struct{}), make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		close(begun)
		<-finish
		io.WriteString(w, "late")
	}))
	defer s.Close()
	release := sync.OnceFunc(func() { close(finish) })
	defer release()
	back := nettest.Port(s.Listener)
	at := nettest.Free(t).String()
	_, port, _ := net.SplitHostPort(at)
	file := filepath.Join(t.TempDir(), "distributor.yaml")
	text := fmt.Sprintf("distributor: {threads: 1, socket: \"\"}\nlisteners: [{address: 127.0.0.1, port: %s}]\n"+
		"pools: [{name: app, port: %s, real_servers: [127.0.0.1]}]\nroutes: [{pool: app}]\ntimeouts: {drain: 5m}\n", port, back)
	filetest.Write(t, file, text)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended, answer := make(chan error, 1), make(chan string, 1)
	go func() {
		ended <- Run(ctx, newProcess(t, file, slog.New(slog.NewTextHandler(t.Output(), nil))), Upgrades{})
	}()
	await("READY=1")
	go func() { answer <- ask("http://" + at) }()
	select {
	case <-begun:
	case got := <-answer:
		t.Fatalf("got %q before the server had responded", got)
	}
	stop()
	await("EXTEND_TIMEOUT_USEC=")
	release()
	if got := <-answer; got != "late" {
		t.Errorf("the active request got %q", got)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestStatusMetricsAndAccessLog(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "hello") }))
	t.Cleanup(s.Close)
	back := nettest.Port(s.Listener)
	at, dir := nettest.Free(t).String(), t.TempDir()
	_, port, _ := net.SplitHostPort(at)
	socket, log := filepath.Join(dir, "s"), filepath.Join(dir, "access.json")
	file := fmt.Sprintf(`
distributor: {threads: 2, engine: epoll, socket: %s, access_log: %s}
listeners: [{name: web, address: 127.0.0.1, port: %s}]
pools: [{name: app, port: %s, real_servers: [{name: a, address: 127.0.0.1}]}]
routes: [{path: /app, pool: app}, {name: gone, path: /gone, answer: 410}]
`, socket, log, port, back)
	rewrite := start(t, file)
	eventually(t, "it serves", func() bool { return ask("http://"+at+"/app") == "hello" })
	ask("http://" + at + "/gone")
	ask("http://" + at + "/none")

	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	get := func(path string) string {
		res, err := client.Get("http://distributor" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	var st api.Distributor
	if err := json.Unmarshal([]byte(get("/v1/status")), &st); err != nil {
		t.Fatal(err)
	}
	if st.Engine != "epoll" {
		t.Errorf("event loops run on %q", st.Engine)
	}
	if r := st.Routes[0]; r.Name != "path=/app" || r.Requests != 10 || r.Codes["2xx"] != 10 || r.P99 <= 0 {
		t.Errorf("got %+v", r)
	}
	if p := st.Pools[0]; p.Name != "app" || p.Servers[0].State != "up" || p.Servers[0].Active != 0 {
		t.Errorf("got %+v", p)
	}
	metrics := get("/metrics")
	for _, want := range []string{
		`drover_distributor_requests_total{code="2xx",route="path=/app"} 10`, `drover_distributor_requests_total{code="4xx",route="gone"} 1`,
		`drover_distributor_pool_duration_seconds_count{pool="app"} 10`, `drover_distributor_refused_total{reason="no_route"} 1`,
		`drover_distributor_pool_servers{pool="app",state="up"} 1`, `drover_distributor_access_log_dropped_total 0`,
	} {
		if !strings.Contains(metrics, want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}

	if strings.Contains(metrics, `drover_distributor_bytes_total{way="copied"} 0`) {
		t.Error("the byte counter is 0")
	}

	// Log rotation moves the file and reloads the distributor.
	lines := func(path string) (out []map[string]any) {
		b, _ := os.ReadFile(path)
		for line := range strings.Lines(string(b)) {
			var x map[string]any
			if err := json.Unmarshal([]byte(line), &x); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			out = append(out, x)
		}
		return out
	}
	eventually(t, "all lines are written", func() bool { return len(lines(log)) == 12 })
	got := map[any]map[string]any{}
	for _, x := range lines(log) {
		got[x["target"]] = x
	}
	for target, want := range map[string]map[string]any{
		"/app":  {"status": 200.0, "route": "path=/app", "pool": "app", "server": "a", "listener": "web", "protocol": "HTTP/1.1", "method": "GET", "host": at},
		"/gone": {"status": 410.0, "route": "gone", "refused": nil},
		"/none": {"status": 404.0, "refused": "no_route", "route": nil},
	} {
		for key, v := range want {
			if got[target][key] != v {
				t.Errorf("%s: %s is %v, want %v", target, key, got[target][key], v)
			}
		}
	}
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	rewrite(file + "timeouts: {drain: 1s}\n")
	eventually(t, "a new log is begun", func() bool {
		ask("http://" + at + "/app")
		return len(lines(log)) > 0
	})
}
