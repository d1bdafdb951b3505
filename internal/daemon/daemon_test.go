package daemon

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestStrictCheck(t *testing.T) {
	c := Command{
		Name: "d", File: "good",
		Check: func(path string, stdout, _ io.Writer) (*Checked, error) {
			_, err := fmt.Fprintln(stdout, path+": valid")
			obstacles := func(bool) []string { return map[string][]string{"bad": {"no key"}}[path] }
			return &Checked{Obstacles: obstacles, Unsupported: func() []string { return nil }}, err
		},
	}
	const obstacle = "bad: d cannot start with this file on this host: no key\n"
	for _, tc := range []struct {
		args, out, errs string
		status          int
	}{
		{"--check", "good: valid\n", "", ExitOK},
		{"--check --strict", "good: valid\n", "", ExitOK},
		{"--check -c bad", obstacle, "", ExitOK},
		{"--check --strict -c bad", "", obstacle, ExitUsage},
		{"--strict", "", "d: --strict requires --check\n", ExitUsage},
	} {
		var out, errs bytes.Buffer
		status := c.Run(strings.Fields("d "+tc.args), &out, &errs)
		if status != tc.status || out.String() != tc.out || errs.String() != tc.errs {
			t.Errorf("%s: status %d, output %q, errors %q", tc.args, status, &out, &errs)
		}
	}
}

// floodLog logs more than the queue can hold.
func floodLog(p *Process) {
	for range 2 * maxQueuedLog / 1000 {
		p.Log.Info(strings.Repeat("x", 1000))
	}
}

func TestBlockedLogDoesNotPreventExit(t *testing.T) {
	r, w := io.Pipe()
	defer func() { _ = r.Close() }()
	c := Command{Name: "d", Serve: func(_ context.Context, _ *cli.Context, p *Process) error {
		floodLog(p)
		if p.LogDropped() == 0 {
			t.Error("no line was dropped")
		}
		return errors.New("failed")
	}}
	if status := c.Run([]string{"d"}, io.Discard, w); status != ExitFailed {
		t.Errorf("status %d", status)
	}
}

func TestDroppedLinesAreReported(t *testing.T) {
	r, w := io.Pipe()
	c := Command{Name: "d", Serve: func(_ context.Context, _ *cli.Context, p *Process) error {
		floodLog(p)
		for lines := bufio.NewScanner(r); lines.Scan(); {
			if strings.Contains(lines.Text(), "log lines were dropped") {
				break
			}
			if !strings.HasSuffix(lines.Text(), strings.Repeat("x", 1000)) {
				t.Fatalf("damaged line %q", lines.Text())
			}
		}
		return r.Close()
	}}
	if status := c.Run([]string{"d"}, io.Discard, w); status != ExitOK {
		t.Errorf("status %d", status)
	}
}
