package tracker

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// tracker returns a tracker that runs a shell command as the user of the test.
func tracker(t *testing.T, text string) *clusterconf.Tracker {
	t.Helper()
	u, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	return &clusterconf.Tracker{Name: "x", Command: []string{"/bin/sh", "-c", text}, Timeout: 10 * time.Second, User: u.Username, Fall: 1, Rise: 1}
}

func TestRunScript(t *testing.T) {
	for text, want := range map[string]string{
		"exit 0":                         "",
		"echo fine":                      "",
		"exit 3":                         "exit status 3",
		"echo the link is bad; exit 1":   "exit status 1: the link is bad",
		"echo; echo two >&2; exit 1":     "exit status 1: two",
		"kill -9 $$":                     "signal: killed",
		"printf 'a\\377b'; exit 1":       "exit status 1: a?b",
		"env | grep -q ^HOME= && exit 1": "exit status 1", // grep fails, and so does the list
	} {
		err := runScript(t.Context(), tracker(t, text))
		if got := fmt.Sprint(err); got != want && (err != nil || want != "") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	long := runScript(t.Context(), tracker(t, "yes | tr -d '\\n' | head -c 100000; exit 1"))
	if long == nil || len(long.Error()) > program.MaxWords+50 {
		t.Errorf("much output: %v", long)
	}
	none := tracker(t, "")
	none.Command = []string{"/nonexistent/check"}
	if err := runScript(t.Context(), none); err == nil || !strings.Contains(err.Error(), "cannot be run: ") || !strings.Contains(err.Error(), "/nonexistent/check") {
		t.Errorf("no program: %v", err)
	}
	none.User = "no-such-user"
	if err := runScript(t.Context(), none); err == nil || !strings.Contains(err.Error(), `cannot be run as "no-such-user"`) {
		t.Errorf("no user: %v", err)
	}
}

// All processes started by a program are killed when its timeout expires, and also when it ends earlier.
func TestRunScriptKillsTheGroup(t *testing.T) {
	for _, end := range []string{"exit 0", "wait"} {
		file := filepath.Join(t.TempDir(), "pid")
		s := tracker(t, "sleep 1000 & echo $! > "+file+"; "+end)
		s.Timeout = 500 * time.Millisecond
		began := time.Now()
		err := runScript(t.Context(), s)
		if end == "exit 0" && err != nil || end == "wait" && (err == nil || err.Error() != "not done after 500ms") {
			t.Errorf("%s: %v", end, err)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("%s: took %s", end, took)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(filetest.Read(t, file)))
		if err != nil {
			t.Fatal(err)
		}
		polltest.Until(t, end+": its processes have ended", func() bool { return !running(pid) })
	}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(100*time.Millisecond, cancel)
	if err := runScript(ctx, tracker(t, "sleep 1000")); err == nil {
		t.Error("cancelled: no error")
	}
}

// running reports whether a process with this ID is still running.
func running(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(b), ") Z ")
}

func TestRunScriptAsAnotherUser(t *testing.T) {
	if unix.Geteuid() != 0 {
		t.Skip("needs root to become another user")
	}
	account, err := user.Lookup("nobody")
	if err != nil {
		t.Skipf("cannot look up the user: %v", err)
	}
	s := tracker(t, "echo $(id -u) $(id -G); exit 1")
	s.User = "nobody"
	if err := runScript(t.Context(), s); err == nil || err.Error() != "exit status 1: "+account.Uid+" "+account.Gid {
		t.Errorf("ran as %v, want %s and only group %s", err, account.Uid, account.Gid)
	}
}
