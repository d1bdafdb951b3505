package director

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

var firstVoters = []string{"d1", "d2", "w1"}

const standaloneSettings = "director: {interface: eth0, sysctls: false}\n"

// expect fails the test unless a text contains a part.
func (w *world) expect(text any, part string) {
	w.t.Helper()
	if !strings.Contains(fmt.Sprint(text), part) {
		w.t.Errorf("%q lacks %q", fmt.Sprint(text), part)
	}
}

func (w *world) active(name string) bool { return len(w.director(name).Roles.Active()) > 0 }

func (w *world) clusterID(name string) election.ClusterID {
	return w.director(name).Election.Membership().Identity.Cluster()
}

func TestFoundingWithMajority(t *testing.T) {
	for _, force := range []bool{false, true} {
		simulate(t, func(w *world) {
			w.configure("d1", firstVoters, "")
			w.configure("w1", firstVoters, "")
			w.boot("d1", "w1")
			time.Sleep(election.FoundingDelay - 10*time.Second)
			w.expect(w.waiting("d1"), "no response from d2, which may belong to an existing cluster; a new one is created in 10s, or at once by")
			limit := 12 * time.Second
			if force {
				_, err := w.director("d1").Voters.Force(w.t.Context())
				w.must(err)
				limit = 2 * time.Second
			}
			w.until(limit, "d1 is active, and the cluster has an ID", func() bool { return w.active("d1") && w.clusterID("d1") != 0 })
		})
	}
}

// One file that says existing: true is enough if its vote is needed.
func TestExistingNeverFounds(t *testing.T) {
	for _, existing := range [][]string{firstVoters, {"d2", "w1"}} {
		simulate(t, func(w *world) {
			for _, name := range firstVoters {
				w.configure(name, firstVoters, fmt.Sprintf("lease: wan, existing: %t,", slices.Contains(existing, name)))
			}
			w.boot(firstVoters...)
			time.Sleep(election.FoundingDelay + 20*time.Second)
			if w.active("d1") || w.active("d2") {
				w.t.Errorf("with existing: true on %v, a cluster was founded", existing)
			}
			w.expect(w.waiting("d2"), "existing: true")
			w.expect(w.director("d2").Specification.Known(w.t.Context()), "d2 has not received the specification yet")
		})
	}
}

// Two new hosts found a second cluster while they cannot reach the first. Afterwards, the clusters exchange nothing, and the older one
// keeps the VIP.
func TestTwoClusters(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [green],", "green")
		w.must(w.promote("d2", ""))
		next := []string{"d1", "d3", "w2"}
		for _, name := range []string{"d3", "w2"} {
			w.configure(name, next, "groups: [green],")
			w.partition(name, firstVoters...)
		}
		w.boot("d3", "w2")
		w.until(2*election.FoundingDelay, "d3 founds a cluster", func() bool { return w.clusterID("d3") != 0 })
		w.tolerant = true
		w.must(w.edit("d3", func(string) string { return site("green") + "# younger\n" }))
		w.until(time.Second, "both hold the VIP", func() bool { return w.holder() == "" })
		w.heal()
		w.until(recovery, "d3 sees d2", func() bool { return len(gossip.HoldingRecord.Raw(w.director("d3").Node)) == 3 })
		w.until(350*time.Millisecond, "d3 gives the VIP up", func() bool { return w.holder() == "d2" })
		w.configure("d1", next, "groups: [green],")
		w.kill("d1")
		w.boot("d1")
		time.Sleep(10 * time.Second)
		if w.holder() != "d2" || w.clusterID("d1") != w.clusterID("d2") || w.content("d1") != site("green") {
			w.t.Errorf("%q holds the VIP; d1 is in cluster %v with %q", w.holder(), w.clusterID("d1"), w.content("d1"))
		}
		w.expect(w.warnings("d1"), "d3 belongs to another cluster")
		w.expect(w.warnings("d3"), "d3 and d2 both held 192.0.2.100, and d3 gives it up")
	})
}

// A director keeps its cluster when its list of voters is lost, so it cannot bring its specification into another one.
func TestSpecificationStaysInItsCluster(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [green],", "green")
		w.configure("d3", []string{"d3"}, "groups: [green],")
		w.boot("d3")
		w.until(recovery, "d3 has its own cluster", func() bool {
			return w.edit("d3", func(string) string { return "vips: []\nservices: []\n" }) == nil
		})
		time.Sleep(3 * time.Second)
		w.shutDown("d3")
		w.must(os.Remove(filepath.Join(w.host("d3").disk, "voters-d3")))
		for _, name := range []string{"d3", "d2", "w1", "d1"} {
			w.configure(name, []string{"d1", "d2", "d3", "w1"}, "groups: [green],")
			w.shutDown(name)
			w.boot(name)
			time.Sleep(3 * time.Second)
		}
		if w.content("d1") != site("green") || w.content("d2") != site("green") || w.holder() == "" {
			w.t.Errorf("%q holds the VIP of %q", w.holder(), w.content("d1"))
		}
		w.expect(w.warnings("d1"), "d3 belongs to another cluster")
	})
}

// The lost voters return after drover voters force, and have elected a director of their own.
func TestForcedVotersMeetFormerOnes(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [green],", "green")
		w.must(w.promote("d1", ""))
		w.partition("d2", firstVoters...)
		w.configure("d2", []string{"d2"}, "groups: [green],")
		w.kill("d2")
		w.boot("d2")
		time.Sleep(time.Second)
		w.tolerant = true
		_, err := w.director("d2").Voters.Force(w.t.Context())
		w.must(err)
		w.until(recovery, "both hold the VIP", func() bool { return w.holder() == "" })
		w.heal()
		w.until(recovery, "one gives it up", func() bool { return w.holder() != "" })
		w.expect(w.events(), "both held 192.0.2.100")
	})
}

// With one director down and the other reinstalled, the status names the remedy.
func TestReinstalledWithoutActiveDirector(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "groups: [green],", "green")
		id := w.clusterID("d1")
		w.powerOff("d1")
		w.wipe("d2")
		w.boot("d2")
		time.Sleep(election.FoundingDelay + 5*time.Second)
		w.expect(w.waiting("d2"), "if they are lost for good, run: drover voters force")
		_, err := w.director("d2").Voters.Force(w.t.Context())
		w.must(err)
		w.until(recovery, "d2 is in the same cluster again", func() bool { return w.clusterID("d2") == id })
	})
}

// A standalone director grows into a cluster, becomes standalone again, is changed, and returns. The VIP is served all the time.
func TestStandaloneGrowsAndShrinks(t *testing.T) {
	simulate(t, func(w *world) {
		restart := func() {
			_, err := w.director("d1").AwaitRestart(w.t.Context())
			w.must(err)
			w.kill("d1")
			w.boot("d1")
			time.Sleep(10 * time.Second)
		}
		grow := func(want string) {
			for _, name := range firstVoters {
				w.configure(name, firstVoters, "")
			}
			restart() // before the others are up
			w.boot("d2", "w1")
			w.until(recovery, "d2 has the specification", func() bool { return strings.Contains(w.content("d2"), want) })
			time.Sleep(5 * time.Second)
			if warnings := w.warnings("d1"); len(warnings) > 0 || w.holder() != "d1" {
				w.t.Errorf("%q holds the VIP: %q", w.holder(), warnings)
			}
		}
		addVIP := func(address string) {
			f, _ := w.director("d1").Specification.InForce()
			text := strings.Replace(string(f.Spec.Format()), "192.0.2.100", "192.0.2.100\n  - "+address, 1)
			_, err := w.director("d1").Specification.Submit(w.t.Context(), "", admin.Change{Content: text}, "")
			w.must(err)
		}
		w.host("d1").file = standaloneSettings + site("default")
		w.boot("d1")
		w.until(time.Second, "the VIP is served", func() bool { return w.holder() == "d1" })
		w.outage()
		addVIP("192.0.2.101")
		grow("192.0.2.101")
		addVIP("192.0.2.102")

		w.host("d1").file = standaloneSettings
		path := filepath.Join(w.dir, "d1.yaml")
		w.must(os.WriteFile(path, []byte(standaloneSettings), 0o600))
		_, err := w.director("d1").AwaitRestart(w.t.Context())
		w.must(err)
		if _, err := LoadFormerMember(path, w.host("d1").disk); err == nil {
			w.t.Error("d1 would start as a standalone director although d2 is up")
		}
		w.shutDown("d2")
		time.Sleep(time.Second)
		restart()
		w.shutDown("w1")
		addVIP("192.0.2.103")
		grow("192.0.2.103")
		w.expect(w.content("d2"), "192.0.2.102")
		if gap := w.outage(); gap > 0 {
			w.t.Errorf("the VIP was gone for %v", gap)
		}
	})
}

// A standalone director that joins a cluster with a specification of its own does not replace that, and says so.
func TestStandaloneJoinsServingCluster(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.host("d3").file = standaloneSettings + "vips: [192.0.2.200]\nservices: []\n"
		w.boot("d3")
		time.Sleep(time.Second)
		w.kill("d3")
		for _, name := range []string{"d1", "d2", "d3"} {
			w.configure(name, []string{"d1", "d2", "d3"}, "existing: true,")
		}
		w.boot("d3")
		time.Sleep(10 * time.Second)
		if w.content("d3") != site("default") || strings.Contains(w.host("d3").kernel.IP(), "192.0.2.200") {
			w.t.Errorf("d3 has %q, and the addresses %s", w.content("d3"), w.host("d3").kernel.IP())
		}
		w.expect(w.warnings("d3"), "drover apply -f ")
	})
}

func TestConditions(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		for _, c := range []admin.Change{{IfVersion: admin.NoVersion}, {IfVersion: "0.0"}, {IfVersion: "1.1", DryRun: true}} {
			for _, name := range []string{"d1", "d2"} {
				c.Content = "vips: []\nservices: []\n"
				_, err := w.director(name).Specification.Submit(w.t.Context(), "", c, "")
				var refused *admin.Error
				if !errors.As(err, &refused) || !refused.Conflict() || refused.Outcome != admin.NotMade {
					w.t.Errorf("%+v on %s: %v", c, name, err)
				}
			}
		}
	})
}

// A change that the next leader lacks is reported as not made, and is not restored by accident.
func TestDiscardedChange(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.must(w.promote("d1", ""))
		time.Sleep(time.Second)
		w.partition("d1", "d2", "w1")
		time.AfterFunc(3500*time.Millisecond, w.heal) // after the lease
		err := w.edit("d1", func(text string) string { return text + "# lost\n" })
		w.expect(err, "the change was not made: another director took over without version")
		s := w.director("d1").Specification
		lost := s.Log().Abandoned()
		if len(lost) != 1 {
			w.t.Fatalf("abandoned: %v", lost)
		}
		w.must(w.promote("d1", ""))
		_, err = s.Submit(w.t.Context(), "", admin.Change{}, lost[0].String())
		w.expect(err, "was discarded")
	})
}
