package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// intact is the index of the disabled term if there is none.
	intact = -1
	// A process hangs if it needs slowdown times as long as its tests did at first, plus hangTime, or as much CPU time plus spinTime.
	slowdown, hangTime, spinTime = 4, 30 * time.Second, 2 * time.Second
	// firstRunTime limits a test whose usual time is unknown.
	firstRunTime = 2 * time.Minute
	// firstBatchCost limits the cost of the tests that share the first process for a term. Each later process may cost four times as much.
	firstBatchCost = 20 * time.Millisecond
	// maxKiB limits the memory of a process, in which a loop that has lost its exit may allocate.
	maxKiB = 2 << 20
)

// test is a test function, with the result of its run on the intact package.
type test struct {
	name      string
	time, cpu time.Duration
	affected  map[int]bool // the terms whose loss can affect it; nil if it has failed
}

// cost orders the tests. Waiting is cheap, because other processes run meanwhile.
func (t *test) cost() time.Duration { return t.cpu + t.time/20 }

// suite runs the tests of a package.
type suite struct {
	program, dir string
	scratch      string
	tests        []*test // the cheapest first
}

// tryPackage returns, for each term of one package, the test that has caught its loss, or "".
func tryPackage(ctx context.Context, terms []*term, o *options, out io.Writer) (catches []string, err error) {
	scratch, err := os.MkdirTemp("", "terms")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	s := &suite{dir: filepath.Dir(terms[0].file), scratch: scratch}
	s.program, err = compile(ctx, terms, scratch)
	if err != nil {
		return nil, err
	}
	if err := s.list(ctx, o.tests); err != nil {
		return nil, err
	}
	inParallel(len(s.tests), o.jobs, func(i int) { s.measure(ctx, s.tests[i]) })
	for _, t := range s.tests {
		if t.affected == nil {
			s.measure(ctx, t) // alone, in case the others have disturbed it
		}
		if t.affected == nil && ctx.Err() == nil {
			fmt.Fprintf(out, "%s: %s is ignored, because it fails with all terms in place\n", s.dir, t.name)
		}
	}
	slices.SortStableFunc(s.tests, func(a, b *test) int { return cmp.Compare(a.cost(), b.cost()) })
	catches = make([]string, len(terms))
	inParallel(len(terms), o.jobs, func(i int) { catches[i] = s.try(ctx, i) })
	return catches, ctx.Err()
}

func inParallel(n, jobs int, do func(i int)) {
	var running sync.WaitGroup
	free := make(chan struct{}, jobs)
	for i := range n {
		free <- struct{}{}
		running.Go(func() {
			do(i)
			<-free
		})
	}
	running.Wait()
}

var testName = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\w*$`)

// list finds the tests that match a regular expression.
func (s *suite) list(ctx context.Context, pattern string) error {
	if _, err := os.Stat(s.program); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	out, _, err := s.execute(ctx, firstRunTime, firstRunTime, nil, "-test.list", cmp.Or(pattern, "."))
	if err != nil {
		return fmt.Errorf("failed to list the tests of %s: %w\n%s", s.dir, err, out)
	}
	for _, name := range testName.FindAllString(out, -1) {
		s.tests = append(s.tests, &test{name: name})
	}
	return nil
}

// measure runs a test on the intact package.
func (s *suite) measure(ctx context.Context, t *test) {
	log, began := filepath.Join(s.scratch, t.name+".log"), time.Now()
	if os.WriteFile(log, nil, 0o600) != nil {
		return
	}
	_, cpu, failure := s.execute(ctx, firstRunTime, firstRunTime, []string{"DROVER_TERM_LOG=" + log}, "-test.run", "^"+t.name+"$")
	indexes, err := os.ReadFile(log)
	if failure != nil || err != nil {
		return
	}
	t.time, t.cpu, t.affected = time.Since(began), cpu, make(map[int]bool)
	for field := range strings.FieldsSeq(string(indexes)) {
		i, _ := strconv.Atoi(field) // termValue has written it
		t.affected[i] = true
	}
}

// try returns the test that fails without a term; "" if there is none.
func (s *suite) try(ctx context.Context, term int) string {
	remaining := slices.DeleteFunc(slices.Clone(s.tests), func(t *test) bool { return !t.affected[term] })
	for limit := firstBatchCost; len(remaining) > 0 && ctx.Err() == nil; {
		n := 1
		for cost := remaining[0].cost(); n < len(remaining) && cost+remaining[n].cost() <= limit; n++ {
			cost += remaining[n].cost()
		}
		suspects := s.failures(ctx, remaining[:n], term)
		if len(suspects) == 0 {
			remaining, limit = remaining[n:], 4*limit
			continue
		}
		for _, t := range suspects {
			if s.catches(ctx, t, term) {
				return t.name
			}
		}
		remaining = slices.DeleteFunc(remaining, func(t *test) bool { return slices.Contains(suspects, t) })
	}
	return ""
}

// catches reports whether a test that has failed without a term fails again, and passes with it. Load or chance may have failed it.
func (s *suite) catches(ctx context.Context, t *test, term int) bool {
	fails := func(term int) bool { return len(s.failures(ctx, []*test{t}, term)) > 0 }
	return fails(term) && !fails(intact)
}

// failures runs tests without a term, and returns one that has failed, or all of them if the process hangs or crashes.
func (s *suite) failures(ctx context.Context, tests []*test, term int) []*test {
	var names []string
	timeLimit, cpuLimit := hangTime, spinTime
	for _, t := range tests {
		names = append(names, t.name)
		timeLimit += slowdown * t.time
		cpuLimit += slowdown * t.cpu
	}
	env := []string{"DROVER_TERM=" + strconv.Itoa(term)}
	out, _, err := s.execute(ctx, timeLimit, cpuLimit, env, "-test.failfast", "-test.run", "^("+strings.Join(names, "|")+")$")
	if err == nil {
		return nil
	}
	if i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(out, "--- FAIL: "+name+" ") }); i >= 0 {
		return []*test{tests[i]}
	}
	return slices.Clone(tests)
}

// execute runs the program, and returns its output and its CPU time.
func (s *suite) execute(ctx context.Context, limit, cpuLimit time.Duration, env []string, args ...string) (string, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	script := fmt.Sprintf(`ulimit -t %.0f && ulimit -d %d && exec "$0" -test.short -test.parallel 16 "$@"`, cpuLimit.Seconds(), maxKiB)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", script, s.program}, args...)...)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Second
	cmd.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + s.scratch}) // a test that crashes leaves its files
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return "", 0, err
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // and its children; usually there are none
	return string(out), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), err
}
