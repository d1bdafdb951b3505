package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// inNamespace is the environment variable that marks the process in the network namespace.
	inNamespace = "DROVER_BENCH_NAMESPACE"
	// congestionControl is in every kernel. With the pacing of BBR, the cost of large bodies varies tenfold.
	congestionControl = "reno"
	// nobody is the user and group of the proxies if root runs the benchmark. The kernel does not limit the pipes of root.
	nobody = 65534
)

// runInNamespace runs this program again in a network namespace of its own, and returns its exit status.
func runInNamespace(args []string, stdout, stderr io.Writer) (int, error) {
	runtime.LockOSThread() // for Pdeathsig
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = stdout, stderr, append(os.Environ(), inNamespace+"=1")
	a := &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	if uid, gid := os.Geteuid(), os.Getegid(); uid != 0 {
		a.Cloneflags, a.AmbientCaps = a.Cloneflags|unix.CLONE_NEWUSER, []uintptr{unix.CAP_NET_ADMIN}
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
	}
	cmd.SysProcAttr = a
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	signal.Ignore(os.Interrupt) // the child gets it too, and cleans up
	_ = cmd.Wait()              // the status has the result
	return cmd.ProcessState.ExitCode(), nil
}

// prepareNamespace configures the network that runInNamespace has created.
func prepareNamespace() error {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = errors.Join(netlink.LinkSetUp(lo), os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte(congestionControl), 0o644))
	}
	if err != nil {
		return fmt.Errorf("failed to configure the network namespace: %w", err)
	}
	return nil
}

// dropPrivileges makes cmd run as nobody, who gets the files in dir. It has no effect unless this process runs as root.
func dropPrivileges(cmd *exec.Cmd, dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, nobody, nobody)
	})
}
