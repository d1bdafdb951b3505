//go:build kernel

package ipvs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/polltest"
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
	// Recent kernels enlarge their table of services in the background, which changes the order of the lines.
	polltest.Until(t, "the fingerprint is that of the whole file", func() bool {
		text, err := os.ReadFile("/proc/thread-self/net/ip_vs")
		if err != nil || len(text) < procChunks*procChunk {
			t.Logf("read %d bytes: %v", len(text), err)
			return false
		}
		want, errText := fingerprint(t.Context(), bytes.NewReader(text))
		got, err := c.Fingerprint(t.Context())
		if err := errors.Join(errText, err); err != nil {
			t.Fatal(err)
		}
		return got == want
	})
}
