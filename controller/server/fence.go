package server

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/controller/fence"
)

const (
	// fenceAttempts is how often opening the fence is retried after a temporary error, and fencePause the delay before each attempt.
	fenceAttempts = 5
	fencePause    = time.Second
	// maxStall covers a director that hangs until systemd's watchdog has restarted it.
	maxStall = 30 * time.Second
)

// openFence sets up lease fencing in the kernel, and describes how leases are enforced. Without fencing, only the lifetime of the addresses enforces them.
func openFence(f *spec.File, log *slog.Logger) (*fence.Fence, string) {
	drift := election.DefaultDrift(f.Cluster.Lease)
	o := fence.Options{
		Hold:       f.Director.FenceHold(),
		Relay:      min(drift, f.Director.VIPLifetime),
		RelayShare: float64(drift) / float64(f.Cluster.Lease-drift),
		Stall:      maxStall,
		Log:        log.With("component", "fence"),
	}
	g, err := fence.Open(o)
	for range fenceAttempts {
		// While a host boots, the kernel may be too busy. Without a retry, fencing would be missing until the next start.
		if !slices.ContainsFunc([]error{unix.EAGAIN, unix.EBUSY, unix.ENOMEM, unix.ENOBUFS}, func(passing error) bool { return errors.Is(err, passing) }) {
			break
		}
		time.Sleep(fencePause)
		g, err = fence.Open(o)
	}
	if err != nil {
		log.Warn("lease fencing is unavailable: a director that is stopped or killed keeps its VIPs until their lifetime expires", "lifetime", f.Director.VIPLifetime, "error", err)
		return nil, fmt.Sprintf("the VIPs' lifetime of %s only, so a frozen director may keep answering for that long: %v",
			f.Director.VIPLifetime, err)
	}
	return g, "the kernel (BPF at the VIPs' interfaces)"
}

// removeStaleFence removes the fence of a killed process, because its leases are no longer extended.
func removeStaleFence(log *slog.Logger) {
	if err := fence.Remove(log); err != nil {
		log.Warn("failed to remove the lease fencing of a previous process; it may block traffic to the VIPs", "error", err)
	}
}
