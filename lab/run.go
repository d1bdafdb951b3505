package lab

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sysmon"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/topology"
	"github.com/drover-lb/drover/lab/uml"
)

// Options of [Run].
type Options struct {
	Out    io.Writer // log of each step during the run
	Colour bool
	// Firewall selects the firewall rules of the directors, one of [firewall.Names]; "" keeps the current rules.
	Firewall string
	// Built is called once, after all hosts were created and before any process starts; ctx ends with the lab.
	Built func(ctx context.Context, w *topology.World)
	// After is called after the scenario, even if it failed, before the lab is removed. It is not subject to the timeout of the lab. If all
	// expectations were met, the processes that the scenario has stopped run again, so that After finds a working cluster.
	After func(context.Context, *topology.World) error
}

// ErrExpectation is returned if the lab ran, but some expectations were not met.
var ErrExpectation = errors.New("some expectations were not met")

// run is a running lab.
type run struct {
	*Config
	world  *topology.World
	procs  map[string]*process
	order  []*process
	bin    string
	rng    *rand.Rand
	start  time.Duration
	marks  map[string]time.Duration
	report *Report
	out    *account
	ledger *ledger
	pace   *pace

	firewall string // firewall of the directors

	mu    sync.Mutex // guards ended
	ended []string   // processes that ended unexpectedly
}

// Run runs a lab in this kernel, which requires IPVS and root. If expectations are not met, it returns a complete report and
// [ErrExpectation]; other errors mean that the lab could not be built.
func Run(whole context.Context, c *Config, o Options) (rep *Report, err error) {
	dir, err := os.MkdirTemp("", "drover-lab-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	sysmon.Calm(os.Getpid())
	// With a single one, a thread in a system call would block all others until sysmon, whose wake-ups are reduced here, notices it. The
	// kernel's events about addresses would then have wrong timestamps.
	runtime.GOMAXPROCS(4)
	r := &run{Config: c, procs: map[string]*process{}, bin: filepath.Dir(self), marks: map[string]time.Duration{},
		rng: rand.New(rand.NewPCG(uint64(c.Seed), 0)), start: probe.Now(), report: newReport(c), firewall: o.Firewall}
	r.out = &account{w: o.Out, colour: o.Colour, start: r.start}
	r.out.title(c)
	if err := uml.ShareCPUWithKernel(); err != nil {
		r.out.note(fmt.Sprintf("the programs of this lab may delay the kernel's threads: %v", err))
	}
	stop, err := r.measureMachine(whole)
	if err != nil {
		return nil, err
	}
	defer stop()
	ctx, cancel := r.pace.within(whole, c.Timeout, fmt.Errorf("the lab timed out after %s (timeout)", c.Timeout))
	defer cancel()
	var hosts []topology.Host
	r.ledger = &ledger{cables: map[string]int{}}
	for _, h := range c.Hosts {
		r.ledger.cables[h.Name] = len(h.Interfaces)
		hosts = append(hosts, h.Host)
	}
	if r.world, err = topology.New(c.Networks, hosts, dir); err != nil {
		return nil, fmt.Errorf("failed to build the lab: %w", err)
	}
	defer r.world.Close()
	if err := r.world.WatchAddresses(r.ledger.address); err != nil {
		return nil, err
	}
	key := newKey()
	for _, h := range c.Hosts {
		if err := r.protect(ctx, h.Name); err != nil {
			return nil, err
		}
		m := r.world.Machine(h.Name)
		if err := copyFolder(c.Folder, m.Dir); err != nil {
			return nil, fmt.Errorf("failed to copy the directory of the lab for %q: %w", h.Name, err)
		}
		if err := os.WriteFile(filepath.Join(m.Dir, keyFile), key, 0o600); err != nil {
			return nil, fmt.Errorf("failed to write the key for %q: %w", h.Name, err)
		}
		for _, p := range h.Run {
			pr := newProcess(p, m, r.bin)
			pr.onEnd, pr.cpuShare = r.onEnd, r.clientShare()
			r.procs[p.Ref()] = pr
			r.order = append(r.order, pr)
		}
	}
	defer r.endAll()
	if o.Built != nil {
		standing, gone := context.WithCancel(whole)
		defer gone()
		o.Built(standing, r.world)
	}

	failed := r.play(ctx)
	r.noteSlowedClients()
	r.summarise(ctx)
	r.report.Took = probe.Now() - r.start
	r.report.Machine = r.pace.share(probe.Window{From: r.start, To: probe.Now()})
	r.out.summary(r.report)
	late := context.Cause(ctx)
	if late != nil || failed != nil || !r.report.Passed {
		r.report.log = r.mergedLog()
	}
	if o.After != nil {
		if failed == nil && r.report.Passed {
			r.resume(whole)
		}
		if err := o.After(whole, r.world); err != nil {
			return r.report, err
		}
	}
	if late != nil {
		return r.report, late
	}
	if failed != nil || !r.report.Passed {
		return r.report, ErrExpectation
	}
	return r.report, nil
}

// play starts the processes that are not manual and runs the scenario. A failed action ends the scenario, a failed expectation does not.
func (r *run) play(ctx context.Context) error {
	for _, p := range r.initial() {
		s := Step{Within: defaultStep * time.Duration(max(r.patience, 1)), Text: "start " + p.Ref(), Action: Processes{Verb: "start", Refs: []string{p.Ref()}}}
		if err := r.step(ctx, s); err != nil {
			return err
		}
	}
	if err := r.steps(ctx, r.Scenario); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.ended {
		r.expectation("no process ends by itself", e, false)
	}
	return nil
}

// initial returns the processes that are not manual, servers before their clients.
func (r *run) initial() []*process {
	var out []*process
	for _, role := range []Role{Router, RealServer, Director, Client} {
		for _, p := range r.order {
			if !p.Manual && r.host(p.Host).Role == role {
				out = append(out, p)
			}
		}
	}
	return out
}

// resume starts the initial processes that are no longer running, on hosts that have power.
func (r *run) resume(ctx context.Context) {
	for _, p := range r.initial() {
		if running, _ := p.state(); running || !p.machine.On() {
			continue
		}
		sctx, cancel := r.pace.within(ctx, defaultStep, fmt.Errorf("timed out after %s", defaultStep))
		err := p.start(sctx)
		cancel()
		if err != nil {
			r.out.note(fmt.Sprintf("cannot start %s again: %v", p.Ref(), err))
		}
	}
}

func (r *run) steps(ctx context.Context, steps []Step) error {
	for _, s := range steps {
		if err := r.step(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// step runs a step with its timeout and logs the result.
func (r *run) step(ctx context.Context, s Step) error {
	r.world.FlushAddresses() // the ledger records a change at the time when it receives it
	if s.Name != "" {
		r.marks[s.Name] = probe.Now()
	}
	if rep, ok := s.Action.(Repeat); ok {
		for i := range rep.Times {
			r.out.round(i+1, rep.Times)
			if err := r.steps(ctx, rep.Steps); err != nil {
				return err
			}
		}
		return nil
	}
	limit := s.Within
	if w, ok := s.Action.(interface{ lasts() time.Duration }); ok {
		limit += w.lasts()
	}
	began := probe.Now()
	sctx, cancel := r.pace.within(ctx, limit, fmt.Errorf("timed out after %s", limit))
	defer cancel()
	if e, ok := s.Action.(Expect); ok {
		r.expect(sctx, s, e)
		return nil
	}
	result, err := r.act(sctx, s.Action)
	ev := StepReport{At: began - r.start, Took: probe.Now() - began, Text: s.Text, Mark: s.Name, Result: result}
	if f, ok := s.Action.(interface{ fault() string }); ok {
		ev.Fault = f.fault()
	}
	if err != nil {
		ev.Error = err.Error()
		if sctx.Err() != nil {
			ev.Error += r.slowly(probe.Window{From: began, To: probe.Now()})
		}
		r.report.Passed = false
	}
	r.report.Steps = append(r.report.Steps, ev)
	r.out.step(ev)
	if err != nil {
		return fmt.Errorf("%s: %w", s.Text, err)
	}
	return nil
}

// lasts returns how long an action takes intentionally, which does not count towards the timeout of its step.
func (w Wait) lasts() time.Duration   { return w.Max }
func (b Busy) lasts() time.Duration   { return b.For }
func (s Stalls) lasts() time.Duration { return s.For + s.Max }

// fault returns the text for an action that the timeline marks.
func (p Processes) fault() string {
	if p.Verb == "start" {
		return ""
	}
	return p.describe()
}
func (c Cable) fault() string    { return c.describe() }
func (s Separate) fault() string { return s.describe() }
func (i Impair) fault() string   { return i.describe() }
func (a Apply) fault() string    { return a.describe() }
func (c Command) fault() string  { return strings.Join(c.Argv, " ") + " on " + c.Host }

func (r *run) act(ctx context.Context, a Action) (string, error) {
	switch a := a.(type) {
	case Processes:
		return r.processes(ctx, a)
	case Cable:
		// In case of doubt, a host counts as reachable.
		c := change{host: a.Host, ifname: a.Interface, on: !a.Cut}
		if a.Cut {
			err := r.world.Cut(a.Host, a.Interface)
			r.ledger.add(c)
			return "", err
		}
		r.ledger.add(c)
		return "", r.world.Restore(a.Host, a.Interface)
	case Power:
		return r.power(ctx, a)
	case Measure:
		return r.measure(ctx, a)
	case Separate:
		op := r.world.Separate
		if a.Join {
			op = r.world.Join
		}
		err := op(a.From, a.To)
		if err == nil && !a.OneWay {
			err = op(a.To, a.From)
		}
		return "", err
	case Impair:
		return "", r.world.Impair(a.Host, a.Interface, a.Impairment)
	case Busy:
		return "", uml.KeepBusy(ctx, a.Loops, a.For)
	case Stalls:
		return r.stalls(ctx, a)
	case Command:
		out, err := r.command(ctx, a)
		return firstLines(out, 40), err
	case Apply:
		return "", r.apply(a)
	case Wait:
		d := a.Min
		if a.Max > a.Min {
			d += time.Duration(r.rng.Int64N(int64(a.Max - a.Min)))
		}
		select {
		case <-time.After(d):
			return "", nil
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
	panic(fmt.Sprintf("lab: no such action: %T", a))
}

func (r *run) processes(ctx context.Context, a Processes) (string, error) {
	var results []string
	for _, ref := range a.Refs {
		p := r.procs[ref]
		began := probe.Now()
		var err error
		switch a.Verb {
		case "start":
			err = p.start(ctx)
		case "stop":
			err = p.finish(ctx, syscall.SIGTERM)
		case "kill":
			err = p.finish(ctx, syscall.SIGKILL)
		case "pause":
			err = p.signal(syscall.SIGSTOP)
		case "resume":
			err = p.signal(syscall.SIGCONT)
		case "reload":
			err = p.signal(syscall.SIGHUP)
		case "restart":
			if err = p.finish(ctx, syscall.SIGTERM); err == nil {
				err = p.start(ctx)
			}
		default:
			panic("lab: no such verb: " + a.Verb)
		}
		if err != nil {
			return strings.Join(results, ", "), fmt.Errorf("%s: %w", ref, err)
		}
		if a.Verb == "start" || a.Verb == "restart" || a.Verb == "stop" {
			results = append(results, fmt.Sprintf("after %s", round(probe.Now()-began)))
		}
	}
	return strings.Join(results, ", "), nil
}

// command runs a program on a host and compares its exit status and output.
func (r *run) command(ctx context.Context, c Command) (string, error) {
	text, err := r.output(ctx, c)
	if err != nil || len(c.SameAs) == 0 {
		return text, err
	}
	other, err := r.output(ctx, Command{Host: c.Host, Argv: c.SameAs})
	if err != nil {
		return text, err
	}
	if text != other {
		return text, fmt.Errorf("the output of %s differs:\n%s", strings.Join(c.SameAs, " "), difference(text, other))
	}
	return fmt.Sprintf("%d lines, equal", strings.Count(text, "\n")+1), nil
}

// difference returns the first line in which two texts differ.
func difference(a, b string) string {
	al, bl := strings.Split(a, "\n"), strings.Split(b, "\n")
	for i := range max(len(al), len(bl)) {
		x, y := "(nothing)", "(nothing)"
		if i < len(al) {
			x = al[i]
		}
		if i < len(bl) {
			y = bl[i]
		}
		if x != y {
			return fmt.Sprintf("line %d: %q\n   and: %q", i+1, x, y)
		}
	}
	return ""
}

// output runs a program on a host until it exits.
func (r *run) output(ctx context.Context, c Command) (string, error) {
	m := r.world.Machine(c.Host)
	env := environ(r.bin)
	path, err := lookPath(c.Argv[0], env)
	if err != nil {
		return "", err
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, path, c.Argv[1:]...)
	cmd.Args[0] = c.Argv[0]
	// Output may arrive later than the exit, if daemons with a higher priority share the CPU.
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = env, &out, &out, 5*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := startSoon(m, cmd); err != nil {
		return "", fmt.Errorf("failed to start %q: %w", c.Argv[0], err)
	}
	err = cmd.Wait()
	text := strings.TrimRight(out.String(), "\n")
	var ee *exec.ExitError
	if err != nil && !errors.As(err, &ee) {
		return text, err
	}
	if ctx.Err() != nil {
		return text, context.Cause(ctx)
	}
	if got := cmd.ProcessState.ExitCode(); got != c.Exit {
		return text, fmt.Errorf("exit status %d instead of %d: %s", got, c.Exit, lastLines(text, 8))
	}
	if c.Output != nil && !c.Output.MatchString(text) {
		return text, fmt.Errorf("its output does not match %q: %s", strings.TrimPrefix(c.Output.String(), "(?m)"), lastLines(text, 12))
	}
	return text, nil
}

func (r *run) apply(a Apply) error {
	b, err := os.ReadFile(filepath.Join(r.Folder, a.From))
	if err != nil {
		return err
	}
	return renameio.WriteFile(filepath.Join(r.world.Machine(a.Host).Dir, a.To), b, 0o644)
}

// expect checks expectations once, or until all are met at the same time.
func (r *run) expect(ctx context.Context, s Step, e Expect) {
	type outcome struct {
		measured string
		ok       bool
	}
	began := probe.Now()
	var got []outcome
	for {
		all, checked := true, probe.Now()
		var now []outcome
		for _, c := range e.Checks {
			m, ok := c.check(ctx, r)
			now = append(now, outcome{m, ok})
			all = all && ok
		}
		if !all && ctx.Err() != nil && got != nil {
			break // an interrupted check is meaningless: the previous one counts
		}
		got = now
		if all || !e.Until {
			break
		}
		// External changes cause no event, so poll. Commands that follow each other at once would fill the CPU that all hosts share.
		select {
		case <-time.After(min(max(probe.Now()-checked, 20*time.Millisecond), 500*time.Millisecond)):
			continue
		case <-ctx.Done():
		}
		break
	}
	w := probe.Window{From: began, To: probe.Now()}
	for i, c := range e.Checks {
		measured := got[i].measured
		switch {
		case e.Until && got[i].ok:
			measured = fmt.Sprintf("after %s: %s", round(w.To-began), measured)
		case e.Until:
			measured = fmt.Sprintf("not within %s%s: %s", s.Within, r.slowly(w), measured)
		case !got[i].ok:
			if why, ok := r.excuse(ctx, c); ok {
				r.add(Expectation{Text: c.describe(), Measured: why + ": " + measured, Unmeasured: true})
				continue
			}
		}
		r.expectation(c.describe(), measured, got[i].ok)
	}
}

func (r *run) expectation(text, measured string, ok bool) {
	r.add(Expectation{Text: text, Measured: measured, Held: ok})
}

func (r *run) add(e Expectation) {
	e.At = probe.Now() - r.start
	r.report.Expectations = append(r.report.Expectations, e)
	if !e.Held && !e.Unmeasured {
		r.report.Passed = false
	}
	r.out.expectation(e)
}

// window returns the time since a named step, or since the start.
func (r *run) window(since string) probe.Window {
	return probe.Window{From: r.marks[since], To: probe.Now()}
}

// onEnd is called for processes that end unexpectedly. This is an error, unless the scenario expects it.
func (r *run) onEnd(p *process, end exitState) {
	text := fmt.Sprintf("%s ended: %s", p.Ref(), end)
	r.out.note(text + "\n" + lastLines(p.logSince(0), 6))
	if r.asked(r.Scenario, p.Ref()) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = append(r.ended, text)
}

// asked reports whether the scenario checks how a process ends.
func (r *run) asked(steps []Step, ref string) bool {
	for _, s := range steps {
		switch a := s.Action.(type) {
		case Repeat:
			if r.asked(a.Steps, ref) {
				return true
			}
		case Expect:
			for _, c := range a.Checks {
				if ca, ok := c.(checkAlive); ok && ca.ref == ref && !ca.running {
					return true
				}
			}
		}
	}
	return false
}

// endBound is the timeout for all processes at the end of the lab. A director takes 3.5 s, because it waits until the kernel has
// synchronised the newest connection to the other one.
const endBound = 10 * time.Second

// endAll ends all processes, first the clients and then all others at once. They receive SIGTERM, so that each lab also tests a clean stop.
// Those that do not end, or have left their process group, are killed.
func (r *run) endAll() {
	ctx, cancel := context.WithTimeoutCause(context.Background(), endBound, errors.New("killed"))
	defer cancel()
	// Clients end first: their active requests would otherwise wait for stopped servers.
	for _, clients := range []bool{true, false} {
		var wg sync.WaitGroup
		for _, p := range r.order {
			if running, _ := p.state(); !running || (r.host(p.Host).Role == Client) != clients {
				continue
			}
			wg.Go(func() {
				_ = p.signal(syscall.SIGCONT)
				if err := p.finish(ctx, syscall.SIGTERM); err != nil {
					r.out.note(fmt.Sprintf("%s %v", p.Ref(), err))
				}
			})
		}
		wg.Wait()
	}
	for _, m := range r.world.Machines() {
		if !m.On() {
			continue
		}
		inode, err := os.Readlink(m.Namespaces()["net"])
		if err == nil {
			_, err = signalNamespace(inode, syscall.SIGKILL)
		}
		if err != nil {
			r.out.note(fmt.Sprintf("failed to clean up host %q: %v", m.Name, err))
		}
	}
}

// table returns the IPVS table of a host in the format of ipvsadm.
func (r *run) table(ctx context.Context, host string) (string, error) {
	entries, err := r.services(ctx, host)
	if err != nil {
		return "", err
	}
	want := public(entries)
	return strings.Join(planLines(want), "\n"), nil
}

func (r *run) services(ctx context.Context, host string) (entries []ipvs.ServiceEntry, err error) {
	derr := r.world.Machine(host).Do(func() error {
		c, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer c.Close()
		entries, err = c.Services(ctx)
		return err
	})
	return entries, derr
}

// keyFile is the file with the cluster key, which is generated for each run and the same on all hosts.
const keyFile = "cluster.key"

// newKey generates a key like `drover keys generate`.
func newKey() []byte {
	var key [32]byte
	if _, err := crand.Read(key[:]); err != nil {
		panic("lab: no random numbers: " + err.Error()) // crypto/rand does not fail on Linux
	}
	return []byte(base64.StdEncoding.EncodeToString(key[:]) + "\n")
}

// copyFolder copies the regular files in a lab's directory; files larger than 16 MiB are rejected.
func copyFolder(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(from, e.Name())) // may be a link to a file of another lab
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			continue
		}
		if info.Size() > 16<<20 {
			return fmt.Errorf("%s is larger than 16 MiB", e.Name())
		}
		b, err := os.ReadFile(filepath.Join(from, e.Name()))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, e.Name()), b, info.Mode().Perm()); err != nil {
			return err
		}
	}
	return nil
}

// kernelRelease returns the output of uname -r.
func kernelRelease() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return "unknown"
	}
	return unix.ByteSliceToString(u.Release[:])
}
