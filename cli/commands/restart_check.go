package commands

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/connect"
)

// invocation is how a daemon starts the next time: the installed program, with the arguments of the running one.
type invocation struct {
	program string
	args    []string
	dir     string
	config  string // path of its file
}

// nextInvocation returns the invocation of a daemon with a socket. ok is false if the daemon cannot be found on this host.
func nextInvocation(daemon, socket string) (next invocation, ok bool) {
	next = invocation{program: installedProgram("drover-" + daemon), config: "/etc/drover/" + daemon + ".yaml"}
	pid, err := listenerPID(strings.TrimPrefix(socket, "unix://"))
	proc := fmt.Sprintf("/proc/%d/", pid)
	line, lineErr := os.ReadFile(proc + "cmdline")
	if err != nil || lineErr != nil { // it has no socket, or hangs
		_, err := os.Stat(next.config)
		return next, err == nil && next.program != ""
	}
	if next.program == "" {
		exe, _ := os.Readlink(proc + "exe") // after an error, running it fails with a message
		next.program = strings.TrimSuffix(exe, " (deleted)")
	}
	next.args = strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")[1:]
	if dir, err := os.Readlink(proc + "cwd"); err == nil {
		next.dir = dir
	}
	for i, arg := range next.args {
		name, value, joined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if !strings.HasPrefix(arg, "-") || name != "config" && name != "c" {
			continue
		}
		if !joined && i+1 < len(next.args) {
			value = next.args[i+1]
		}
		next.config = value
	}
	if !filepath.IsAbs(next.config) {
		next.config = filepath.Join(next.dir, next.config)
	}
	return next, true
}

// installedProgram returns the path of a program that was installed together with this one; "" if there is none.
func installedProgram(name string) string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	for _, dir := range []string{"../sbin", "."} {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), dir, name)); err == nil {
			return path
		}
	}
	return ""
}

// listenerPID returns the process that listens on a Unix socket.
func listenerPID(path string) (int, error) {
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err := errors.Join(controlErr, err); err != nil {
		return 0, err
	}
	return int(cred.Pid), nil
}

// check returns an error unless the daemon can start with its file on this host.
func (v *invocation) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, restartWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, v.program, slices.Concat(v.args, []string{"--check", "--strict"})...)
	cmd.Dir = v.dir
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	return fmt.Errorf("it could not start again (%s --check --strict: %w):\n%s", filepath.Base(v.program), err, strings.TrimSpace(string(out)))
}

// checkCluster returns an error if the restart of this host's director would endanger its VIPs.
func (v *invocation) checkCluster(c *cli.Context) error {
	var st *api.Cluster
	ask := func(ctx context.Context, _ *cli.Context, d *api.Client) (err error) {
		st, err = api.GetCluster.Call(ctx, d, api.WithoutTables)
		return err
	}
	if connect.WithDirector(c, ask) != nil {
		return nil // a director that does not respond needs the restart
	}
	return restartRisk(st, v.directors())
}

// directors returns the directors in a valid file; none if it only has the settings of a standalone director.
func (v *invocation) directors() []string {
	if f, err := spec.Load(v.config); err == nil && f.Cluster != nil {
		return f.Cluster.Directors()
	}
	return nil
}

// restartRisk returns why a director should not restart with a file that names these directors; nil if it can.
func restartRisk(st *api.Cluster, directors []string) error {
	var alive []string
	serving := slices.ContainsFunc(st.Groups, func(g api.Group) bool { return g.Active == st.Node && len(g.VIPs) > 0 })
	for _, m := range st.Members {
		switch {
		case m.Name == st.Node:
			serving = serving || m.Routing != nil && len(m.Routing.VIPs) > 0
		case m.Role == "director" && m.State == "alive":
			alive = append(alive, m.Name)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(directors), func(name string) bool { return name == st.Node })
	switch {
	case st.Mode == api.Standalone:
	case len(directors) == 0 && len(alive) > 0:
		return fmt.Errorf("its file makes it standalone, and %s would serve the same VIPs: stop the other directors first",
			strings.Join(alive, ", "))
	case serving && len(alive) == 0 && len(missing) > 0:
		return fmt.Errorf("it is the last director, because %s did not come back: start the others first, or use --force",
			strings.Join(missing, ", "))
	}
	return trackerRisk(st)
}
