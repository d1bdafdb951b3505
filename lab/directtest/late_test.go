//go:build soak && kernel

package directtest

import (
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/lab/topology"
)

// TestDuplicates lets copies of the handshakes' segments arrive at any step of the splice. Loss alone rarely does: the retransmissions of a
// SYN and of its SYN-ACK must cross. With few clients, the agents are fast enough to overtake a copy.
func TestDuplicates(t *testing.T) {
	const clients, connections = 4, 1000
	run(t, step{"none is reset", func(s *site) {
		// A FIN that overtakes all of the client's ACKs moves the entry of IPVS from SYN_RECV to TIME_WAIT, where a copy of the SYN counts as
		// a reused port (conn_reuse_mode). rr could then choose the other distributor, which resets, with or without direct return.
		s.write("spec.yaml", strings.ReplaceAll(specification, "scheduler: rr", "scheduler: mh, scheduler_flags: [mh-port, mh-fallback]"))
		s.on("d1", "$drover apply -f $dir/spec.yaml")
		for _, h := range append(servers, "client") {
			s.must(s.world.Impair(h, "", topology.Impairment{Duplicate: 90, Delay: 5 * time.Millisecond, Jitter: 5 * time.Millisecond}))
		}
		before := s.direct()
		stop := s.load(clients, func(err error) { s.t.Error(err) })
		for s.direct()-before < connections && !s.t.Failed() {
			time.Sleep(time.Second)
		}
		visits := stop()
		sum, _ := s.counts()
		s.t.Logf("%d connections: %d spliced, relayed %v", visits, sum.Direct-before, sum.Relayed)
	}})
}

// TestStalls freezes the daemons briefly under loss, so that offers, answers and releases are late. That must not reset a connection.
func TestStalls(t *testing.T) {
	const connections = 2000
	daemons := []string{"l1/distributor", "l1/realserver", "s1/realserver"}
	run(t, step{"none is reset", func(s *site) {
		s.impair()
		before := s.direct()
		stop := s.load(*clients, func(err error) { s.t.Error(err) })
		for s.direct()-before < connections && !s.t.Failed() {
			for _, name := range daemons {
				s.processes[name].Signal(syscall.SIGSTOP)
				time.Sleep(rand.N(200 * time.Millisecond))
				s.processes[name].Signal(syscall.SIGCONT)
				time.Sleep(50 * time.Millisecond)
			}
		}
		visits := stop()
		sum, _ := s.counts()
		s.t.Logf("%d connections: %d spliced, relayed %v", visits, sum.Direct-before, sum.Relayed)
	}})
}
