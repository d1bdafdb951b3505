package program

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/drover-lb/drover/internal/host/atomicfile"
)

// maxDenials limits the commands whose denials a daemon records.
const maxDenials = 64

// A Denial is the failure of a program that the systemd unit of its daemon has probably caused.
type Denial struct {
	PID         int    // of the daemon
	Program     string // without its arguments, which may be secret
	Restriction string // the settings of the unit
	Fix         string // a shell command, with the content of the drop-in as a comment
}

// restrictions has the messages that the settings of the packaged units cause. Programs get no locale, so these are in English.
var restrictions = []struct {
	message, setting, dropIn string
	unit                     string // the only one with that setting; "": all
	root                     bool   // other users get this message even without a sandbox
}{
	{message: `read-only file system`, setting: "ProtectSystem, ProtectHome",
		dropIn: "ReadWritePaths=DIRECTORY (for /etc itself, ProtectSystem=yes; for /root, ProtectHome=no)"},
	{message: `(^|\W)/(home|root)/.*(no such file|not found|permission denied)`, setting: "ProtectHome", dropIn: "ProtectHome=read-only",
		unit: "drover-distributor"},
	{message: `/dev/.*(no such|does not exist)|no such.*/dev/`, setting: "PrivateDevices", dropIn: "PrivateDevices=no"},
	{message: `address family not supported`, setting: "RestrictAddressFamilies", dropIn: "RestrictAddressFamilies="},
	{message: `(unshare|namespace).*not permitted`, setting: "RestrictNamespaces", dropIn: "RestrictNamespaces=no", root: true},
	{message: `mount: .*(permission denied|superuser)`, setting: "SystemCallFilter, PrivateMounts", root: true},
	{message: `operation not permitted`, setting: "CapabilityBoundingSet, SystemCallFilter",
		dropIn: "CapabilityBoundingSet=~ and SystemCallFilter=", root: true},
}

// sandbox explains the failures of programs in a unit, and records them for drover doctor, which runs outside of it.
type sandbox struct {
	unit, dir string
	messages  []*regexp.Regexp // by restriction

	mu      sync.Mutex
	denials map[string]Denial // by command line
}

func newSandbox(unit, dir string) *sandbox {
	s := &sandbox{unit: unit, dir: dir, denials: make(map[string]Denial)}
	for _, r := range restrictions {
		s.messages = append(s.messages, regexp.MustCompile("(?i)"+r.message))
	}
	return s
}

// DenialsDir is where the daemons record their denials.
const DenialsDir = "/run/drover"

// ownSandbox returns the sandbox of this process; nil outside of Drover's units.
var ownSandbox = sync.OnceValue(func() *sandbox {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	if m := regexp.MustCompile(`/(drover-[a-z]+)\.service\n`).FindSubmatch(groups); m != nil {
		return newSandbox(string(m[1]), DenialsDir)
	}
	return nil
})

// explain returns the text to append to the failure of a command; "" if the sandbox is not its cause. failure is empty after a success.
func (s *sandbox) explain(c *Command, failure string) string {
	if s == nil {
		return ""
	}
	root := c.SysProcAttr.Credential == nil && os.Geteuid() == 0
	for i, r := range restrictions {
		if (root || !r.root) && (r.unit == "" || r.unit == s.unit) && s.messages[i].MatchString(failure) {
			fix := fmt.Sprintf("systemctl edit %s  # add %s to [Service], then restart it", s.unit, r.dropIn)
			if r.dropIn == "" { // with a drop-in, the mount would succeed, but only for this unit
				fix = "systemd-mount DEVICE DIRECTORY  # in the program, instead of mount"
			}
			s.record(c.Args, Denial{os.Getpid(), c.Args[0], r.setting, fix})
			return fmt.Sprintf("; probably denied by the unit's sandbox (%s): %s", r.setting, fix)
		}
	}
	s.record(c.Args, Denial{})
	return ""
}

// record replaces the denial of a command; the zero value removes it.
func (s *sandbox) record(argv []string, d Denial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := strings.Join(argv, "\x00")
	if last, known := s.denials[key]; last == d || !known && len(s.denials) == maxDenials {
		return
	}
	s.denials[key] = d
	if d == (Denial{}) {
		delete(s.denials, key)
	}
	b, _ := json.Marshal(slices.Collect(maps.Values(s.denials)))
	_ = atomicfile.Replace(filepath.Join(s.dir, s.unit+".denials"), b) // the command's error has the explanation, too
}

// Denials returns the commands whose last run in a process of a unit was denied.
func Denials(dir, unit string, pid int) (out []Denial) {
	if b, err := os.ReadFile(filepath.Join(dir, unit+".denials")); err != nil || json.Unmarshal(b, &out) != nil {
		return nil
	}
	return slices.DeleteFunc(out, func(d Denial) bool { return d.PID != pid })
}
