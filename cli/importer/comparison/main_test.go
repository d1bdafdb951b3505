//test:soak-import -configurations 1000 -behaviours
//test:pure

package comparison

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
)

var (
	configurations = flag.Int("configurations", 40, "number of generated configurations for each proxy")
	behaviours     = flag.Bool("behaviours", false, "also run the comparisons that wait for timeouts")
	firstSeed      = flag.Uint64("seed", 1, "seed of the first configuration")
)

// inNamespace is set in the environment of the process that runs the tests.
const inNamespace = "DROVER_TEST_IN_NAMESPACE"

// isolated is false if this host allows no namespaces. The tests then skip, as they use fixed ports.
var isolated bool

// TestMain runs the tests again in a network namespace of their own.
func TestMain(m *testing.M) {
	if isolated = os.Getenv(inNamespace) != ""; isolated {
		if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}}); err != nil {
			fmt.Fprintln(os.Stderr, "cannot enable the loopback device:", err)
			isolated = false
		}
		os.Exit(m.Run())
	}
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Env = os.Stdout, os.Stderr, append(os.Environ(), inNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	var exit *exec.ExitError
	if err := cmd.Run(); errors.As(err, &exit) {
		os.Exit(1)
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "cannot create a network namespace:", err)
		os.Exit(m.Run())
	}
}
