// Package timelimit extends time limits around work that grows with the specification. Leases, the fence's deadlines and the watchdog must
// not use it.
package timelimit

import (
	"time"

	"github.com/drover-lb/drover/api/spec"
)

const (
	// Ceiling limits an extension, so that a handover still ends within the timeouts of the commands and of systemd.
	Ceiling = 5 * time.Second
	// perVIP and perServer leave room for a machine that is starved of CPU.
	perVIP, perServer = 4 * time.Millisecond, 200 * time.Microsecond
	// step is the smallest extension: the limits of small sites are constant.
	step = 100 * time.Millisecond
)

// ForVIPs returns the extension for moving n VIPs.
func ForVIPs(n int) time.Duration { return limit(time.Duration(n) * perVIP) }

// ForSpec returns the extension for work on all VIPs and real servers of s.
func ForSpec(s *spec.Spec) time.Duration {
	d := time.Duration(len(s.VIPs)) * perVIP
	for i := range s.Services {
		d += time.Duration(len(s.Services[i].RealServers)) * perServer
	}
	return limit(d)
}

func limit(d time.Duration) time.Duration { return min(d, Ceiling).Truncate(step) }
