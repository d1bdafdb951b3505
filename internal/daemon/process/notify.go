package process

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/wakeup"
)

// Notifier reports the state of a daemon to systemd. Without systemd, it does nothing. Its methods do not block and
// may be called from any goroutine.
type Notifier struct {
	log      *slog.Logger
	messages chan string   // for Run
	alive    chan struct{} // capacity 1
	every    time.Duration // between watchdog notifications; 0 without watchdog

	mu      sync.Mutex // guards what follows
	status  string
	waiting string
}

// NewNotifier reads the environment that systemd sets (sd_notify(3), sd_watchdog_enabled(3)).
func NewNotifier(log *slog.Logger) *Notifier {
	n := &Notifier{log: log, messages: make(chan string, 16), alive: make(chan struct{}, 1)}
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("invalid watchdog settings of systemd; the watchdog is not notified", "error", err)
	}
	n.every = interval / 4
	return n
}

// Heartbeat returns the maximum interval between calls of Alive; 0 without watchdog.
func (n *Notifier) Heartbeat() time.Duration { return n.every }

// Ready reports that the daemon is ready, after its start or after Reloading.
func (n *Notifier) Ready() { n.send(daemon.SdNotifyReady) }

// Reloading reports that the configuration is being reloaded, until Ready is called.
func (n *Notifier) Reloading() {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		return
	}
	n.send(fmt.Sprintf("%s\nMONOTONIC_USEC=%d", daemon.SdNotifyReloading, ts.Nano()/1000))
}

// Stopping reports that the daemon is shutting down.
func (n *Notifier) Stopping() { n.send(daemon.SdNotifyStopping) }

// MainPID reports that another process has replaced this one. systemd ignores later notifications of this process.
func (n *Notifier) MainPID(pid int) { n.send(fmt.Sprintf("MAINPID=%d", pid)) }

// Status sets the status line in systemctl status.
func (n *Notifier) Status(s string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.status = s
	n.sendStatus()
}

// Waiting shows what the daemon is waiting for in front of its status; nil removes it.
func (n *Notifier) Waiting(why error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.waiting = ""
	if why != nil {
		n.waiting = strings.ReplaceAll(why.Error(), "\n", "; ")
	}
	n.sendStatus()
}

func (n *Notifier) sendStatus() {
	s := n.status
	if n.waiting != "" {
		s = strings.TrimSuffix(n.waiting+"; "+s, "; ")
	}
	n.send("STATUS=" + s)
}

const (
	extendInterval = 5 * time.Second
	// extendBy is also the time left for the rest of the shutdown: as much as the units allow for a whole one (TimeoutStopSec).
	extendBy = 30 * time.Second
)

// Extend makes systemd wait for a start or stop that takes longer than the unit allows, until ctx ends (EXTEND_TIMEOUT_USEC in
// sd_notify(3), systemd 236).
func (n *Notifier) Extend(ctx context.Context) {
	tick := time.NewTicker(extendInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		n.ExtendOnce()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// ExtendOnce gives the rest of a shutdown the time of a whole one. That also postpones the watchdog, which each call of Alive arms even
// during a stop.
func (n *Notifier) ExtendOnce() {
	select {
	case <-n.alive: // it might be sent later
	default:
	}
	n.send(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extendBy.Microseconds()))
}

// Alive notifies the watchdog.
func (n *Notifier) Alive() {
	if n.every == 0 {
		return
	}
	wakeup.Signal(n.alive)
}

func (n *Notifier) send(s string) {
	select {
	case n.messages <- s:
	default: // systemd does not read its socket
	}
}

// Run sends the notifications of the other methods to systemd, until stop is closed and all earlier ones
// have been sent.
func (n *Notifier) Run(stop <-chan struct{}) {
	var lastAlive time.Time
	failed := false
	notify := func(s string) {
		if _, err := daemon.SdNotify(false, s); err != nil && !failed {
			n.log.Warn("failed to notify systemd", "error", err)
			failed = true
		}
	}
	for {
		select {
		case s := <-n.messages:
			notify(s)
		case <-n.alive:
			if time.Since(lastAlive) >= n.every/2 {
				notify(daemon.SdNotifyWatchdog)
				lastAlive = time.Now()
			}
		case <-stop:
			for {
				select {
				case s := <-n.messages:
					notify(s)
				default:
					return
				}
			}
		}
	}
}
