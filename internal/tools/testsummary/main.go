// Command testsummary runs a command that prints the output of go test, and ends with a summary.
//
// Usage:
//
//	testsummary LOG COMMAND [ARGUMENT...]
//
// The file LOG gets all output. Standard output gets everything except long runs of log records, of which it shows the end. The exit
// status is that of the command.
//
// It reads plain output, because go test -json implies -v, and the additional console output slows down the tests in user-mode Linux.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: testsummary LOG COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	status, err := run(os.Stdout, os.Args[1], os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsummary:", err)
		os.Exit(2)
	}
	os.Exit(status)
}

// run returns the exit status of the command.
func run(out io.Writer, logPath string, argv []string) (int, error) {
	if err := os.MkdirAll(filepath.Dir(logPath), 0o755); err != nil {
		return 0, err
	}
	log, err := os.Create(logPath)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	r, w := io.Pipe()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = w, w
	cmd.WaitDelay = 5 * time.Second // a leaked process may keep the output open
	began := time.Now()
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		w.Close()
	}()
	s := summary{out: out, logPath: logPath}
	var logErr error
	for line := range linesOf(r, progressInterval) {
		if line == "" {
			fmt.Fprintf(out, "... %s, still running; %d package runs passed so far\n", time.Since(began).Round(time.Second), s.passed)
			continue
		}
		if logErr == nil {
			_, logErr = log.WriteString(line)
		}
		s.add(strings.TrimSuffix(line, "\n"))
	}
	if err := <-ended; cmd.ProcessState == nil {
		return 0, err
	}
	status := cmd.ProcessState.ExitCode()
	s.finish(io.MultiWriter(out, log), status, time.Since(began))
	return status, errors.Join(logErr, log.Close())
}

// progressInterval is the longest time without output.
const progressInterval = 15 * time.Second

// linesOf yields the lines of a pipe until it is closed, and "" after each interval without a line.
func linesOf(r io.Reader, interval time.Duration) iter.Seq[string] {
	return func(yield func(string) bool) {
		lines, next := bufio.NewReader(r), make(chan string, 1)
		read := func() {
			line, _ := lines.ReadString('\n') // the pipe only ends with io.EOF
			next <- line
		}
		go read()
		for ok := true; ok; {
			select {
			case <-time.After(interval):
				ok = yield("")
			case line := <-next:
				ok = line != "" && yield(line)
				go read()
			}
		}
	}
}

var (
	// logRecord matches a record of slog or log, also as a message of a test.
	logRecord     = regexp.MustCompile(`^\s*(?:\S+\.go:\d+: )?(?:\S+: )?(?:(?:time=\S+ )?level=[A-Z]+\S* |\d{4}/\d\d/\d\d \d\d:\d\d:\d\d)`)
	packageResult = regexp.MustCompile(`^(ok|FAIL|\?) *\t(\S+)`)
	failedTest    = regexp.MustCompile(`^\s*--- FAIL: (\S+)`)
)

// shownRecords is the number of log records that are shown before any other line.
const shownRecords = 10

// summary filters and counts lines of output.
type summary struct {
	out     io.Writer
	logPath string

	line     int      // number of the current line in the log
	records  []string // the last log records, which are not printed yet
	omitted  int      // log records before those
	tests    []string // failed tests of the package whose result comes next
	passed   int      // runs of packages; some run more than once, with different tests
	failed   int
	failures []string
}

func (s *summary) add(line string) {
	s.line++
	if logRecord.MatchString(line) {
		s.records = append(s.records, line)
		if len(s.records) > shownRecords {
			s.records, s.omitted = s.records[1:], s.omitted+1
		}
		return
	}
	s.flushRecords(s.line)
	if m := failedTest.FindStringSubmatch(line); m != nil {
		s.tests = append(s.tests, fmt.Sprintf("    %s (log line %d)", m[1], s.line))
	}
	if m := packageResult.FindStringSubmatch(line); m != nil {
		switch m[1] {
		case "?": // no test files
			return
		case "ok":
			s.passed++
		default:
			s.failed++
			s.failures = append(append(s.failures, "  "+strings.TrimSpace(line[len("FAIL"):])), s.tests...)
		}
		s.tests = nil
	}
	fmt.Fprintln(s.out, line)
}

// flushRecords prints the log records that precede a line of the log.
func (s *summary) flushRecords(before int) {
	if s.omitted > 0 {
		fmt.Fprintf(s.out, "[%d log records omitted: %s:%d]\n", s.omitted, s.logPath, before-len(s.records)-s.omitted)
	}
	for _, record := range s.records {
		fmt.Fprintln(s.out, record)
	}
	s.records, s.omitted = nil, 0
}

func (s *summary) finish(w io.Writer, status int, took time.Duration) {
	s.flushRecords(s.line + 1)
	verdict := "PASSED"
	if status != 0 {
		verdict = "FAILED"
	}
	fmt.Fprintf(w, "\n%s after %s. Package runs: %d passed, %d failed.\n", verdict, took.Round(time.Second), s.passed, s.failed)
	for _, line := range append(s.failures, s.tests...) {
		fmt.Fprintln(w, line)
	}
	if status != 0 {
		fmt.Fprintln(w, "The steps after the failed one were not run.")
	}
	fmt.Fprintln(w, "Complete output:", s.logPath)
}
