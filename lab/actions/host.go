package actions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/lab/topology"
)

// hostsFile lists the hosts of the running lab for `drover lab on`.
const hostsFile = "/run/drover-lab/hosts.json"

// keepRunning keeps the lab running while an operator inspects it.
func keepRunning(ctx context.Context, w *topology.World, shell bool) error {
	hosts := map[string]labHost{}
	for _, m := range w.Machines() {
		hosts[m.Name] = labHost{Namespaces: m.Namespaces(), Dir: m.Dir}
	}
	b, err := json.Marshal(hosts)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(hostsFile), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(hostsFile, b, 0o644); err != nil {
		return err
	}
	defer os.Remove(hostsFile)
	self, err := os.Executable()
	if err != nil {
		return err
	}
	fmt.Printf("\nThe lab is running. Enter a host with: drover lab on HOST [COMMAND...]\n")
	if !shell {
		fmt.Printf("Press ^C to stop it.\n")
		<-ctx.Done()
		return nil
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-i")
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(self)+":"+os.Getenv("PATH"), "PS1=lab# ")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	_ = cmd.Run() // the exit status of the shell does not concern the lab
	return nil
}

type labHost struct {
	Namespaces map[string]string
	Dir        string
}

func enterLabHost(c *cli.Context) error {
	if !c.Args().Present() {
		return cli.Exit("lab on: expected a HOST", 2)
	}
	b, err := os.ReadFile(hostsFile)
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("no lab is running here: start one with `drover lab run --shell DIRECTORY`, and use its shell")
	} else if err != nil {
		return err
	}
	var hosts map[string]labHost
	if err := json.Unmarshal(b, &hosts); err != nil {
		return fmt.Errorf("failed to read %s: %w", hostsFile, err)
	}
	h, ok := hosts[c.Args().First()]
	if !ok {
		var names []string
		for n := range hosts {
			names = append(names, n)
		}
		return cli.Exit(fmt.Sprintf("no host %q in the lab: must be one of %v", c.Args().First(), names), 2)
	}
	argv := c.Args().Tail()
	if len(argv) == 0 {
		argv = []string{"/bin/sh", "-i"}
	}
	return enterHost(h, argv, append(os.Environ(), "PS1="+c.Args().First()+"# "))
}

// enterHost replaces this process with argv in the namespaces of a host.
func enterHost(h labHost, argv, env []string) error {
	runtime.LockOSThread()
	// The kernel refuses to change the mount namespace of a thread that shares its file system state with others.
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	// Entering a mount namespace resets the root directory to the namespace's own, but in user-mode Linux the lab has a different one.
	root, err := unix.Open(filepath.Join(filepath.Dir(h.Namespaces["mnt"]), "../root"), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("failed to open the root directory of the host: %w", err)
	}
	var fds []int
	for _, kind := range []string{"net", "uts", "ipc", "mnt"} {
		fd, err := unix.Open(h.Namespaces[kind], unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("failed to open the %s namespace: %w", kind, err)
		}
		fds = append(fds, fd)
	}
	for _, fd := range fds {
		if err := unix.Setns(fd, 0); err != nil {
			return fmt.Errorf("failed to enter the host: %w", err)
		}
	}
	if err := errors.Join(unix.Fchdir(root), unix.Chroot(".")); err != nil {
		return fmt.Errorf("failed to enter the files of the host: %w", err)
	}
	if err := os.Chdir(h.Dir); err != nil {
		return err
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return err
	}
	return fmt.Errorf("failed to run %q: %w", argv[0], syscall.Exec(path, argv, env))
}
