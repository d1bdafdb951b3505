//go:build kernel && bench

package faulttest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// pageGrace is how long after the verdict a failure may page: a message waits for 15 s if a restart could explain its problem, and for up
// to 15 s while further problems begin.
const pageGrace = 40 * time.Second

// plannedEvents is the work of operators, which must send nothing at the level warn. Only TestEvents runs these rows.
var plannedEvents = []event{
	{name: "upgrade-without-standby", site: floating, outage: time.Second, brief: true, inject: upgradeWithoutStandby},
	{name: "upgrade-without-standby", site: floatingPair, outage: time.Second, brief: true, inject: upgradeWithoutStandby},
	{name: "rolling-upgrade", site: quickStart, brief: true, inject: func(s *site) {
		for _, h := range []*host{s.standby, s.active} {
			s.upgrade(h)
			s.await("a healthy site", s.checkHealthy)
		}
	}},
	{name: "promote", site: floating, brief: true, inject: func(s *site) { s.standby.insist("promote", s.standby.name) }},
	{name: "maintenance", site: dedicated, inject: func(s *site) { s.beginMaintenance(s.active) }},
	{name: "maintenance", site: routed, inject: func(s *site) { s.beginMaintenance(s.active) }},
	{name: "holder-stops", site: dedicated, inject: func(s *site) { s.stopDaemons(s.active) }},
	{name: "witness-stops", site: floating, inject: func(s *site) { s.stopDaemons(s.witness) }},
	{name: "deployment", site: dedicated, breaks: true, brief: true, inject: func(s *site) {
		for _, h := range s.backends {
			s.active.insist("server", "drain", h.name)
			s.briefly(3*time.Second, func() { s.stopApps(h) })
			s.active.insist("server", "undrain", h.name)
			s.await("all real servers", s.checkServers)
		}
	}},
}

func upgradeWithoutStandby(s *site) {
	s.beginMaintenance(s.standby)
	time.Sleep(2 * time.Second) // an announcement of the standby
	s.upgrade(s.active)
	s.awaitHolder(s.active)
}

func (s *site) beginMaintenance(h *host) {
	h.insist("maintenance", "on")
	s.repairs = append(s.repairs, func() { h.insist("maintenance", "off") })
}

// upgrade runs drover restart for a director.
func (s *site) upgrade(h *host) {
	if !s.upgradeUnlessRefused(h) {
		s.fail("drover restart has refused to restart %s", h)
	}
}

// upgradeUnlessRefused is like upgrade, but the command may fail and leave the director running. It reports whether it has restarted it.
func (s *site) upgradeUnlessRefused(h *host) (restarted bool) {
	err := h.runRestart("director", map[string]func(){"is-active": func() {}, "kill": h.daemon.Kill, "restart": func() {
		restarted = true
		h.signal(syscall.SIGTERM)
		h.daemon.Wait()
		h.daemon = nil
		h.start()
		h.awaitReady()
	}})
	if restarted {
		s.must(err)
	}
	return restarted
}

// isPlanned reports whether an event is work that an operator has asked for.
func (e event) isPlanned() bool {
	restarts := []string{"agents-restart-in-turn", "holder-restarts", "speaker-restarts", "speakers-restart"}
	return slices.Contains(restarts, e.name) || slices.ContainsFunc(plannedEvents, func(p event) bool { return p.String() == e.String() })
}

// pages returns the least and the most incidents that the pager gets before the repair. alarm is set if the directors have stopped
// reporting healthy.
func (e event) pages(alarm bool) (least, most int) {
	switch {
	case e.name == "server-pauses": // its checks fail for several seconds, which directors cannot distinguish from a failure
		return 0, 1
	case e.name == "applications-restart-in-turn", e.String() == "deployment@health page": // each server fails without a drain
		return 0, 3
	case e.isPlanned(), e.routine && e.brief:
		return 0, 0
	case slices.Contains([]string{"directors-killed", "standalone-hangs", "standalone-killed"}, e.name): // no director can send
		return 0, 0
	case alarm:
		return 1, 2
	}
	return 0, 2
}

// addPagers gives each director two sinks that append to files: the pager of the manual, and one for all warnings. They also work while
// its network does not.
func (s *site) addPagers() {
	for _, h := range s.directors() {
		sink := func(name, selection string) string {
			return fmt.Sprintf("{name: %s, %s, user: root, script: [/bin/sh, -c, 'cat >>%s']}", name, selection, h.path(name))
		}
		s.addSinks(h, sink("pages", "events: [incident]")+", "+sink("warnings", "level: warn"))
	}
}

// addSinks adds the elements of the list notify to the file of a director that has none.
func (s *site) addSinks(h *host, list string) {
	sinks, path := "notify: ["+list+"]", h.path("etc/director.yaml")
	add := strings.NewReplacer("director: {", "director: {"+sinks+", ", "director:\n", "director:\n  "+sinks+"\n")
	filetest.Replace(s.t, path, add.Replace(filetest.Read(s.t, path)))
	reloadDaemons(h)
	s.await("the sinks of "+h.name, func(ctx context.Context) error {
		st, err := api.GetCluster.Call(ctx, h.api)
		if err == nil && len(st.Notify) == 0 {
			return errors.New("it has none")
		}
		return err
	})
}

// received returns the messages of all directors to a sink, without the ends of incidents. Each begins with its director and its key.
func (s *site) received(sink string) (texts []string) {
	for _, h := range s.directors() {
		lines, _ := os.ReadFile(h.path(sink)) // it is missing until the first message
		for line := range strings.Lines(string(lines)) {
			var e struct{ Key, State, Text string }
			if json.Unmarshal([]byte(line), &e) == nil && e.State != "resolved" { // the last line may be incomplete
				texts = append(texts, fmt.Sprintf("%s: %s %s", h, e.Key, e.Text))
			}
		}
	}
	return texts
}

// pagerCheck compares the messages since its start with an event.
type pagerCheck struct {
	*site
	event           event
	pages, warnings []string // from before the event
}

func (s *site) checkPager(e event) *pagerCheck {
	return &pagerCheck{site: s, event: e, pages: s.received("pages"), warnings: s.received("warnings")}
}

func (p *pagerCheck) since(sink string, before []string) []string {
	list := p.received(sink)
	for _, text := range before {
		if i := slices.Index(list, text); i >= 0 {
			list = slices.Delete(list, i, i+1)
		}
	}
	return list
}

// beforeRepair waits for the first incident of a failure, and limits their number. Pagers ignore the repetition of a key.
func (p *pagerCheck) beforeRepair(alarm bool) {
	least, most := p.event.pages(alarm)
	var got []string
	err := p.poll(pageGrace, func(context.Context) error {
		got = p.since("pages", p.pages)
		if len(got) < least {
			return errors.New("the pager has no message")
		}
		return nil
	})
	incidents := countKeys(got)
	p.t.Logf("pages: %d %q", incidents, got)
	if err != nil || incidents > most {
		p.t.Errorf("the pager got %d incidents, want %d to %d", incidents, least, most)
	}
	if len(got) > 2*incidents { // a successor repeats a message, or the cause is found later
		p.t.Errorf("the pager got %d messages for %d incidents", len(got), incidents)
	}
}

// countKeys returns the number of different keys in a result of received, whichever directors have sent them.
func countKeys(messages []string) int {
	keys := make(map[string]bool)
	for _, message := range messages {
		keys[strings.Fields(message)[1]] = true
	}
	return len(keys)
}

// lostLease reports whether a director has warned that it could not renew a lease.
func (p *pagerCheck) lostLease() bool {
	return slices.ContainsFunc(p.since("warnings", p.warnings), func(text string) bool { return strings.Contains(text, "lease not renewed") })
}

// afterRepair checks that the end of planned work has sent nothing to a sink either.
func (p *pagerCheck) afterRepair(sink string, before []string) {
	if got := p.since(sink, before); p.event.isPlanned() && len(got) > 0 {
		p.t.Errorf("planned work has sent %q", got)
	}
}
