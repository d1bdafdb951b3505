package uml

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Options of [Run].
type Options struct {
	Argv        []string  // the command; Argv[0] is searched in the guest's PATH
	Env         []string  // KEY=value, in addition to a minimal environment
	Dir         string    // working directory; default /
	Share       string    // a directory of the host that is writable in the guest, with the same path; required
	MemoryMiB   int       // memory of the guest; default 1024
	Interactive bool      // Stdin is a terminal that the command controls
	Modules     []string  // kernel modules to load before the command, each with any parameters: "ip_vs conn_tab_bits=20"
	Stdin       *os.File  // default: none
	Stdout      io.Writer // console of the guest: standard output and errors of the command
	Line        *os.File  // a socket that is connected to the guest's serial line [Serial]; default: none
	Tap         string    // an existing tap device of the host that is connected to the guest's interface vec0; default: none
}

// unusedDrivers are the initialisation functions of built-in drivers that no lab needs, and that cost much CPU time.
var unusedDrivers = []string{
	// JFS allocates 1,400 pages with vmalloc, four fifths of all. Older kernels, such as 5.10, map each such page again after every
	// vmalloc. Loading a BPF program, a socket filter or a module calls it several times.
	"init_jfs_fs",
	// These measure algorithms for RAID, for more than a second.
	"raid6_select_algo", "raid6_init", "calibrate_xor_blocks",
}

// Serial is the device of [Options.Line] in the guest.
const Serial = "/dev/ttyS0"

// ExitError is the exit status of a failed command in the guest.
type ExitError struct{ Status int }

func (e *ExitError) Error() string { return fmt.Sprintf("exit status %d", e.Status) }

// Run boots kernel k, runs a command in it as root and waits for it. It returns an [*ExitError] if the command's exit status is not zero,
// and another error if the kernel fails. When ctx ends, the kernel is killed.
func Run(ctx context.Context, k Kernel, o Options) error {
	// If this process died of a closed output, as in "drover lab run NAME | head", the guest's processes would keep running.
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGPIPE)
	defer stop()
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if strings.ContainsAny(self+os.TempDir(), " \"\t\n") {
		return fmt.Errorf("failed to boot: the paths %q and %q must not contain spaces, because they are passed on the kernel command line",
			self, os.TempDir())
	}
	devices, err := deviceWords(&o)
	if err != nil {
		return err
	}
	clock, err := k.clockWords(&o)
	if err != nil {
		return err
	}
	if o.MemoryMiB == 0 {
		o.MemoryMiB = 1024
	}
	umlDir, err := createControlDir(job{Argv: o.Argv, Env: o.Env, Dir: o.Dir, Share: o.Share, Interactive: o.Interactive,
		LoadModules: o.Modules, Modules: filepath.Join(k.Modules, k.Release), Counter: !k.hasVirtualClock() && counterIsClock()})
	if err != nil {
		return err
	}
	defer os.RemoveAll(umlDir)
	program, err := k.programForCPU(umlDir)
	if err != nil {
		return fmt.Errorf("failed to adapt the kernel to this CPU: %w", err)
	}

	words := []string{
		fmt.Sprintf("mem=%dM", o.MemoryMiB), "root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro",
		"init=" + self, "con=null", "con0=fd:0,fd:1", "quiet", "loglevel=1", "selinux=0", "panic=-1",
		"seccomp=auto", // the faster way to run processes, if the kernel and the host support it (since 6.16)
		"initcall_blacklist=" + strings.Join(unusedDrivers, ","),
		"uml_dir=" + umlDir + "/", "umid=lab",
		envJob + "=" + umlDir,
	}
	cmd := exec.CommandContext(ctx, program, slices.Concat(words, devices, clock)...)
	if o.Line != nil {
		cmd.ExtraFiles = []*os.File{o.Line}
	}
	// The memory of the guest is a file, if possible in a tmpfs.
	cmd.Env = append(os.Environ(), "HOME="+umlDir)
	if st, err := os.Stat("/dev/shm"); err == nil && st.IsDir() {
		cmd.Env = append(cmd.Env, "TMPDIR=/dev/shm")
	}
	if o.Stdin != nil { // with a nil *os.File, descriptor 0 would be closed, and reused for the kernel's memory
		cmd.Stdin = o.Stdin
	}
	console := &tail{w: o.Stdout}
	cmd.Stdout = console
	if f, ok := o.Stdout.(*os.File); ok && o.Interactive {
		cmd.Stdout = f
	}
	var kernelLog bytes.Buffer
	cmd.Stderr = &limited{w: &kernelLog, left: 64 << 10}
	// Each process of the guest is also a process of the host: they share a process group, so that all can be killed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Foreground: o.Interactive, Pdeathsig: syscall.SIGKILL}
	if o.Interactive {
		cmd.SysProcAttr.Ctty = int(o.Stdin.Fd())
	}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	cpu, err := onOneCPU(cmd.Start)
	if cpu != nil {
		defer cpu.Close()
	}
	if err != nil {
		return fmt.Errorf("failed to boot %q: %w", k.Binary, err)
	}
	running, exited := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() { serveBusy(running, umlDir) })
	if missesTimerSignals(k.Release) {
		tasks.Go(func() { keepAwake(running, cmd.Process) })
	}
	waitErr := cmd.Wait()
	exited()
	tasks.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // normally fails with ESRCH
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var res result
	if err := readJSON(umlDir, "exit.json", &res); err != nil {
		return fmt.Errorf("the kernel ended without a result (%v, %w); end of its output:\n%s%s", waitErr, err, console.last(), kernelLog.String())
	}
	if res.Error != "" {
		return errors.New(res.Error)
	}
	if res.Exit != 0 {
		return &ExitError{res.Exit}
	}
	return nil
}

// createControlDir returns a new directory with the job. Several guests can use one shared directory, so it has no files of theirs.
func createControlDir(j job) (string, error) {
	if _, err := os.Stat(j.Share + "/."); err != nil {
		return "", fmt.Errorf("cannot share the directory: %w", err)
	}
	dir, err := os.MkdirTemp("", "drover-uml-")
	if err != nil {
		return "", err
	}
	_, _ = rand.Read(j.Entropy[:]) // never fails
	if err := writeJSON(dir, "job.json", j); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

// counterIsClock reports whether the CPU's time stamp counter runs at a constant rate.
func counterIsClock() bool {
	clocks, err := os.ReadFile("/sys/devices/system/clocksource/clocksource0/available_clocksource")
	if err != nil {
		return false
	}
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	return counterRunsEvenly(strings.Fields(string(clocks)), string(cpu))
}

// counterRunsEvenly evaluates the kernel's list of clock sources. The kernel removes the counter from it if the counter is unstable or
// marked as such (arch/x86/kernel/tsc.c, mark_tsc_unstable), for example in virtual machines that may be migrated. kvm-clock is the same
// counter with a factor and an offset, which change during a migration; clock.keep detects that.
func counterRunsEvenly(clocks []string, cpuinfo string) bool {
	if slices.Contains(clocks, "tsc") {
		return true
	}
	_, flags, _ := strings.Cut(cpuinfo, "\nflags")
	flags, _, _ = strings.Cut(flags, "\n")
	has := strings.Fields(flags)
	return slices.Contains(clocks, "kvm-clock") && slices.Contains(has, "constant_tsc") && slices.Contains(has, "nonstop_tsc")
}

// tail forwards all data and stores the end of it.
type tail struct {
	w   io.Writer
	end []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.end = append(t.end, p...)
	if n := len(t.end) - 4096; n > 0 {
		t.end = t.end[n:]
	}
	if t.w == nil {
		return len(p), nil
	}
	return t.w.Write(p)
}

func (t *tail) last() string { return string(t.end) }

// limited stores the first bytes and discards the rest.
type limited struct {
	w    io.Writer
	left int
}

func (l *limited) Write(p []byte) (int, error) {
	q := p[:min(len(p), l.left)]
	l.left -= len(q)
	if _, err := l.w.Write(q); err != nil {
		return 0, err
	}
	return len(p), nil
}
