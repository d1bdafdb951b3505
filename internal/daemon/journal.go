package daemon

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"
)

// levelField matches the beginning of a log line in both formats.
var levelField = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")(DEBUG|INFO|WARN)`)

// journalWriter puts the syslog priority before each line, where journald removes it (sd-daemon(3)).
type journalWriter struct{ out io.Writer }

// withPriorities returns w with priorities if it is the stream that systemd has connected to the journal, and otherwise w itself. Child
// processes with another output inherit the variable, so its presence is not enough.
func withPriorities(w io.Writer) io.Writer {
	if f, ok := w.(*os.File); ok {
		if info, err := f.Stat(); err == nil {
			if st := info.Sys().(*syscall.Stat_t); os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino) {
				return journalWriter{w}
			}
		}
	}
	return w
}

var priorities = map[string]string{"DEBUG": "<7>", "INFO": "<6>", "WARN": "<4>"}

// Write implements [io.Writer]. Lines without a level have the error with which the daemon exits.
func (j journalWriter) Write(text []byte) (int, error) {
	priority := "<3>"
	if level := levelField.FindSubmatch(text); level != nil {
		priority = priorities[string(level[1])]
	}
	var out []byte
	for line := range bytes.Lines(text) {
		out = append(append(out, priority...), line...)
	}
	if _, err := j.out.Write(out); err != nil {
		return 0, err
	}
	return len(text), nil
}
