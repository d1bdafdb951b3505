//go:build soak

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/webdriver"
)

// An operator uses the commands of the manual and the page of a standalone distributor.
//
//test:page-test
func TestStandaloneOperation(t *testing.T) {
	program := filepath.Join(t.TempDir(), "drover")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../drover").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	x := install(t)
	filetest.Replace(t, x.file, fmt.Sprintf(`
distributor: {threads: 1, socket: %s, acme_storage: acme.json}
http: {listen: "%s"}
listeners: [{address: 127.0.0.1, port: %d, protocol: tcp}]
pools:
  - name: db
    checks: tcp
    min_servers: 1
    real_servers: [{name: a1, address: "%s"}, {name: a2, address: "%s"}]
routes: [{pool: db}]`, x.socket, x.web, x.tcp.Port(), x.echo, nettest.Free(t)))
	x.start().Ready()
	drover := func(args string) string {
		cmd := exec.CommandContext(t.Context(), program, strings.Fields(args)...)
		cmd.Env = append(os.Environ(), "DROVER_DIRECTOR="+x.socket)
		out, _ := cmd.CombinedOutput()
		return fmt.Sprintf("%sstatus %d", out, cmd.ProcessState.ExitCode())
	}
	const down = "db/a2 is down: the tcp check failed (connection refused)"
	polltest.Until(t, "a2 is down", func() bool { return strings.Contains(drover("events"), down) })
	session := nettest.Dial(t, x.tcp.String())
	echoes(session)
	for _, step := range [][2]string{
		{"explain a2", "connection refused"},
		{"checks", "connection refused"},
		{"show stat", "connection refused"},
		{"top -n 1", "listener"},
		{"top -n 1", "connection refused"},
		{"status", "real server a2 of db is down: the tcp check failed"},
		{"certificates --socket " + x.socket, "no listener has certificates"},
		{"server drain a3", "did you mean"},
		{"server drain a1", "min_servers is 1: wait for other servers, or use --allow-outage\nstatus 1"},
		{"server drain --allow-outage --dry-run a1", "(dry run)\nstatus 0"},
		{"disable server --allow-outage --wait 1s db/a1", "not drained after 1s: db/a1 is draining (1 connection"},
		{"explain a1", "drover server undrain a1"},
		{"server undrain " + x.echo, "db/a1 is no longer drained\nstatus 0"},
		{"server drain --wait 1m a2", "db/a2 is drained (no connection left)\nstatus 0"},
	} {
		if got := drover(step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("drover %s: got\n%s\nwant %s", step[0], got, step[1])
		}
	}
	_ = session.Close()

	link, _, _ := strings.Cut(drover("page"), "\n")
	b := webdriver.New(t)
	b.Resize(1280, 900)
	b.Open(link)
	const main = "return document.getElementById('main').innerText"
	for _, text := range []string{"up for", "checked", "5 B sent, 5 B received", "0 requests in the queue", "started to drain", "Undrain"} {
		b.Await(main, text)
	}
	b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), "standalone-distributor")
	b.Click(`button[aria-label="Undrain a2 of db"]`)
	b.Await("return document.getElementById('ask').innerText", "End the drain of a2?")
	b.Click("button.do")
	b.Await(main, "has ended the drain of db/a2")
	if text := b.Console(); text != "" {
		t.Errorf("the browser has logged: %s", text)
	}
}

//test:page-test
func TestPageWithTwoHundredPools(t *testing.T) {
	x, dead := install(t), nettest.Free(t)
	var pools, routes strings.Builder
	for i := range 200 {
		fmt.Fprintf(&pools, "  - {name: app%d, checks: tcp, real_servers: [{name: a1, address: %q}, {name: a2, address: %q}]}\n", i, x.echo, dead)
		fmt.Fprintf(&routes, "  - {host: app%d.example.com, pool: app%[1]d}\n", i)
	}
	filetest.Replace(t, x.file, fmt.Sprintf("distributor: {threads: 1, socket: %s, acme_storage: acme.json}\nhttp: {listen: %q}\n"+
		"listeners: [{address: 127.0.0.1, port: %d}]\npools:\n%sroutes:\n%s", x.socket, x.web, x.tcp.Port(), &pools, &routes))
	x.start().Ready()
	b := webdriver.New(t)
	for _, width := range []int{1280, 390} {
		b.Resize(width, 800)
		b.Open(fmt.Sprint("http://", x.web))
		b.AwaitOnScreen("#verdict .cause", "connection refused")
		b.Await("return document.querySelector('.figures > :last-child .chart').ariaLabel", "Servers down: now 1, highest 1 ")
		b.Await("const e = document.documentElement; return e.scrollHeight < 5000 && e.scrollWidth <= e.clientWidth", "true")
		b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), fmt.Sprint("200-pools-", width))
		b.Type("#find", "app173")
		b.AwaitOnScreen(".rows summary", "app173")
		b.AwaitOnScreen(".routes tbody th", "app173")
	}
	if text := b.Console(); text != "" {
		t.Errorf("the browser has logged: %s", text)
	}
}
