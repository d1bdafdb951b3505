// Package daemontest runs daemons as systemd does, and records their logs and notifications.
package daemontest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// Process is a running daemon.
type Process struct {
	*exec.Cmd
	t    testing.TB
	done chan struct{}

	log logtest.Buffer

	mu       sync.Mutex // guards notified
	notified []string
}

// Start runs cmd with start, such as [exec.Cmd.Start], and kills it at the end of the test.
func Start(t testing.TB, cmd *exec.Cmd, start func(*exec.Cmd) error) *Process {
	t.Helper()
	p := &Process{Cmd: cmd, t: t, done: make(chan struct{})}
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(cmd.Environ(), "NOTIFY_SOCKET="+path)
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	if err := start(cmd); err != nil {
		t.Fatal(err)
	}
	go func() {
		for b := make([]byte, 4096); ; {
			n, err := c.Read(b)
			if err != nil {
				return
			}
			p.mu.Lock()
			p.notified = append(p.notified, string(b[:n]))
			p.mu.Unlock()
		}
	}()
	go func() {
		_ = cmd.Wait()
		c.Close()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("log of process %d:\n%s", cmd.Process.Pid, p.Log())
		}
	})
	return p
}

// Log returns the output that has arrived. Until the process has ended, it can lag behind its actions and notifications.
func (p *Process) Log() string { return p.log.String() }

// ResetLog forgets the output.
func (p *Process) ResetLog() { p.log.Reset() }

// Notifications returns the notifications to systemd with a prefix.
func (p *Process) Notifications(prefix string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.notified), func(s string) bool { return !strings.HasPrefix(s, prefix) })
}

// LastStatus returns the last status that the process has reported to systemd.
func (p *Process) LastStatus() string {
	list := append([]string{""}, p.Notifications("STATUS=")...)
	return list[len(list)-1]
}

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Ready waits until the process has notified systemd that it is ready.
func (p *Process) Ready() *Process {
	p.t.Helper()
	polltest.Until(p.t, "the daemon is ready", func() bool {
		if p.Ended() {
			p.t.Fatalf("the daemon has ended:\n%s", p.Log())
		}
		return len(p.Notifications("READY=1")) > 0
	})
	return p
}

// Signal sends a signal.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if err := p.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// Wait waits until the process has ended, and returns its exit status, or -1 if a signal ended it.
func (p *Process) Wait() int {
	p.t.Helper()
	polltest.Until(p.t, "the daemon has ended", p.Ended)
	return p.ProcessState.ExitCode()
}

// Stop sends a signal, and returns the exit status like [Process.Wait].
func (p *Process) Stop(s os.Signal) int {
	p.t.Helper()
	p.Signal(s)
	return p.Wait()
}

// Kill kills the process, and waits for its end.
func (p *Process) Kill() {
	_ = p.Process.Kill()
	<-p.done
}
