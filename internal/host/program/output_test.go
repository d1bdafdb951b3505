package program

import (
	"os"
	"strings"
	"testing"
	"time"
)

// A process that is not scheduled for a while finds the deadline expired before it has read anything.
func TestLateReaderGetsOutput(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if _, err := w.WriteString("42\n"); err != nil {
		t.Fatal(err)
	}
	if err := r.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	copyOutput(&got, r).finish(0)
	if got.String() != "42\n" {
		t.Errorf("got %q", got.String())
	}
}

func TestOutput(t *testing.T) {
	for name, script := range map[string]string{
		"standard error":            "echo 42 >&2",
		"larger than the pipe":      "seq 42 100000",
		"silent background process": "sleep 3600 & echo 42",
		"daemon that keeps writing": "echo 42; setsid yes &",
	} {
		c := New(t.Context(), nil, nil, "sh", "-c", script)
		if err := c.Run(); err != nil || c.Words() != "42" {
			t.Errorf("%s: %q, %v", name, c.Words(), err)
		}
	}
}

func TestOtherUserOpensOutput(t *testing.T) {
	cred, err := Credential("nobody", false)
	if err != nil || New(t.Context(), cred, nil, "true").Run() != nil {
		t.Skip("needs the user nobody, and CAP_SETUID")
	}
	c := New(t.Context(), cred, nil, "sh", "-c", "echo 42 >/dev/stderr")
	if err := c.Run(); err != nil || c.Words() != "42" {
		t.Errorf("%q, %v", c.Words(), err)
	}
}
