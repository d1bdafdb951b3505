package director

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/director/internal/nomajority"
)

// proberOf returns the probes of a host, which pass all partitions.
func (w *world) proberOf(name string) nomajority.Prober {
	return func(_ context.Context, claims []arp.Claim, window time.Duration) (*arp.Claim, error) {
		time.Sleep(window)
		for _, c := range claims {
			if hosts, _ := w.holdersOf(c.Addr); slices.ContainsFunc(hosts, func(other string) bool { return other != name }) {
				return &c, nil
			}
		}
		return nil, nil
	}
}

func (w *world) isolateAll() {
	for _, name := range w.names() {
		w.partition(name, w.names()...)
	}
}

func (w *world) promoteAlone(name string, d time.Duration) error {
	_, err := w.director(name).PromoteAlone(w.t.Context(), "", d, "test")
	return err
}

func (w *world) expectHolder(name string, maxOutage time.Duration) {
	w.t.Helper()
	if got, outage := w.holder(), w.outage(); got != name || outage > maxOutage {
		w.t.Fatalf("%q holds the VIP after an outage of %v, want %q and at most %v", got, outage, name, maxOutage)
	}
}

// pauseNetwork must not move the VIP.
func (c *chaos) pauseNetwork() {
	for holder, i := c.holder(), 0; i < 3; i++ {
		length := time.Duration(150+c.random.IntN(1500)) * time.Millisecond
		c.outage()
		c.isolateAll()
		time.Sleep(length)
		c.heal()
		time.Sleep(2 * time.Second)
		c.expectHolder(holder, length+200*time.Millisecond)
	}
}

// loseMajority blocks the cluster port on all hosts, with the key or after the command, while clients try to make changes.
func (c *chaos) loseMajority() {
	holder := c.holder()
	if c.random.IntN(2) == 0 {
		c.configure(holder, c.voters, c.keys()+" without_majority: keep,")
		defer c.configure(holder, c.voters, c.keys())
	} else {
		c.must(c.promoteAlone(holder, 15*time.Second))
	}
	c.outage()
	c.isolateAll()
	time.Sleep(pick(c.random, time.Second, 10*time.Second))
	c.heal()
	time.Sleep(15 * time.Second)
	c.expectHolder(holder, 0)
}

// takeOverWithBrokenDisk elects a director that has missed a takeover, and cannot store anything.
func (c *chaos) takeOverWithBrokenDisk() {
	defer c.pause()()
	c.converge()
	first, _ := c.leader()
	dir := c.director(first).store.Dir()
	c.must(os.Rename(dir, dir+".aside"))
	c.must(os.WriteFile(dir, nil, 0o600))
	c.partition(first, c.voters...)
	time.Sleep(15 * time.Second)
	c.heal()
	c.until(recovery, first+" serves", func() bool { return c.promote(first, "") == nil && c.holder() == first })
	c.must(os.Remove(dir))
	c.must(os.Rename(dir+".aside", dir))
}

func TestServingAlone(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "without_majority: keep,", "default")
		w.must(w.promote("d1", ""))
		w.isolateAll()
		time.Sleep(10 * time.Second)
		w.expect(fmt.Sprint(w.comment("d1", "alone")), "accepts no change")
		w.expect(fmt.Sprint(w.promoteAlone("d2", time.Hour)), "another host answers")
		_, err := w.director("d1").Voters.Force(w.t.Context())
		w.expect(fmt.Sprint(err), "no majority without d2, w1")

		flap := func(meanwhile func()) {
			w.director("d1").Eligibility.setInterface("eth0", "eth0 has no carrier")
			w.until(time.Second, "d1 gives up", func() bool { return w.holder() == "" })
			meanwhile()
			w.director("d1").Eligibility.setInterface("eth0", "")
			time.Sleep(2 * time.Second)
		}
		w.outage()
		flap(func() {})
		w.expectHolder("d1", time.Second)
		w.director("d1").Eligibility.setTracker("reach", "it reaches no real server")
		time.Sleep(5 * time.Second)
		w.director("d1").Eligibility.setTracker("reach", "")
		time.Sleep(2 * time.Second)
		w.expectHolder("d1", 6*time.Second)
		for kind, outage := range map[frame.Kind]time.Duration{frame.AskedAsOwner: 0, frame.Announced: time.Second} {
			w.director("d1").vips.conflict(arp.Conflict{Interface: "eth0", Addr: simVIP, MAC: simMAC("w1"), Kind: kind, Count: 1})
			time.Sleep(2 * time.Second)
			w.expectHolder("d1", outage)
		}
		flap(func() { w.must(w.promoteAlone("d2", time.Hour)) })
		w.expectHolder("d2", time.Second)

		w.director("d2").vips.conflict(arp.Conflict{Interface: "eth0", Addr: simVIP, MAC: simMAC("d1"), Count: 1})
		time.Sleep(10 * time.Second)
		if w.holder() != "" || strings.Contains(w.events(), "d2 announces") {
			w.t.Fatalf("d2 has contested a claim, or %q has taken over by itself", w.holder())
		}
		w.heal()
		w.until(recovery, "a change", func() bool { return w.comment("d1", "together") == nil })
	})
}

// The version of a lone director never replaces a newer one, and the winner of the election announces the VIP again.
func TestLoneStandbyLosesNoChange(t *testing.T) {
	simulate(t, func(w *world) {
		w.allowSplitBrain()
		w.found(firstVoters, "", "default")
		w.shutDown("d2")
		w.must(w.comment("d1", "newer"))
		w.powerOff("d1")
		w.partition("d2", "d1", "w1")
		w.boot("d2")
		w.must(w.promoteAlone("d2", time.Hour))
		w.boot("d1")
		time.Sleep(10 * time.Second)
		w.heal()
		w.until(time.Second, "d2 yields", func() bool { return w.holder() == "d1" && strings.Contains(w.events(), "d1 announces") })
		w.outage()
		w.until(recovery, "d2 has the change", func() bool { return strings.Contains(w.content("d2"), "# newer") })
		w.expectHolder("d1", 0)
	})
}

func TestNeededVoterIsNotRestarted(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.must(w.promote("d1", ""))
		refusal := func(name string) string {
			turn, err := gossip.AwaitRestart(w.t.Context(), w.host(name).node, firstVoters)
			w.must(err)
			return turn.Refusal
		}
		w.shutDown("d2")
		w.expect(refusal("w1"), "d2 does not respond")
		w.must(w.promoteAlone("d1", time.Minute))
		w.expect(refusal("d1"), "d2 does not respond")
		if got := refusal("w1"); got != "" {
			w.t.Errorf("although d1 would keep serving: %s", got)
		}
	})
}

func TestHolderWithoutSuccessorIsNotRestarted(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.must(w.promote("d1", ""))
		w.partition("d2", "w1")
		time.Sleep(10 * time.Second)
		turn, err := gossip.AwaitRestart(w.t.Context(), w.host("d1").node, firstVoters)
		w.must(err)
		w.expect(turn.Refusal, "no other director would get a lease")
	})
}

func TestBlockedVoteIsReported(t *testing.T) {
	simulate(t, func(w *world) {
		w.found(firstVoters, "", "default")
		w.must(w.promote("d1", ""))
		problems := func() string { return fmt.Sprint(w.director("d1").quorum.Problems()) }
		w.partition("d2", "w1")
		time.Sleep(14 * time.Second)
		w.expect(problems(), "[]")
		time.Sleep(6 * time.Second)
		w.expect(problems(), "if d1 failed w1 does not respond to the requests of d2")
		w.heal()
		w.until(5*time.Second, "the problem ends", func() bool { return problems() == "[]" })
	})
}

func TestStandaloneVIPOutlivesCrash(t *testing.T) {
	for keys, want := range map[string]string{"": "d1", ", vip_lifetime: 4s": ""} {
		simulate(t, func(w *world) {
			w.host("d1").file = "director: {interface: eth0, sysctls: false" + keys + "}\nvips: [192.0.2.100]\nservices: []\n"
			w.boot("d1")
			w.until(time.Second, "d1 serves", func() bool { return w.holder() == "d1" })
			w.kill("d1")
			time.Sleep(2 * time.Minute)
			w.expectHolder(want, time.Hour)

			w.configure("d1", firstVoters, "")
			d, _ := w.newDirector(w.host("d1"), w.load("d1"), w.net.HostAt("unused", simAddress("d1"))) // which fails before it runs
			d.store.Close()
			w.until(2*startLifetime, "the VIP expires", func() bool { return w.holder() == "" })
		})
	}
}
