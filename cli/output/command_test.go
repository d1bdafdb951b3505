package output

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
)

func TestWrappedCommandStillRuns(t *testing.T) {
	const command = `printf '%s|' 'a  b' "it's \" here" one\ word x#y && printf '%s|' first second third fourth` +
		`  # a comment isn't a command, however long`
	wrapped := WrapCommand(command, 30)
	for line := range strings.SplitSeq(wrapped, "\n") {
		if len(line) > 30 {
			t.Errorf("%q is too long", line)
		}
	}
	want, _ := exec.Command("sh", "-c", command).Output()
	if got, err := exec.Command("sh", "-c", wrapped).Output(); err != nil || len(want) == 0 || !bytes.Equal(got, want) {
		t.Errorf("got %q (%v), want %q from\n%s", got, err, want, wrapped)
	}
}

func TestWriteWrapped(t *testing.T) {
	const text = "  - one two three four\nfive\n"
	for size, want := range map[Size]string{{}: text, {Columns: 14}: "  - one two\n    three four\nfive\n"} {
		var got bytes.Buffer
		if err := WriteWrapped(&painted{Writer: &got, size: size}, text); err != nil || got.String() != want {
			t.Errorf("%v: got %q, %v", size, &got, err)
		}
	}
}
