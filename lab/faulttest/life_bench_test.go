//go:build kernel && bench

package faulttest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

var lifetime = flag.Duration("lifetime", 2*time.Hour, "how long the cluster of TestLongLife runs")

// The limits of each daemon. Growth counts from the end of its first minutes.
const (
	settlingTime       = 10 * time.Minute
	maxMemory          = 32 << 10 // anonymous memory in KiB
	maxMemoryGrowth    = 3 << 10  // the garbage collector alone accounts for a third
	maxMoreDescriptors = 6        // for checks and messages in progress
	maxLogLines        = 5
)

// maxGoroutines includes those of the runtime, by program.
var maxGoroutines = map[string]int{"director": 160, "realserver": 100}

// footprint is what a daemon uses.
type footprint struct{ memory, descriptors int }

func (s *site) footprint(h *host) footprint {
	dir := fmt.Sprint("/proc/", h.daemon.Process.Pid)
	descriptors, err := os.ReadDir(dir + "/fd")
	s.must(err)
	return footprint{int(s.readNumber(dir+"/status", "RssAnon:")), len(descriptors)}
}

// TestLongLife checks that nothing grows in the cluster of the quick start, while it has clients and its metrics are read.
//
//test:soak-life
func TestLongLife(t *testing.T) {
	dir, err := filepath.Abs(*programs)
	if err != nil {
		t.Fatal(err)
	}
	s := newTrialSite(t, side{programs: dir, files: dir}, []*cell{{name: "life", site: comparedSites[0], servers: 3}})
	clients := s.startVisitors(s.workloads[0])
	pass := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Minute) {
			s.shell("curl -fsS -o /dev/null http://127.0.0.1:9180/metrics", s.directors()...)
			s.must(s.checkHealthy(s.ctx))
		}
	}
	pass(settlingTime)
	mark, settled := s.log.mark(), map[*host]footprint{}
	for _, h := range s.members {
		settled[h] = s.footprint(h)
	}
	pass(*lifetime - settlingTime)
	s.must(clients.checkServed())
	clients.stop()

	for _, h := range s.members {
		got, lines := s.footprint(h), s.countLines(mark, h, "")
		t.Logf("%s: %+v after %s, %+v at the end, %d log lines", h, settled[h], settlingTime, got, lines)
		if got.memory > min(maxMemory, settled[h].memory+maxMemoryGrowth) {
			t.Errorf("the memory of %s has grown from %d to %d KiB", h, settled[h].memory, got.memory)
		}
		if got.descriptors > settled[h].descriptors+maxMoreDescriptors {
			t.Errorf("the file descriptors of %s have grown from %d to %d", h, settled[h].descriptors, got.descriptors)
		}
		if lines > maxLogLines {
			t.Errorf("%s has logged %d lines", h, lines)
		}
	}
	s.checkGoroutines()
}

// checkGoroutines ends all daemons with SIGQUIT, at which they list their goroutines.
func (s *site) checkGoroutines() {
	mark := s.log.mark()
	s.signalDaemons(syscall.SIGQUIT, s.members...)
	for _, h := range s.members {
		h.daemon.Wait()
		h.daemon = nil
		n := s.countLines(mark, h, "goroutine ")
		s.t.Logf("%s: %d goroutines", h, n)
		if limit := maxGoroutines[h.program()]; n == 0 || n > limit {
			s.t.Errorf("%s has listed %d goroutines, want 1 to %d", h, n, limit)
		}
	}
}

// countLines returns how many lines that begin with a prefix a daemon has written since a mark of the timeline.
func (s *site) countLines(mark int, h *host, prefix string) (n int) {
	for _, line := range s.log.since(mark) {
		if words := strings.Fields(line); words[1] == h.name && strings.HasPrefix(strings.Join(words[2:], " "), prefix) {
			n++
		}
	}
	return n
}
