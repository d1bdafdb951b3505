//go:build kernel

package faulttest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/host/sysmon"
	"github.com/drover-lb/drover/lab/probe"
)

// stallThreshold is the delay of the observer that counts as a stall of the machine.
const stallThreshold = 300 * time.Millisecond

// watch records the replies to ARP requests or neighbour solicitations for a VIP.
type watch struct {
	mu   sync.Mutex // guards seen
	seen observation
}

// observation has the latest results of a watch. Times are relative to the timeline, or 0.
type observation struct {
	replied  []*host // to the latest request
	last     *host   // the latest host that was the only one to reply
	moves    int     // how often last has changed
	requests int
	at       time.Duration // of the latest request
	changed  time.Duration // when replied last changed
	stalled  time.Duration // when a request was last late
	splits   []span        // in which several directors replied
}

type span struct{ begin, end time.Duration }

func (w *watch) state() observation {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen
	seen.splits = slices.Clone(seen.splits)
	return seen
}

func (w *watch) observe(replied []*host, now time.Duration) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.seen
	if len(replied) > 1 && len(s.replied) <= 1 {
		s.splits = append(s.splits, span{begin: s.at})
	}
	if len(replied) > 1 || len(s.replied) > 1 {
		s.splits[len(s.splits)-1].end = now
	}
	if now-s.at > stallThreshold {
		s.stalled = now
	}
	changed = !slices.Equal(replied, s.replied)
	if changed {
		s.changed = now
	}
	if len(replied) == 1 && replied[0] != s.last {
		s.last = replied[0]
		s.moves++
	}
	s.replied, s.at = replied, now
	s.requests++
	return changed
}

// holder returns a director that replied to the latest request for a VIP, or nil.
func (c *cluster) holder(vip string) *host {
	if replied := c.watches[vip].state().replied; len(replied) > 0 {
		return replied[0]
	}
	return nil
}

// watchARP sends requests for a VIP until the test ends. It fails the test if a real server replies, or two directors with leases.
func (c *cluster) watchARP(vip string, interval time.Duration) {
	hosts := map[string]*host{}
	for _, h := range slices.Concat(c.members, c.spares) {
		hosts[h.machine.MACs[0].String()] = h.nodes[0]
	}
	w := &watch{}
	c.watches[vip] = w
	lab, err := filepath.Abs(filepath.Join(*programs, "drover-lab"))
	c.must(err)
	cmd := exec.CommandContext(c.ctx, lab, "probe", "arp", "--address", vip, "--every", interval.String())
	cmd.Stderr = &logWriter{timeline: c.log, source: "arp"}
	events, err := cmd.StdoutPipe()
	c.must(err)
	c.must(c.world.Machine("observer").Start(cmd))
	done := make(chan struct{})
	c.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		calm := sync.OnceFunc(func() { sysmon.Calm(cmd.Process.Pid) })
		err := probe.ReadEvents(events, func(e probe.Event) {
			calm()
			var replied []*host
			for _, mac := range slices.Sorted(slices.Values(e.Answered)) {
				replied = append(replied, hosts[mac])
			}
			if !w.observe(replied, c.log.now()) {
				return
			}
			c.log.logf("arp", "replies for %s from %v", vip, replied)
			if len(replied) > 1 && c.mode == leaseMode && !c.keeps || slices.ContainsFunc(replied, func(h *host) bool { return !h.director }) {
				c.t.Errorf("at %.2f, %v replied to one ARP request for %s", c.log.now().Seconds(), replied, vip)
			}
		})
		if err := errors.Join(err, cmd.Wait()); c.ctx.Err() == nil {
			c.t.Errorf("the ARP probe has exited: %v", err)
		}
	}()
}
