//go:build kernel

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// A director that receives SIGHUP while its packages are being initialised survives, and reloads its file once it runs.
func TestReloadAtStart(t *testing.T) {
	h := newHost(t)
	h.write(small)
	t.Setenv("GODEBUG", "inittrace=1") // a line for each initialised package
	p := h.start()
	h.eventually("SIGHUP is caught", 20*time.Second, func() bool { return strings.Contains(p.Log(), "/hangup ") || p.Ended() })
	p.Signal(syscall.SIGHUP)
	p.Ready()
	h.eventually("the file is read again", 10*time.Second, func() bool { return strings.Contains(p.Log(), `why=SIGHUP`) })
	if text := p.Log(); strings.Index(text, "/hangup ") > strings.Index(text, "init net/http ") {
		t.Errorf("the handler for SIGHUP is installed too late:\n%s", text)
	}
}

func TestReloadReadsTheFilesOfUnchangedServices(t *testing.T) {
	h, ca := newHost(t), filepath.Join(t.TempDir(), "ca.pem")
	filetest.Write(t, ca, "certificate")
	h.write(strings.Replace(small, "scheduler: rr", "checks: [{type: tls, server_name: a, ca: "+ca+"}]", 1))
	p := h.start()
	p.Ready()
	warned := func() bool { return strings.Contains(p.Log(), `\": check: `) }
	if err := os.Remove(ca); err != nil || warned() {
		t.Fatalf("%v\n%s", err, p.Log())
	}
	p.Signal(syscall.SIGHUP)
	h.eventually("the missing file is reported", 20*time.Second, warned)
}
