//go:build kernel

package main

import (
	"syscall"
	"testing"
)

// An agent that receives SIGHUP while its packages are being initialised survives, and reloads its file once it runs.
func TestReloadAtStart(t *testing.T) {
	w := newWorld(t)
	t.Setenv("GODEBUG", "inittrace=1") // a line for each initialised package
	p := w.start()
	w.eventually("the handler for SIGHUP is installed", func() bool { return logged(p, "/internal/daemon/hangup ") })
	p.Signal(syscall.SIGHUP)
	p.Ready()
	w.eventually("the file is reloaded", func() bool { return logged(p, `why=SIGHUP`) })
}
