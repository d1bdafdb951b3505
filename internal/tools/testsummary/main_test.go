package main

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestSummary(t *testing.T) {
	const record = "        time=2026-01-01T00:00:00Z level=INFO msg=started\n"
	for _, tc := range []struct {
		name, output, exit string
		status, records    int
		want               []string
	}{
		{
			name: "passed", output: "ok  \tm/a\t0.1s\n?   \tm/b\t[no test files]\n", exit: "0",
			want: []string{"ok  \tm/a\t0.1s\n\nPASSED after ", "1 passed, 0 failed"},
		},
		{
			name: "failed test with a long log", exit: "2", status: 2, records: shownRecords,
			output: "--- FAIL: TestA (0.1s)\n" + strings.Repeat(record, 50) + "    a_test.go:9: got 1, want 2\nFAIL\nFAIL\tm/a\t0.1s\n",
			want:   []string{"40 log records omitted", "test.log:2]", "got 1, want 2", "FAILED after ", "  m/a\t0.1s\n    TestA (log line 1)\n"},
		},
		{
			name: "build failure", output: "a.go:1:1: undefined: x\nFAIL\tm/a [build failed]\n", exit: "1", status: 1,
			want: []string{"undefined: x", "0 passed, 1 failed.\n  m/a [build failed]\n"},
		},
		{
			name: "failure outside go test", output: "ok  \tm/a\t0.1s\nno kernel", exit: "1", status: 1,
			want: []string{"no kernel\n\nFAILED after "},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var out strings.Builder
			log := filepath.Join(t.TempDir(), "logs", "test.log")
			status, err := run(&out, log, []string{"sh", "-c", `printf %s "$0"; exit "$1"`, tc.output, tc.exit})
			if err != nil || status != tc.status {
				t.Fatalf("got status %d, %v; want %d", status, err, tc.status)
			}
			if got := filetest.Read(t, log); !strings.HasPrefix(got, tc.output) {
				t.Errorf("the log is incomplete:\n%s", got)
			}
			if n := strings.Count(out.String(), record); n != tc.records {
				t.Errorf("%d log records are shown, want %d", n, tc.records)
			}
			for _, want := range tc.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the output lacks %q:\n%s", want, out.String())
				}
			}
		})
	}
}

func TestSilenceIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		go func() {
			defer w.Close()
			fmt.Fprint(w, "a\nb")
			time.Sleep(2500 * time.Millisecond)
			fmt.Fprint(w, "c\n\n")
		}()
		if got, want := slices.Collect(linesOf(r, time.Second)), []string{"a\n", "", "", "bc\n", "\n"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
