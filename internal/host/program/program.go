// Package program runs programs that operators configure. Each runs as a given user, in its own session and process group, which is completely terminated
// afterwards, with limited output, and without a higher priority than ordinary programs.
package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// MaxWords limits how much of a program's output is kept, in bytes. The rest is discarded.
	MaxWords = 200
	// pipeTimeout limits the wait for background processes that keep the input or output open.
	pipeTimeout = 100 * time.Millisecond
)

// Command is a program that runs once.
type Command struct {
	*exec.Cmd
	out     firstLine
	pipe    *outputPipe // set by Start
	sandbox *sandbox
	denial  string // result of sandbox.explain
}

// New prepares argv to run in / until ctx ends, when its process group is killed. The program gets no input, and an environment
// that only consists of PATH and env. With a nil cred, it runs as the user of this process.
func New(ctx context.Context, cred *syscall.Credential, env []string, argv ...string) *Command {
	c := &Command{Cmd: exec.CommandContext(ctx, argv[0], argv[1:]...), sandbox: ownSandbox()}
	c.Dir, c.Env = "/", append([]string{"PATH=" + searchPath}, env...)
	// A session instead of only a process group, because the scheduler may distribute CPU time among sessions (sched(7), autogroup).
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: cred}
	c.Cancel = c.kill
	c.WaitDelay = pipeTimeout
	return c
}

func (c *Command) kill() error { return unix.Kill(-c.Process.Pid, unix.SIGKILL) }

// Start starts the program. It does not inherit a daemon's raised priority or its protection from the out-of-memory killer.
// If it succeeds, the caller must call [Command.Wait].
func (c *Command) Start() error {
	preload(c.Path)
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer w.Close()
	if cred := c.SysProcAttr.Credential; cred != nil {
		_ = w.Chown(int(cred.Uid), -1) // only needed by scripts that open /dev/stdout or /dev/stderr
	}
	c.Stderr = w
	if c.Stdout == nil {
		c.Stdout = w
	}
	if err := c.Cmd.Start(); err != nil {
		r.Close()
		return fmt.Errorf("%w%s", err, c.sandbox.explain(c, err.Error()))
	}
	c.pipe = copyOutput(&c.out, r)
	pid := c.Process.Pid
	// The system call getpriority(2) returns 20 minus the niceness. The value is set for the group, because the program may have started others.
	if prio, err := unix.Getpriority(unix.PRIO_PROCESS, pid); err == nil && prio > 20 {
		_ = unix.Setpriority(unix.PRIO_PGRP, pid, 0)
	}
	score := fmt.Sprintf("/proc/%d/oom_score_adj", pid)
	if b, err := os.ReadFile(score); err == nil && bytes.HasPrefix(b, []byte("-")) {
		_ = os.WriteFile(score, []byte("0"), 0)
	}
	return nil
}

// Run starts the program and waits for it.
func (c *Command) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// Wait waits for a started program, and kills its remaining background processes.
func (c *Command) Wait() error {
	err := c.Cmd.Wait()
	c.pipe.finish(pipeTimeout)
	_ = c.kill()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		c.sandbox.explain(c, "")
		return nil
	}
	c.denial = c.sandbox.explain(c, string(c.out.b)+"\n"+string(c.out.tail))
	return err
}

// Words returns the first line of the program's output, in printable form. If the sandbox has made it fail, the fix follows.
func (c *Command) Words() string { return c.out.String() + c.denial }

// Credential returns the credentials of a user, with or without its groups; nil if this process already runs as that user.
func Credential(name string, groups bool) (*syscall.Credential, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	uid, uerr := strconv.ParseUint(u.Uid, 10, 32)
	gid, gerr := strconv.ParseUint(u.Gid, 10, 32)
	if err := errors.Join(uerr, gerr); err != nil {
		return nil, err
	}
	if int(uid) == unix.Geteuid() {
		return nil, nil
	}
	c := &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	if !groups {
		return c, nil
	}
	ids, err := u.GroupIds()
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if n, err := strconv.ParseUint(id, 10, 32); err == nil {
			c.Groups = append(c.Groups, uint32(n))
		}
	}
	return c, nil
}
