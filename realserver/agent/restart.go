package agent

import (
	"os"
	"os/signal"
	"syscall"
)

// watchRestart returns a function that reports whether the signal that stops this process announces a restart. The unit uses SIGINT for
// that, and declares that in the environment, because Ctrl-C must remain a stop.
func watchRestart() (requested func() bool) {
	signals := make(chan os.Signal, 1)
	if os.Getenv("DROVER_RESTART_SIGNAL") == "SIGINT" {
		signal.Notify(signals, syscall.SIGINT)
	}
	return func() bool {
		signal.Stop(signals) // waits for a delivery in progress
		return len(signals) > 0
	}
}
