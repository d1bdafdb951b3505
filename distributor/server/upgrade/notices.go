package upgrade

import (
	"encoding/json"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/distributor/proxy"
)

// Notice is the state of the current process, for all replaced ones. It travels through [Reports] in the opposite direction. The socket
// holds one at a time: the current process replaces it, and the others read it without removing it.
type Notice struct {
	PID       int             `json:"pid"`
	Time      time.Time       `json:"time"`
	Revision  string          `json:"revision"` // identifies the configuration
	Reports   []Report        `json:"reports"`  // of all processes, including the current one
	Decisions proxy.Decisions `json:"decisions"`
	Stopping  bool            `json:"stopping,omitempty"` // all processes must drain and end
}

// Publish replaces the notice. Only the current process may call it, and must do so every few seconds.
func (r *Reports) Publish(n Notice) {
	n.Time = time.Now()
	b, err := json.Marshal(n)
	if err != nil || len(b) > 2*maxReport {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for err == nil {
		_, err = unix.Read(r.fds[1], make([]byte, 1)) // removes a whole datagram
	}
	_, _ = unix.Write(r.fds[0], b) // the next one replaces a lost notice
}

// Notice returns the latest notice, or nil if the current process has ended or is too old to publish any.
func (r *Reports) Notice() *Notice {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.buffer == nil {
		r.buffer = make([]byte, 2*maxReport)
	}
	var latest Notice
	if n, _, err := unix.Recvfrom(r.fds[1], r.buffer, unix.MSG_PEEK); err == nil && json.Unmarshal(r.buffer[:n], &latest) == nil &&
		latest.PID != os.Getpid() { // its own remains until the successor publishes one
		r.notice = &latest
	}
	if r.notice == nil || time.Since(r.notice.Time).Abs() > reportLifetime {
		return nil
	}
	return r.notice
}
