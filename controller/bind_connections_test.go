package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// Entries that were synchronised before their real server entered the table have no server, until the kernel receives them again.
func TestConnectionsOfAddedServersAreBound(t *testing.T) {
	for name, active := range map[string]bool{"standby": false, "active": true} {
		fake(t, func(w *world, k *kerneltest.Kernel) {
			w.start(one, synced)
			w.mustRole("default", Role{Active: active, Epoch: 1})
			time.Sleep(time.Minute + time.Millisecond) // avoid the exact time of a pass
			k.ConnectNow()
			k.Journal()
			w.reload(strings.Replace(one, "10.0.0.11", "10.0.0.99", 1))
			time.Sleep(time.Second)
			adopted := slices.DeleteFunc(k.Journal(), func(line string) bool { return !strings.HasPrefix(line, "adopt ") })
			if len(adopted) != 1 || !strings.HasSuffix(adopted[0], ":1026 to 10.0.0.99:80 ESTABLISHED") || strings.Contains(adopted[0], ",") {
				t.Errorf("%s: sent %q, want only the open connection of the new server", name, adopted)
			}
		})
	}
}
