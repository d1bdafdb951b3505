package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// reportLifetime is how long a report counts. Processes send at least one each second, and a killed one sends no last report.
	reportLifetime = 10 * time.Second
	// maxReport is the size limit of a report without its tunnels, in bytes: about 2,000 real servers with connections.
	maxReport = 96 << 10
)

// Report has the connections that a replaced process still has.
type Report struct {
	PID     int            `json:"pid"`
	Active  map[string]int `json:"active,omitempty"`  // by pool and address of the real server, separated by a space
	Awaited []string       `json:"awaited,omitempty"` // the servers for which its requests wait
	Tunnels map[string]int `json:"tunnels,omitempty"` // by listener and client, up to 32 KiB
	Ended   bool           `json:"ended,omitempty"`
	// StopsOnNotice is always set: the process follows [Notice.Stopping].
	//
	// Remnant of 0.10: after a downgrade, it would send SIGTERM to a replaced process without this field, which can end its drain.
	StopsOnNotice bool `json:"stops_on_notice,omitempty"`

	received time.Time
}

// Reports carries the reports of all replaced processes to the current one, so that a drain also waits for their connections. It is a pair
// of datagram sockets that each process inherits. Its methods are safe for concurrent use.
type Reports struct {
	fds [2]int

	mu     sync.Mutex // guards the following fields
	latest map[int]Report
	buffer []byte
	notice *Notice // the last one that was read
}

// NewReports returns the channel for a process without predecessors.
func NewReports() (*Reports, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("failed to create a socket: %w", err)
	}
	return reportsOf(pair), nil
}

func reportsOf(fds [2]int) *Reports { return &Reports{fds: fds, latest: map[int]Report{}} }

// Close closes this process's copies of the sockets.
func (r *Reports) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, _ = unix.Close(r.fds[0]), unix.Close(r.fds[1])
	r.fds = [2]int{-1, -1}
}

// Send reports the connections of this process. It does not block.
func (r *Reports) Send(x Report) {
	active, size := x.Active, 100
	x.PID, x.Active = os.Getpid(), map[string]int{}
	for key, n := range active {
		if size += len(key) + 16; size < maxReport {
			x.Active[key] = n
		}
	}
	x.Awaited = slices.DeleteFunc(slices.Clone(x.Awaited), func(key string) bool {
		size += len(key) + 3
		return size >= maxReport
	})
	if b, err := json.Marshal(x); err == nil {
		_, _ = unix.Write(r.fds[1], b) // the next one replaces a lost report
	}
}

// restore adds the reports that the previous process knew.
func (r *Reports) restore(list []Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range list {
		x.received = time.Now()
		r.latest[x.PID] = x
	}
}

// Receive returns the current report of each replaced process, sorted by process ID. Only the current process may call it, and must do so
// every few seconds.
func (r *Reports) Receive() []Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.buffer == nil {
		r.buffer = make([]byte, 2*maxReport)
	}
	for {
		n, err := unix.Read(r.fds[0], r.buffer)
		if err != nil {
			break
		}
		x := Report{received: time.Now()}
		if json.Unmarshal(r.buffer[:n], &x) == nil {
			r.latest[x.PID] = x
		}
	}
	maps.DeleteFunc(r.latest, func(_ int, x Report) bool { return x.Ended || time.Since(x.received) > reportLifetime })
	return slices.SortedFunc(maps.Values(r.latest), func(a, b Report) int { return a.PID - b.PID })
}
