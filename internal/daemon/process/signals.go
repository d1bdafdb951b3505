package process

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// Signals handles the signals that stop a daemon. The first one cancels ctx, which starts a graceful shutdown. A second one ends
// the process with exitStatus, after beforeExit. It must be called before the daemon changes anything.
// Package hangup handles SIGHUP.
func Signals(log *slog.Logger, exitStatus int, beforeExit ...func()) (ctx context.Context, stop context.CancelFunc) {
	// The daemon must survive the end of its log reader. Scripts would inherit signal.Ignore, and their pipelines might never end.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop = context.WithCancel(context.Background())
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		s := <-signals
		log.Info("stopping", "signal", s.String())
		stop()
		s = <-signals
		log.Error("second signal: exiting immediately; the next start adopts the remaining state", "signal", s.String())
		for _, f := range beforeExit {
			f()
		}
		os.Exit(exitStatus)
	}()
	return ctx, stop
}
