// Package upgrade replaces a running distributor with a new process that inherits its listening sockets, so that no connection is refused.
//
// The two processes exchange these messages, in this order:
//
//	old: the state that the new process needs
//	new: ready, or why it cannot start; until then, the old process can kill it without any effect on clients
//	old: commit
//	old: retired, with the connections of all replaced processes, after it has stopped taking requests
//	old: released, after it has closed its status socket, web page and cluster port
//
// Processes of different versions talk to each other, so messages only get new optional fields.
package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Flag is the command line flag of the new process. A version that cannot take over rejects it, and exits at once.
const Flag = "takeover"

// StartTimeout limits the start of the new process.
const StartTimeout = time.Minute

var errTooOld = errors.New("the releases of the two processes are too far apart for a handover: stop the distributor, and start it again")

// The file descriptors that the new process inherits. Two for handovers follow the listening sockets.
const (
	controlFD = 3 + iota
	reportsReadFD
	reportsWriteFD
	firstSocketFD
)

type message struct {
	Sockets  int             `json:"sockets,omitempty"`
	State    json.RawMessage `json:"state,omitempty"`
	Ready    bool            `json:"ready,omitempty"`
	Version  string          `json:"version,omitempty"`
	Error    string          `json:"error,omitempty"`
	Commit   bool            `json:"commit,omitempty"`
	Released bool            `json:"released,omitempty"`

	// Cooperates is set in the first message of each process. Those of releases without [Handovers] lack it, and are rejected.
	//
	// Remnant of 0.10: without it, 0.10 neither takes the descriptors for handovers nor sends Retired.
	Cooperates bool     `json:"cooperates,omitempty"`
	Retired    []Report `json:"retired,omitempty"`
}

// control is one end of the connection between the two processes.
type control struct {
	file *os.File
	in   *json.Decoder
}

// newControl takes a non-blocking socket.
func newControl(fd int) control {
	f := os.NewFile(uintptr(fd), "upgrade")
	return control{f, json.NewDecoder(f)}
}

func (c control) send(m message) error { return json.NewEncoder(c.file).Encode(m) }

// receive waits for a message until ctx ends.
func (c control) receive(ctx context.Context) (m message, err error) {
	_ = c.file.SetDeadline(time.Time{})
	defer context.AfterFunc(ctx, func() { _ = c.file.SetDeadline(time.Now()) })()
	if err = c.in.Decode(&m); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return m, err
}

// Command is the command line of a new process.
type Command struct {
	Path string
	Args []string
}

// CommandOf returns the command that starts the program of this process again. Call it at the start: it keeps the path by which the program
// was started, which an upgrade may point to another file.
func CommandOf(args []string) *Command {
	path, err := exec.LookPath(args[0])
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		path, _ = os.Executable() // without it, Start fails
	}
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--"+Flag })
	return &Command{path, slices.Insert(args, 1, "--"+Flag)}
}

// Successor is the new process, as the old one sees it.
type Successor struct {
	PID     int
	Version string // set by Await
	process *os.Process
	control control
	first   message
}

// Start starts the new process with copies of the listening sockets.
func (c *Command) Start(sockets []int, reports *Reports, handovers *Handovers, state any) (*Successor, error) {
	if os.Getpid() == 1 {
		return nil, errors.New("this is process 1, whose end would stop the container: replace the container instead")
	}
	encoded, err := json.Marshal(state)
	if err != nil {
		return nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("failed to create a socket: %w", err)
	}
	defer func() { _ = unix.Close(pair[1]) }()
	attr := &syscall.ProcAttr{Env: os.Environ()}
	for _, fd := range slices.Concat([]int{0, 1, 2, pair[1], reports.fds[0], reports.fds[1]}, sockets, []int{handovers.inFD, handovers.out}) {
		attr.Files = append(attr.Files, uintptr(fd))
	}
	if os.Getenv("NOTIFY_SOCKET") != "" { // systemd notices only the end of its own children
		attr.Sys = &syscall.SysProcAttr{Cloneflags: unix.CLONE_PARENT}
	}
	pid, err := syscall.ForkExec(c.Path, c.Args, attr)
	if err != nil {
		_ = unix.Close(pair[0])
		return nil, fmt.Errorf("failed to start %s: %w", c.Path, err)
	}
	s := &Successor{PID: pid, control: newControl(pair[0]), first: message{Sockets: len(sockets), State: encoded, Cooperates: true}}
	s.process, _ = os.FindProcess(pid) // always succeeds on Unix
	if attr.Sys == nil {
		go func() { _, _ = s.process.Wait() }()
	}
	return s, nil
}

// Await waits until the new process is ready to serve. After an error, it has been killed.
func (s *Successor) Await(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, StartTimeout, fmt.Errorf("the new process was not ready within %s", StartTimeout))
	defer cancel()
	go func() { _ = s.control.send(s.first) }() // if this fails, so does receive
	m, err := s.control.receive(ctx)
	switch {
	case err == nil && m.Ready && m.Cooperates:
		s.Version = m.Version
		return nil
	case err == nil && m.Ready:
		err = errTooOld
	case err == nil:
		err = fmt.Errorf("the new process cannot start: %s", m.Error)
	case ctx.Err() == nil:
		err = errors.New("the new process has ended without taking over: see the log; its version may be too old for this")
	}
	_ = s.process.Kill()
	_ = s.control.file.Close()
	return err
}

// Commit lets the new process accept connections. If it fails, that process has ended.
func (s *Successor) Commit() error { return s.control.send(message{Commit: true}) }

// Retired reports that the old process takes no new requests, and which connections it and its predecessors have.
func (s *Successor) Retired(reports []Report) {
	_ = s.control.send(message{Retired: reports}) // if this fails, the new process has ended
}

// Release reports that the old process has closed everything that only one process can have.
func (s *Successor) Release() {
	_ = s.control.send(message{Released: true}) // closing has the same effect
	_ = s.control.file.Close()
}

// Predecessor is the old process, as the new one sees it.
type Predecessor struct {
	Sockets   []int // listening
	Reports   *Reports
	Handovers *Handovers
	State     json.RawMessage
	control   control
}

// Attach connects to the process that has started this one with [Flag].
func Attach(ctx context.Context) (*Predecessor, error) {
	if kind, err := unix.GetsockoptInt(controlFD, unix.SOL_SOCKET, unix.SO_TYPE); err != nil || kind != unix.SOCK_STREAM {
		return nil, fmt.Errorf("--%s is only for processes that a distributor starts: use drover restart, or send it SIGUSR2", Flag)
	}
	p := &Predecessor{control: newControl(controlFD), Reports: reportsOf([2]int{reportsReadFD, reportsWriteFD})}
	m, err := p.control.receive(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to receive the state of the previous process: %w", err)
	}
	if !m.Cooperates { // the descriptors for handovers are missing
		p.Fail(errTooOld)
		return nil, errTooOld
	}
	for fd := controlFD; fd < firstSocketFD+m.Sockets; fd++ {
		unix.CloseOnExec(fd)
		if fd >= firstSocketFD {
			p.Sockets = append(p.Sockets, fd)
		}
	}
	in := firstSocketFD + m.Sockets
	unix.CloseOnExec(in)
	unix.CloseOnExec(in + 1)
	p.Handovers, p.State = handoversOf(in, in+1), m.State
	return p, nil
}

// Fail reports why this process cannot start. It has no effect after Ready.
func (p *Predecessor) Fail(err error) { _ = p.control.send(message{Error: err.Error()}) }

// Ready reports that this process can serve, and waits until the old one has stopped accepting connections, or has ended.
func (p *Predecessor) Ready(ctx context.Context, version string) {
	_ = p.control.send(message{Ready: true, Version: version, Cooperates: true})
	if _, err := p.control.receive(ctx); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retireTimeout)
	defer cancel()
	m, _ := p.control.receive(ctx) // without it, the regular reports follow
	p.Reports.restore(m.Retired)
}

// retireTimeout limits how long new clients wait for an old process that hangs.
const retireTimeout = 2 * time.Second

// releaseTimeout limits the wait for an old process that hangs.
const releaseTimeout = 30 * time.Second

// AwaitRelease waits until the old process has called [Successor.Release], or has ended.
func (p *Predecessor) AwaitRelease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	_, _ = p.control.receive(ctx)
	_ = p.control.file.Close()
}
