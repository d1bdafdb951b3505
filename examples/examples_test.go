//go:build lab

package examples

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// drover is the program under test, built by the Makefile.
func drover(t *testing.T) string {
	t.Helper()
	path := os.Getenv("DROVER")
	if path == "" {
		t.Fatal("DROVER must name the built program: run `make lab-test`")
	}
	return path
}

func folders(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("*/lab.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples found: %v", err)
	}
	var out []string
	for _, f := range files {
		out = append(out, filepath.Dir(f))
	}
	return out
}

// labRun runs `drover lab run` in user-mode Linux and returns its output and exit status.
func labRun(t *testing.T, configure func(*exec.Cmd), args ...string) (string, int) {
	t.Helper()
	cpu, done := awaitCPU(t, args[len(args)-1])
	defer done()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Minute) // the lab has its own bounds, which are longer on a slow machine
	defer cancel()
	args, reports := withReports(t, args)
	cmd := exec.CommandContext(ctx, drover(t), append([]string{"lab", "run", "--kernel", "uml"}, args...)...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if configure != nil {
		configure(cmd)
	}
	err := runOn(cpu, cmd)
	keepIfFailed(t, reports, out.Bytes())
	var ee *exec.ExitError
	if err != nil && !errors.As(err, &ee) {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out.String())
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// essentialLabs show Drover's guarantees in `make test`. This order keeps two CPUs busy: small labs share one, and short ones start last.
var essentialLabs = []string{
	"one-specification", // one replicated specification; requests reach the right pool
	"director-upgrade",  // connections survive an upgrade
	"health",            // the reported health is what clients get
	"from-keepalived",   // an existing setup can be replaced
	"many-directors",    // capacity is not limited to one host
	"two-directors",     // never two active directors; connections survive a failover
	"arp-problem",       // no real server answers ARP for the VIP
	"hand-edits",        // the kernel's table is read, not assumed
}

// longLabs only run in `make soak`.
var longLabs = []string{
	"adaptive-weights", "replace-every-host", "partitions", "rolling-restart", "tls-tickets", "path-changes", "direct-return",
	"safe-changes", "doctor", "takeover-midway", "notifications", "directors-lost", "canary", "pool-members",
}

//test:essential
//test:soak-examples
func TestEssentialExamples(t *testing.T) { runExamples(t, essentialLabs) }

//test:soak-examples
func TestExamples(t *testing.T) {
	runExamples(t, slices.DeleteFunc(folders(t), func(name string) bool {
		return slices.Contains(essentialLabs, name) || slices.Contains(longLabs, name)
	}))
}

//test:long
//test:soak-examples
func TestLongExamples(t *testing.T) { runExamples(t, longLabs) }

// runExamples starts labs in the given order, which parallel subtests would not keep.
func runExamples(t *testing.T, labs []string) {
	t.Parallel()
	var running sync.WaitGroup
	defer running.Wait()
	reports := filepath.Join(filepath.Dir(drover(t)), "lab")
	for _, f := range labs {
		waiting, started := context.WithCancel(t.Context())
		running.Go(func() {
			defer started() // -run may not select it
			t.Run(f, func(t *testing.T) {
				configure := func(cmd *exec.Cmd) {
					useVirtualClock(cmd, f)
					started()
				}
				if out, status := labRun(t, configure, "--out", reports, f); status != 0 {
					t.Errorf("exit status %d\n%s", status, out)
				}
			})
		})
		<-waiting.Done()
	}
}

// realClockLabs need something that the kernel with a virtual clock lacks.
var realClockLabs = []string{
	"direct-return", // the queueing discipline tbf
	"doctor",        // bonds
	"every-kind",    // the persistence engine for SIP
	"tunnels",       // the queueing discipline prio
}

// useVirtualClock selects the kernel with a virtual clock, if the make target has one.
func useVirtualClock(cmd *exec.Cmd, lab string) {
	if dir := os.Getenv("DROVER_UML_VIRTUAL"); dir != "" && !slices.Contains(realClockLabs, lab) {
		cmd.Env = append(os.Environ(), "DROVER_UML="+dir)
	}
}

// useFirewallKernel selects a kernel with iptables, which not every kernel for labs has.
func useFirewallKernel(cmd *exec.Cmd) {
	if dir := os.Getenv("DROVER_UML_FIREWALL"); dir != "" {
		cmd.Env = append(os.Environ(), "DROVER_UML="+dir)
	}
}

// Directors also work behind the rules of an ordinary firewall. `make soak` runs all examples behind each supported firewall.
func TestBehindAFirewall(t *testing.T) {
	t.Parallel()
	if out, status := labRun(t, useFirewallKernel, "--firewall", "firewalld", "dual-stack"); status != 0 {
		t.Errorf("exit status %d\n%s", status, out)
	}
	if out, status := labRun(t, nil, "--firewall", "ufx", "dual-stack"); status != 2 || !strings.Contains(out, `firewall "ufx" is not one of: none, ufw, firewalld`) {
		t.Errorf("exit status %d\n%s", status, out)
	}
}

// A lab runs as an ordinary user: here "nobody", with read-only files.
func TestAsOrdinaryUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("the other labs show it: this is an ordinary user")
	}
	dir, err := os.MkdirTemp("", "drover-user-") // t.TempDir is closed to others
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	programs, err := filepath.Glob(drover(t) + "*") // other targets leave gigabytes next to them
	if err != nil {
		t.Fatal(err)
	}
	uml := os.Getenv("DROVER_UML")
	for _, cp := range [][]string{
		{"mkdir", dir + "/bin"}, append([]string{"cp", "-t", dir + "/bin"}, programs...),
		{"cp", "-r", "one-director", dir}, {"cp", "-r", uml, dir + "/uml"}, {"chmod", "-R", "go+rX", dir},
	} {
		if out, err := exec.Command(cp[0], cp[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", cp, err, out)
		}
	}
	out, status := labRun(t, func(cmd *exec.Cmd) {
		cmd.Path, cmd.Dir = dir+"/bin/drover", "/"
		cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=/nonexistent", "DROVER_UML=" + dir + "/uml"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}, dir+"/one-director")
	if status != 0 {
		t.Errorf("exit status %d\n%s", status, out)
	}
}

// If the reader of its output ends, as in "drover lab run NAME | head", a lab ends with all of its processes.
func TestClosedOutput(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), drover(t), "lab", "run", "--kernel", "uml", "lab-tour")
	cmd.Env = append(os.Environ(), "TMPDIR="+dir) // is in the command line of the guest's processes
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
	out.Close()
	if err := cmd.Wait(); err == nil {
		t.Error("exit status 0")
	}
	running := func() (out []string) {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // only fails for malformed patterns
		for _, f := range files {
			if b, err := os.ReadFile(f); err == nil && bytes.Contains(b, []byte(dir)) {
				out = append(out, f)
			}
		}
		return out
	}
	for end := time.Now().Add(time.Minute); len(running()) > 0; time.Sleep(20 * time.Millisecond) { // killed, but possibly not yet gone
		if time.Now().After(end) {
			t.Fatalf("still running: %q", running())
		}
	}
}

// A lab with an unmet expectation fails, and reports the measured value.
//
//test:essential
func TestUnmetExpectationFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	out, status := labRun(t, nil, "--out", dir, "testdata/false-expectation")
	if log, err := os.ReadFile(dir + "/false-expectation/processes.log"); err != nil || !bytes.Contains(log, []byte("web1/daemon: started")) {
		t.Errorf("the daemon's log is not kept: %v\n%s", err, log)
	}
	if status != 1 {
		t.Errorf("exit status %d, want 1\n%s", status, out)
	}
	for _, want := range []string{
		"FAIL  client/web: longest gap at most 10ms since cut: ",
		"FAIL  web1 has 10.0.0.100: it is on no interface",
		"ok    client/web: failed at least 1 since cut: ",
		"FAILED: 1 of 3 expectations held",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the account lacks %q:\n%s", want, out)
		}
	}
}

// An invalid lab.yaml is rejected with the location of the error before any kernel boots.
func TestInvalidLabIsRejected(t *testing.T) {
	out, status := labRun(t, nil, "testdata/wrong")
	if status != 2 || !strings.Contains(out, `testdata/wrong/lab.yaml:11:10: scenario[0]: cut: "web7" is not a host of this lab: one of: client, web1`) {
		t.Errorf("exit status %d: %s", status, out)
	}
}
