package configcheck

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/drover-lb/drover/cmd/internal/daemon"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/proxy"
)

// Obstacles returns why the distributor cannot start on this host with a file that has no errors. If strict is true, a
// damaged certificate file counts, too, because it would be served only in part.
func Obstacles(path string, strict bool) []string {
	f, err := config.Load(path)
	if err != nil {
		return []string{err.Error()}
	}
	out := daemon.ClusterObstacles(f.Cluster)
	if err := proxy.Check(f); err != nil {
		out = append(out, err.Error())
	}
	if f.Distributor.Engine == config.EngineUring {
		if err := loop.Probe(); err != nil {
			out = append(out, "engine io_uring: "+err.Error())
		}
	}
	if !strict {
		return out
	}
	if err := Damage(f); err != nil {
		out = append(out, err.Error())
	}
	return append(out, occupiedAddresses(f)...)
}

// occupiedAddresses returns the addresses of listeners that another program uses. While a distributor runs, they are assumed to be its own.
func occupiedAddresses(f *config.File) (out []string) {
	if distributorRuns() {
		return nil
	}
	for i := range f.Listeners {
		for _, at := range f.Listeners[i].Addresses() {
			if loop.CheckUnused(at) != nil {
				out = append(out, fmt.Sprintf("listener %s: another program listens on %s", f.Listeners[i].Name, at))
			}
		}
	}
	return out
}

// distributorRuns reports whether another process has the name of this one.
func distributorRuns() bool {
	own, _ := os.ReadFile("/proc/self/comm")
	paths, _ := filepath.Glob("/proc/[0-9]*/comm")
	return slices.ContainsFunc(paths, func(path string) bool {
		name, err := os.ReadFile(path)
		return err == nil && bytes.Equal(name, own) && path != fmt.Sprintf("/proc/%d/comm", os.Getpid())
	})
}
