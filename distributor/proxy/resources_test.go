package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/logtest"
)

// TestServeFewFiles is the subprocess of TestClientsWaitForFileDescriptors.
func TestServeFewFiles(t *testing.T) {
	t.Parallel()
	file := os.Getenv("DROVER_TEST_FILE")
	if file == "" {
		t.Skip("runs in a process with a limit of its own")
	}
	_, at := serve(t, file)
	fmt.Println("at", at)
	io.Copy(io.Discard, os.Stdin)
}

// If file descriptors run out, clients wait until some are free, no server is ejected, and the log has one message instead of thousands.
func TestClientsWaitForFileDescriptors(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(20 * time.Millisecond)
		io.WriteString(w, "served")
	})
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command("/bin/sh", "-c", `ulimit -n 48 && exec "$0" -test.run '^TestServeFewFiles$' -test.v`, exe)
	child.Env = append(os.Environ(), "DROVER_TEST_FILE=distributor: {threads: 1, socket: ''}\ntimeouts: {drain: 2s}\nlisteners: [{address: 127.0.0.1, port: PORT}]\n"+
		"pools: [{name: a, port: "+port+", queue_timeout: 2m, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]")
	in, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var out logtest.Buffer
	child.Stdout, child.Stderr = &out, &out
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	at := ""
	for deadline := time.Now().Add(30 * time.Second); at == "" && time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if _, rest, ok := strings.Cut(out.String(), "at 127"); ok && strings.Contains(rest, "\n") {
			at, _, _ = strings.Cut("127"+rest, "\n")
		}
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 2 * time.Minute}
	var g sync.WaitGroup
	for range 200 {
		g.Go(func() {
			res, err := client.Get("http://" + at)
			if err != nil {
				t.Error(err)
				return
			}
			defer res.Body.Close()
			if b, _ := io.ReadAll(res.Body); string(b) != "served" {
				t.Errorf("got %s", b)
			}
		})
	}
	g.Wait()
	in.Close()
	if err := child.Wait(); err != nil {
		t.Error(err)
	}
	log := out.String()
	if n := strings.Count(log, "clients wait") + strings.Count(log, "requests wait"); n == 0 || n > 4 || strings.Contains(log, "ejected") {
		t.Errorf("the log has %d lines about the shortage:\n%s", n, log)
	}
}

// If connections to one server fail because of this host, other servers are used: for example an IPv6 address without IPv6, or a lack of
// local ports.
func TestOtherServersAreUsedWithoutLocalPorts(t *testing.T) {
	app := backend(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "served") })
	p, at := serve(t, "{distributor: {threads: 1, socket: ''}, listeners: [{address: 127.0.0.1, port: PORT}], routes: [{pool: a}], "+
		"pools: [{name: a, balance: roundrobin, max_fails: 1, queue: 0, real_servers: ['127.0.0.1:"+app+"', '[::1]:1']}]}")
	if _, err := net.Dial("tcp", "[::1]:1"); !errors.Is(err, unix.EADDRNOTAVAIL) {
		t.Skip("this host has IPv6: ", err)
	}
	for range 10 {
		if res, got := fetch(t, http.DefaultClient, "http://"+at); got != "served" {
			t.Errorf("got %s: %s", res.Status, got)
		}
	}
	if state := p.Pools()[0].Servers[1].State; state != "up" {
		t.Errorf("the other server is %s", state)
	}
}
