//go:build kernel

package faulttest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/lab/probe"
)

// timeline merges faults, commands and the logs of all daemons.
type timeline struct {
	start time.Duration
	stall sync.RWMutex // while it is locked, nobody reads the output of processes

	mu     sync.Mutex // guards the following fields
	lines  []string
	rounds []int // the first line of each
}

func (l *timeline) now() time.Duration { return probe.Now() - l.start }

func (l *timeline) logf(source, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf("%7.2f %-6s %s", l.now().Seconds(), source, fmt.Sprintf(format, args...)))
	if *printAll {
		fmt.Println(l.lines[len(l.lines)-1])
	}
}

// mark returns the current position, for since.
func (l *timeline) mark() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.lines)
}

func (l *timeline) since(mark int) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines[mark:])
}

func (l *timeline) beginRound() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rounds = append(l.rounds, len(l.lines))
}

// recent returns the lines of the last two rounds.
func (l *timeline) recent() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.rounds) <= 2 {
		return slices.Clone(l.lines)
	}
	return slices.Clone(l.lines[l.rounds[len(l.rounds)-2]:])
}

// logWriter adds the output of one process to a timeline.
type logWriter struct {
	timeline *timeline
	source   string
	partial  []byte
	running  func() // called for each write, unless nil
}

func (w *logWriter) Write(b []byte) (int, error) {
	if w.running != nil {
		w.running()
	}
	w.timeline.stall.RLock()
	defer w.timeline.stall.RUnlock()
	w.partial = append(w.partial, b...)
	for {
		line, rest, ok := bytes.Cut(w.partial, []byte("\n"))
		if !ok {
			return len(b), nil
		}
		w.timeline.logf(w.source, "%s", strings.TrimSpace(string(line)))
		w.partial = rest
	}
}
