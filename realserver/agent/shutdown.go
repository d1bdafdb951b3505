package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

// drainBeforeShutdown calls drain when drover-drain.service requests that with SIGUSR1. That unit waits while a file in dir has the ID of
// this process. The agent keeps running, because applications may need its VIPs and ticket keys until they have stopped.
func drainBeforeShutdown(ctx context.Context, dir string, drain func(), log *slog.Logger) {
	requested := make(chan os.Signal, 1)
	signal.Notify(requested, syscall.SIGUSR1)
	defer signal.Stop(requested) // Go then ignores this signal
	path := filepath.Join(dir, "realserver.undrained")
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		log.Warn("a shutdown of this host will stop its services without waiting for the drain", "error", err)
	}
	defer func() { _ = os.Remove(path) }()
	select {
	case <-requested:
		drain()
	case <-ctx.Done():
	}
}
