package bypass

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// TestMain runs the tests as root of a user namespace. They need the host's kernel, because the kernels of labs have no nftables for IP.
func TestMain(m *testing.M) {
	if os.Getuid() == 0 {
		os.Exit(m.Run())
	}
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, Pdeathsig: syscall.SIGKILL,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}}
	if err := cmd.Run(); errors.As(err, new(*exec.ExitError)) {
		os.Exit(1)
	} else if err != nil {
		os.Exit(m.Run()) // the tests skip
	}
}

var (
	web  = Flow{netip.MustParseAddr("10.0.0.100"), unix.IPPROTO_TCP, 80, 80}
	web6 = Flow{netip.MustParseAddr("fd00::100"), unix.IPPROTO_TCP, 80, 80}
	quic = Flow{web.To, unix.IPPROTO_UDP, 443, 443}
	many = Flow{web.To, unix.IPPROTO_TCP, 8000, 8010}
)

// host is a network namespace that the test's thread has entered.
type host struct {
	*testing.T
	Watcher
	path string
}

func newHost(t *testing.T) *host {
	if testing.Short() {
		t.Skip("needs nft and iptables")
	}
	h := &host{T: t, path: filepath.Dir(tooltest.Path(t, "nft")) + ":" + filepath.Dir(tooltest.Path(t, "iptables-nft"))}
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("cannot create a network namespace:", err)
	}
	if err := h.try("nft add table inet probe; nft delete table inet probe"); err != nil {
		t.Skip("the kernel has no nftables:", err)
	}
	t.Cleanup(h.Close)
	return h
}

func (h *host) try(script string) error {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = []string{"PATH=" + h.path + ":" + os.Getenv("PATH"), "XTABLES_LOCKFILE=" + filepath.Join(h.TempDir(), "lock")}
	if out, err := cmd.CombinedOutput(); err != nil {
		return errors.New(string(out))
	}
	return nil
}

func (h *host) run(script string) {
	h.Helper()
	if err := h.try(script); err != nil {
		h.Fatalf("%s: %v", script, err)
	}
}

// update calls Update as if any pause had ended.
func (h *host) update() bool {
	h.due = time.Time{}
	return h.Update()
}
