package controller

import (
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/internal/host/flowset"
	"github.com/drover-lb/drover/ipvs"
)

func TestEndOfOldPath(t *testing.T) {
	for _, tt := range []struct {
		name, pool, state string
		busy              bool // packets restart the timer of the entry
		later, own        bool // the connection is newer than the first listing; the path has its own entry
		ended             bool
	}{
		{name: "idle", state: "ESTABLISHED"},
		{name: "closed", state: "FIN_WAIT", ended: true},
		{name: "half closed, and still receiving", state: "FIN_WAIT", busy: true},
		{name: "unknown to the server", state: "NONE", ended: true},
		{name: "possibly idle after a failover", state: "SYN_RECV"},
		{name: "a failed probe of a member", pool: "web", state: "SYN_RECV", ended: true},
		{name: "on the new path", state: "ESTABLISHED", later: true, ended: true},
		{name: "synchronised late to the old port", state: "ESTABLISHED", later: true, own: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var p oldPath
			began := time.Now()
			for age := time.Duration(0); age < time.Minute; age += 2 * oldPathInterval {
				e := conntable.Entry{Protocol: ipvs.TCP, Client: netip.MustParseAddrPort("203.0.113.7:1024"), State: tt.state, Expires: time.Hour,
					Last: began}
				if tt.busy {
					e.Last = began.Add(age)
				}
				c := pathCount{before: p, service: &spec.Service{Pool: tt.pool}, own: tt.own, flows: flowset.Set{}}
				if !tt.later || age > 0 {
					c.add(&e)
				}
				p = c.result(began.Add(age), false)
			}
			if p.ended != tt.ended {
				t.Errorf("ended: %v", p.ended)
			}
		})
	}
}

type lackingWitnesses struct{ noWitnesses }

func (lackingWitnesses) Lacks() bool { return true }

// A director that has not got its connections yet would find a path unused, and remove it after a takeover.
func TestOldPathsWaitForConnections(t *testing.T) {
	table := newTable(&Options{Witnesses: lackingWitnesses{}}, nil, nil, nil)
	table.oldPaths.all = map[oldPathKey]*oldPath{{}: {}}
	table.countOldPaths(t.Context())
	if retries := table.oldPaths.timer.Stop(); table.oldPaths.reading || !retries {
		t.Errorf("reading: %t, tries again: %t", table.oldPaths.reading, retries)
	}
}
