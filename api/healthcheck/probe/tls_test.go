package probe

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// A specification can name any path, including devices.
func TestEndlessFiles(t *testing.T) {
	fifo := t.TempDir() + "/fifo"
	if err := unix.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, files := range []checks.Handshake{{CA: "/dev/zero"}, {CA: fifo}, {Cert: "/dev/zero", Key: "/dev/zero"}, {Cert: fifo, Key: fifo}} {
		w := wire{target: &healthcheck.Target{}}
		w.target.Check.TLS = files
		if _, err := w.tlsConfig(); err == nil || !strings.Contains(err.Error(), "is not a regular file") {
			t.Errorf("%+v: %v", files, err)
		}
	}
}
