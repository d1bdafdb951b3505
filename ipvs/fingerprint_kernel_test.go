//go:build kernel

package ipvs

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/drover-lb/drover/ipvs/ipvstest"
)

// The fingerprint covers all of a table that needs several system calls, with services that are smaller and larger than a page.
func TestKernelFingerprintOfLargeTable(t *testing.T) {
	ipvstest.NewNamespace(t)
	c := dial(t)
	var commands []Command
	for i := range 250 {
		k := key(TCP, fmt.Sprintf("192.0.2.10:%d", 1+i))
		commands = append(commands, NewService(service(k, "rr")))
		for j := range []int{0, 1, 10, 12, 13, 100}[i%6] {
			commands = append(commands, NewDest(k, dest(fmt.Sprintf("10.0.0.%d:80", 1+j), 1)))
		}
	}
	apply(t, c, commands...)
	text, err := os.ReadFile("/proc/thread-self/net/ip_vs")
	if err != nil || len(text) < procChunks*procChunk {
		t.Fatalf("read %d bytes: %v", len(text), err)
	}
	want, err := fingerprint(t.Context(), bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Fingerprint(t.Context()); err != nil || got != want {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
}
