package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// sandboxProperties are the settings of a unit that restrict its programs, or change what they see; see systemd.exec(5).
const sandboxProperties = "User,Group,SupplementaryGroups,UMask,CapabilityBoundingSet,AmbientCapabilities,NoNewPrivileges," +
	"ProtectHome,ProtectSystem,ProtectProc,ProcSubset,ReadWritePaths,ReadOnlyPaths,InaccessiblePaths,ExecPaths,NoExecPaths," +
	"BindPaths,BindReadOnlyPaths,TemporaryFileSystem,PrivateTmp,PrivateDevices,PrivateMounts,PrivateIPC,NetworkNamespacePath," +
	"ProtectControlGroups,ProtectHostname,ProtectClock,ProtectKernelLogs,ProtectKernelModules,ProtectKernelTunables," +
	"RestrictAddressFamilies,RestrictNamespaces,RestrictRealtime,RestrictSUIDSGID,LockPersonality,MemoryDenyWriteExecute," +
	"SystemCallArchitectures,SystemCallFilter,SystemCallErrorNumber,IPAddressAllow,IPAddressDeny"

// runUnit is a shell command that runs a transient unit on its own standard streams, and waits for it. The options --wait and --pipe of
// systemd-run would need D-Bus, which minimal hosts lack.
const runUnit = `exec systemd-run --quiet --collect --service-type=oneshot --property=StandardInput=file:/proc/$$/fd/0 ` +
	`--property=StandardOutput=file:/proc/$$/fd/1 --property=StandardError=file:/proc/$$/fd/2 "$@"`

// likeDirector returns a command that runs drover-director in the sandbox of its unit, with all drop-ins, and a phrase that states that.
// On a host without that unit, the program runs directly. The standard streams of the command must be pipes, as systemd opens them again.
func likeDirector(ctx context.Context, args ...string) (cmd *exec.Cmd, sandbox string, err error) {
	const unit = "drover-director.service"
	program, err := directorProgram()
	if err != nil {
		return nil, "", err
	}
	settings, err := unitSandbox(ctx, unit)
	if err != nil {
		return nil, "", err
	}
	argv := append([]string{program}, args...)
	sandbox = "without a sandbox, as this host has no " + unit
	if settings != nil {
		limit := fmt.Sprintf("--property=TimeoutStartSec=%d", takeoverTimeout/time.Second) // it outlives a killed systemd-run
		argv = slices.Concat([]string{"/bin/sh", "-c", runUnit, "sh", limit}, settings, []string{"--"}, argv)
		sandbox = "in the sandbox of " + unit
	}
	cmd = exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that it ends its scripts
	cmd.WaitDelay = 10 * time.Second
	return cmd, sandbox, nil
}

// directorProgram returns the path of drover-director, preferably the one that was installed with this program.
func directorProgram() (string, error) {
	self, _ := os.Executable() // the other places remain
	for _, name := range []string{filepath.Join(filepath.Dir(self), "drover-director"), "drover-director", "/usr/sbin/drover-director"} {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", errors.New("drover-director is not installed: run this on a director, after installing the package")
}

// unitSandbox returns the options of systemd-run for the sandbox of a unit; nil without systemd or without the unit.
func unitSandbox(ctx context.Context, unit string) (options []string, err error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // see sd_booted(3)
		return nil, nil //nolint:nilerr // no systemd
	}
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=LoadState,"+sandboxProperties, unit).Output()
	if err != nil {
		return nil, fmt.Errorf("failed to read the sandbox of %s with systemctl show: %v", unit, err)
	}
	const noErrno = "2147483646" // SystemCallErrorNumber, if it is not set
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch {
		case key == "LoadState" && value != "loaded":
			return nil, nil
		case key != "LoadState" && !slices.Contains([]string{"", "~", noErrno}, value):
			options = append(options, "--property="+key+"="+value)
		}
	}
	return options, nil
}
