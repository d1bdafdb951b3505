//go:build soak

package kubetest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	proxyMode = flag.String("proxy-mode", "nftables", "mode of kube-proxy: nftables or iptables")
	keptLogs  = flag.String("logs", "", "keep the files and logs of each test below this directory")
)

// envDir is the directory of a rig. It is only set in the process that runs inside the rig's namespaces.
const envDir = "DROVER_KUBETEST_DIR"

// patience limits every wait. It is long, because the API server starts slowly on a busy machine.
const patience = 90 * time.Second

// rig is a Kubernetes cluster behind two directors.
type rig struct {
	*testing.T // of the current step
	top        *testing.T
	dir        string
	processes  map[string]*exec.Cmd
	api        apiClient
	pods       map[string]*pod
}

// withRig starts a rig, and calls scenario.
func withRig(t *testing.T, scenario func(*rig)) {
	withNetwork(t, func(r *rig) {
		r.startEtcd()
		r.startAPIServer()
		r.startDirectors()
		r.awaitAPIServer()
		r.startNodes()
		r.promote("d1")
		scenario(r)
	})
}

// withNetwork runs the current test again in new namespaces, where it creates the network and calls scenario.
func withNetwork(t *testing.T, scenario func(*rig)) {
	dir := os.Getenv(envDir)
	if dir == "" {
		isolate(t)
		return
	}
	r := &rig{T: t, top: t, dir: dir, processes: make(map[string]*exec.Cmd), pods: make(map[string]*pod)}
	defer r.printLogsOnFailure()
	r.startNetwork()
	scenario(r)
}

func isolate(t *testing.T) {
	if os.Getenv("KUBE") == "" || os.Getenv("DROVER") == "" {
		t.Skip("needs $KUBE and $DROVER: run make soak-kubernetes")
	}
	if os.Geteuid() != 0 {
		t.Fatal("needs root, for network namespaces and kube-proxy")
	}
	dir := t.TempDir()
	if *keptLogs != "" {
		var err error
		if dir, err = os.MkdirTemp(*keptLogs, t.Name()); err != nil {
			t.Fatal(err)
		}
	}
	pattern := "^" + t.Name() + "$"
	if _, steps, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		pattern += "/" + steps
	}
	args := append([]string{"--net", "--mount-proc", "--pid", "--kill-child"}, os.Args...)
	cmd := exec.CommandContext(t.Context(), "unshare", append(args, "-test.run="+pattern, "-test.count=1")...)
	cmd.Env = append(os.Environ(), envDir+"="+dir, "TMPDIR="+dir, "HOME="+dir, "NO_PROXY=*", "no_proxy=*",
		"PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

// step runs a part of a scenario as a subtest. Steps share the rig, so a failure ends the scenario.
func (r *rig) step(name string, f func()) {
	passed := r.top.Run(name, func(t *testing.T) {
		r.T = t
		f()
	})
	r.T = r.top
	if !passed {
		r.FailNow()
	}
}

func (r *rig) printLogsOnFailure() {
	if !r.Failed() {
		return
	}
	files, _ := filepath.Glob(r.path("*.log"))
	for _, path := range files {
		name := filepath.Base(path)
		lines := strings.Split(r.read(name), "\n")
		r.Logf("end of %s:\n%s", name, strings.Join(lines[max(0, len(lines)-12):], "\n"))
	}
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.dir, name) }

func (r *rig) write(name, content string) string {
	r.must(os.WriteFile(r.path(name), []byte(content), 0o600))
	return r.path(name)
}

func (r *rig) read(name string) string {
	b, err := os.ReadFile(r.path(name))
	r.must(err)
	return string(b)
}

func kubeProgram(name string) string { return filepath.Join(os.Getenv("KUBE"), name) }

func droverProgram(name string) string { return filepath.Join(filepath.Dir(os.Getenv("DROVER")), name) }

// on returns the arguments that run a command on a host other than a director.
func on(host string, args ...string) []string {
	return append([]string{"ip", "netns", "exec", host}, args...)
}

// output runs a command with the given standard input, and returns all of its output.
func output(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	b, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, b)
	}
	return strings.TrimSpace(string(b)), err
}

// shell runs a script that must succeed.
func (r *rig) shell(format string, args ...any) {
	r.Helper()
	_, err := output(fmt.Sprintf(format, args...), "sh", "-e")
	r.must(err)
}

// start runs a process in the background, with its output in NAME.log.
func (r *rig) start(name string, args ...string) {
	log, err := os.OpenFile(r.path(name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	r.must(err)
	defer log.Close()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	r.must(cmd.Start())
	r.processes[name] = cmd
}

// kill ends a process of start with SIGKILL.
func (r *rig) kill(name string) {
	r.must(r.processes[name].Process.Kill())
	_ = r.processes[name].Wait() // reports the signal
}

// await polls until the result of observe matches a regular expression, and returns that result.
func (r *rig) await(what, pattern string, observe func() string) string {
	r.Helper()
	want, pause := regexp.MustCompile(pattern), 20*time.Millisecond
	for end := time.Now().Add(patience); ; pause = min(pause*5/4, time.Second) {
		got := observe()
		if want.MatchString(got) {
			return got
		}
		if time.Now().After(end) {
			r.Fatalf("%s: after %s, got %q, want %s", what, patience, got, pattern)
		}
		time.Sleep(pause)
	}
}

// expect fails unless got matches a regular expression.
func (r *rig) expect(what, pattern, got string) {
	r.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		r.Fatalf("%s: got %q, want %s", what, got, pattern)
	}
	r.Logf("%s: %s", what, got)
}
