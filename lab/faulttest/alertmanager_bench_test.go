//go:build kernel && bench

package faulttest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// pagerLimit is the time in which an outage must have an alert, and a repair must end it.
const pagerLimit = time.Minute

// pagedSite is a site whose directors send their incidents to a real Alertmanager, with the script of the manual.
type pagedSite struct {
	*site
	host  *host // reads the alerts
	pager *alertmanager
}

func pageAlertmanager(s *site) *pagedSite {
	pager := startAlertmanager(s.cluster, "../../docs", defaultGroupInterval)
	if pager == nil {
		s.t.Fatal("the manual has no script for Alertmanager")
	}
	for _, h := range s.directors() {
		filetest.Write(s.t, h.path("alert.sh"), "test ! -e "+h.path("sink-fails")+" || exit 1\n"+pager.script)
		s.addSinks(h, fmt.Sprintf("{name: pager, events: [incident], user: root, script: [/bin/sh, %s, %q]}", h.path("alert.sh"), pager.url))
	}
	return &pagedSite{site: s, host: s.backends[len(s.backends)-1], pager: pager}
}

// firing returns the severity and the key of each alert, sorted.
func (a *pagedSite) firing() (out []string, err error) {
	var alerts []struct{ Labels map[string]string }
	if err := json.Unmarshal([]byte(a.shell("curl -s "+a.pager.url+"/api/v2/alerts || true", a.host)), &alerts); err != nil {
		return nil, err
	}
	for _, x := range alerts {
		out = append(out, x.Labels["severity"]+" "+x.Labels["key"])
	}
	slices.Sort(out)
	return out, nil
}

// check returns a condition that exactly some alerts fire.
func (a *pagedSite) check(want ...string) func(context.Context) error {
	return func(context.Context) error {
		got, err := a.firing()
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the alerts are %q, want %q", got, want)
		}
		return err
	}
}

// expect waits for some alerts, and requires that they last.
func (a *pagedSite) expect(after string, want ...string) {
	began := time.Now()
	if err := a.poll(pagerLimit, a.check(want...)); err != nil {
		a.fail("a minute after %s: %v", after, err)
	}
	a.t.Logf("%.0f s after %s: %q", time.Since(began).Seconds(), after, want)
	for range 8 { // longer than an incident needs to end
		time.Sleep(5 * time.Second)
		if err := a.check(want...)(a.ctx); err != nil {
			a.fail("%.0f s after %s: %v", time.Since(began).Seconds(), after, err)
		}
	}
}

// TestAlertmanager plays overlapping failures, a partial repair, takeovers and a failing sink against a real Alertmanager.
//
//test:soak-events
func TestAlertmanager(t *testing.T) {
	if row := (event{name: "alertmanager", site: dedicated}); !row.selected(t) || *shard > 0 || *onlyPlanned {
		t.Skip("it is not selected")
	}
	for _, program := range []string{"prometheus-alertmanager", "jq", "curl"} {
		tooltest.Path(t, program)
	}
	s := newSite(t, dedicated, nil)
	s.await("a healthy site", s.checkHealthy)
	a := pageAlertmanager(s)
	broken, others := s.backends[1], []*host{s.backends[0], s.backends[2]}
	const outage = "critical outage/service/web"
	server := "warning host/" + broken.name

	repairServer := s.begin(func() { s.stopApps(broken) })
	repairOthers := s.begin(func() { s.stopApps(others...) })
	a.expect("the first outage", outage)
	repairOthers()
	a.expect("a partial repair", server)

	filetest.Write(t, s.active.path("sink-fails"), "")
	repairOthers = s.begin(func() { s.stopApps(others...) })
	a.expect("the second outage, with a failing sink", outage, server)
	if n := a.pager.criticalPages(); n != 2 {
		t.Errorf("two outages with the same key have paged %d times", n)
	}
	s.must(os.Remove(s.active.path("sink-fails")))

	s.stopDaemons(broken)
	s.restartDaemons(s.directors()...)
	s.await("an active director", func(context.Context) error { return s.checkHolder() })
	a.expect("the stop of the broken server, and a restart of the directors", outage, server)

	holder := s.holder(vip)
	s.losePower(holder)
	lostHost := "warning host/" + holder.name
	a.expect("a failover", outage, lostHost, server)
	repairOthers()
	a.expect("the end of the second outage", lostHost, server)

	repairServer()
	s.startDaemons(broken)
	s.restorePower(holder)
	s.undo()
	s.await("a healthy site after the repair", s.checkHealthy)
	a.expect("the full repair")
}

func (s *site) checkHolder() error {
	if s.holder(vip) == nil {
		return fmt.Errorf("no director has %s", vip)
	}
	return nil
}
