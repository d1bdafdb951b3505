package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

type missingWitnesses struct {
	noWitnesses
	misses bool
}

func (m missingWitnesses) MissesConnections() bool { return m.misses }

const hashingService = `
director: {interface: eth0}
vips: [192.0.2.10]
services: [{address: 192.0.2.10, port: 80, scheduler: mh, real_servers: [10.0.0.11]}]
`

// A standalone director takes over from no other one. A restart of its daemon keeps the table, so a stray ACK must not leave an entry.
func TestStandaloneDirectorSchedulesNoUnknownConnections(t *testing.T) {
	fake(t, func(w *world, _ *kerneltest.Kernel) {
		w.start(hashingService, func(o *Options) { o.Witnesses = missingWitnesses{misses: true} })
		rows := w.status().Sysctls
		if len(rows) == 0 || slices.ContainsFunc(rows, func(s directorstatus.SysctlStatus) bool { return s.Key == sysctls.SloppyTCP }) {
			t.Errorf("got the settings %v", rows)
		}
	})
}

func TestUnknownConnectionsAreOnlyScheduledAfterAnIncompleteTakeover(t *testing.T) {
	for _, incomplete := range []bool{false, true} {
		fake(t, func(w *world, _ *kerneltest.Kernel) {
			w.start(hashingService, synced, func(o *Options) { o.Witnesses = missingWitnesses{misses: incomplete} })
			expect := func(when string, want bool) {
				t.Helper()
				rows := w.status().Sysctls
				i := slices.IndexFunc(rows, func(s directorstatus.SysctlStatus) bool { return s.Key == sysctls.SloppyTCP })
				if (rows[i].Value == "1") != want {
					t.Errorf("incomplete: %t; %s, sloppy_tcp is %s", incomplete, when, rows[i].Value)
				}
			}
			expect("on standby", true)
			w.mustRole("default", Role{Active: true, Epoch: 1})
			time.Sleep(time.Second)
			expect("after the takeover", incomplete)
			if err := w.c.SetFile(w.t.Context(), w.file(hashingService), "test.yaml"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(14 * time.Minute)
			expect("before the TCP timeout", incomplete)
			time.Sleep(2 * time.Minute)
			expect("after it", false)
		})
	}
}
