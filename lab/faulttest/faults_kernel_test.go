//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/lab/topology"
)

// fault injects a fault, and returns a description.
type fault struct {
	name   string
	inject func(*cluster, *rand.Rand) string
}

// openings need a healthy cluster. Each round begins with one.
var openings = []fault{
	{"lose-disk", (*cluster).loseDisk},
	{"replace", (*cluster).replaceHosts},
	{"move-vip", (*cluster).moveVIP},
	{"rotate-key", (*cluster).rotateKey},
	{"promote-unsynced", (*cluster).promoteUnsynced},
	{"lose-directors", (*cluster).loseDirectors},
	{"late-agents", (*cluster).loseDirectorsWithLateAgents},
	{"cut-servers", (*cluster).cutServers},
	{"lose-uplink", (*cluster).loseUplink},
	{"isolate-standby", (*cluster).isolateStandby},
	{"blocked-port", (*cluster).bootBehindBlockedPort},
	{"preempt", (*cluster).preempt},
	{"rolling-restart", (*cluster).rollingRestart},
}

// upgrade is the first round of a cluster that has started with older programs.
var upgrade = fault{"upgrade", (*cluster).upgrade}

// faults can follow each other in any order.
var faults = []fault{
	{"kill", onVictim((*host).kill)},
	{"stop", onVictim((*host).stop)},
	{"kill-and-start", onVictim(func(h *host) { h.kill(); h.start() })},
	{"pause", onVictim((*host).pause)},
	{"power-off", onVictim((*host).powerOff)},
	{"reboot", onVictim((*host).reboot)},
	{"fill-disk", onVictim((*host).fillDisk)},
	{"unplug", onVictim((*host).unplug)},
	{"lose-packets", onVictim((*host).losePackets)},
	{"isolate", onVictim(func(h *host) { h.c.separate(h, h.c.members, true, true) })},
	{"partition", (*cluster).partition},
	{"partition", (*cluster).partition},
	{"blackout", (*cluster).blackout},
	{"promote", (*cluster).promote},
	{"stepdown", (*cluster).stepdown},
	{"maintenance", (*cluster).maintenance},
	{"lose-sync", (*cluster).loseSync},
	{"drain", (*cluster).drain},
	{"drain", (*cluster).drain},
	{"change-forwarding", (*cluster).changeForwarding},
	{"change-forwarding", (*cluster).changeForwarding},
}

// victim returns a member that has power, or nil. It prefers the holder of the VIP.
func (c *cluster) victim(rng *rand.Rand) *host {
	candidates := shuffled(rng, c.members)
	if holder := c.holder(vip); rng.IntN(2) == 0 && holder != nil {
		candidates = slices.Insert(candidates, 0, holder)
	}
	if i := slices.IndexFunc(candidates, func(h *host) bool { return h.machine.On() }); i >= 0 {
		return candidates[i]
	}
	return nil
}

func onVictim(inject func(*host)) func(*cluster, *rand.Rand) string {
	return func(c *cluster, rng *rand.Rand) string {
		h := c.victim(rng)
		if h == nil {
			return "no host has power"
		}
		inject(h)
		return h.name
	}
}

// whileOn adds a repair that a loss of power makes unnecessary.
func (h *host) whileOn(repair func() error) {
	h.c.repairs = append(h.c.repairs, func() {
		if h.machine.On() {
			h.c.must(repair())
		}
	})
}

func (h *host) pause() {
	h.c.expose(agentSilent, h)
	h.signal(syscall.SIGSTOP)
	h.c.repairs = append(h.c.repairs, func() { h.signal(syscall.SIGCONT) })
}

func (h *host) reboot() {
	h.powerOff()
	h.boot()
}

func (h *host) fillDisk() {
	h.limitDisk(true)
	h.c.repairs = append(h.c.repairs, func() { h.limitDisk(false) })
}

func (h *host) unplug() {
	h.c.expose(unreachable, h.server())
	h.c.must(h.c.world.Cut(h.machine.Name, ""))
	h.whileOn(func() error { return h.c.world.Restore(h.machine.Name, "") })
}

func (h *host) losePackets() {
	h.exposeToLoss()
	h.c.must(h.c.world.Impair(h.machine.Name, "", topology.Impairment{Loss: 30}))
	h.whileOn(func() error { return h.c.world.Impair(h.machine.Name, "", topology.Impairment{}) })
}

// separate drops the frames that h sends to the others, or receives from them. The observer still reaches all hosts.
func (c *cluster) separate(h *host, others []*host, sent, received bool) {
	c.exposeToPartition(h, others)
	if !slices.ContainsFunc(c.servers(), func(s *host) bool { return !slices.Contains(others, s) }) { // h must reach no server at all
		others = slices.Concat(others, c.agentless)
	}
	drop := func(from, to *topology.Machine) {
		if from == to || !to.On() {
			return
		}
		c.must(c.world.Separate(from.Name, to.Name))
		c.repairs = append(c.repairs, func() {
			// Join forgets the pair even if it finds no cable, because the host is off.
			if err := c.world.Join(from.Name, to.Name); to.On() {
				c.must(err)
			}
		})
	}
	for _, other := range others {
		if sent {
			drop(h.machine, other.machine)
		}
		if received {
			drop(other.machine, h.machine)
		}
	}
}

func (c *cluster) partition(rng *rand.Rand) string {
	h := c.victim(rng)
	if h == nil {
		return "no host has power"
	}
	others := slices.DeleteFunc(shuffled(rng, c.members), func(other *host) bool { return other.machine == h.machine })
	others = others[:1+rng.IntN(len(others))]
	direction := pick(rng, []string{"->", "<-", "<->"})
	c.separate(h, others, direction != "<-", direction != "->")
	return fmt.Sprint(h, " ", direction, " ", others)
}

func (c *cluster) blackout(*rand.Rand) string {
	for _, h := range c.members {
		h.signal(syscall.SIGSTOP)
	}
	for _, h := range c.members {
		h.powerOff()
	}
	return "all hosts"
}

func (c *cluster) promote(rng *rand.Rand) string {
	h, group := pick(rng, c.directors()), pick(rng, c.groups)
	c.operate(pick(rng, c.directors()), "promote", "--group", group, h.name)
	return h.name + " for " + group
}

func (c *cluster) stepdown(rng *rand.Rand) string {
	h := pick(rng, c.directors())
	c.operate(h, "stepdown")
	return h.name
}

func (c *cluster) maintenance(rng *rand.Rand) string {
	h := pick(rng, c.directors())
	c.operate(h, "maintenance", "on")
	return h.name
}

// loseDisk is an opening, because all directors then have every acknowledged change. Later in a round, the disk could have the only copy.
func (c *cluster) loseDisk(rng *rand.Rand) string {
	h := c.victim(rng)
	h.powerOff()
	h.eraseDisk()
	if rng.IntN(2) == 0 {
		return h.name
	}
	h.boot()
	return h.name + ", which boots again"
}

// moveVIP gives the groups to different directors, and makes the clients move the VIP between them during this round.
func (c *cluster) moveVIP(rng *rand.Rand) string {
	if len(c.groups) == 1 {
		return "there is only one group"
	}
	holders := shuffled(rng, c.directors())[:2]
	for i, h := range holders {
		c.operate(h, "promote", "--group", c.groups[i], h.name)
	}
	c.commands.Wait()
	c.moving.Store(true)
	c.repairs = append(c.repairs, func() { c.moving.Store(false) })
	switch rng.IntN(3) {
	case 0:
		c.loseSync(rng)
		return fmt.Sprint("between ", holders, ", without synchronisation")
	case 1:
		c.separate(holders[0], holders[1:], true, true)
		return fmt.Sprint("between ", holders, ", which cannot reach each other")
	}
	return fmt.Sprint("between ", holders)
}

// rotateKey adds a key and uses it. The commands name all members, so they must not lock one out.
func (c *cluster) rotateKey(rng *rand.Rand) string {
	h := pick(rng, c.directors())
	file, nodes := h.path("new.key"), strings.Join(names(c.members), ",")
	c.must(os.WriteFile(file, c.newKey(), 0o600))
	c.commands.Go(func() {
		for _, verb := range []string{"add", "use"} {
			status, text := h.drover("", "keys", verb, "--nodes", nodes, file)
			c.log.logf("admin", "%s", text)
			if status != 0 {
				return
			}
		}
	})
	return "on " + h.name
}

// replaceHosts begins to replace one or two members: it edits all files, starts the new hosts, and restarts some of the others.
func (c *cluster) replaceHosts(rng *rand.Rand) string {
	if c.mode == priorityMode {
		return "the procedure needs leases"
	}
	key, err := os.ReadFile(c.members[0].path("etc/cluster.key"))
	c.must(err)
	former := slices.Clone(c.members)
	c.leaving, c.edited = shuffled(rng, c.voters)[:1+rng.IntN(2)], c.log.mark()
	var added []*host
	for _, old := range c.leaving {
		h := c.takeSpare(old.director)
		h.joins = true
		c.voters[slices.Index(c.voters, old)] = h
		added = append(added, h)
	}
	for _, h := range former {
		h.configure()
	}
	for _, h := range added {
		c.install(h, key)
	}
	c.setMembers(c.members)
	restarted := shuffled(rng, former)[:rng.IntN(len(former)+1)]
	for _, h := range restarted {
		h.kill()
		h.start()
	}
	return fmt.Sprint(c.leaving, " by ", added, "; restarted ", restarted)
}

// finishReplacement follows the remaining steps of docs/operations.md.
func (c *cluster) finishReplacement(rng *rand.Rand) {
	for _, h := range shuffled(rng, c.members) {
		if h.outdated {
			h.restart()
		}
	}
	for _, group := range c.groups {
		event := fmt.Sprintf("group %s: voters are now %s", group, strings.Join(names(c.voters), ", "))
		c.await("the event "+event, func(context.Context) error {
			if !slices.ContainsFunc(c.log.since(c.edited), func(line string) bool { return strings.Contains(line, event) }) {
				return errors.New("no director has logged it")
			}
			return nil
		})
	}
	c.await("the copies of the source", c.checkSourceCopied)
	c.log.logf("test", "shutting down %v", c.leaving)
	for _, h := range c.leaving {
		graceful := rng.IntN(2) == 0
		for _, node := range h.nodes {
			if graceful {
				node.stop()
				node.awaitExit()
			}
		}
		h.powerOff()
	}
	c.setMembers(slices.DeleteFunc(c.members, func(h *host) bool { return slices.Contains(c.leaving, h.nodes[0]) }))
	c.spares, c.leaving = append(c.spares, c.leaving...), nil
}

// repair undoes all faults, and waits until every daemon is ready.
func (c *cluster) repair() {
	c.log.logf("test", "repairing")
	for _, undo := range c.repairs {
		undo()
	}
	c.repairs = nil
	for _, h := range c.members {
		if !h.machine.On() {
			h.boot()
		}
		h.start()
	}
	for _, h := range c.members {
		h.awaitReady()
	}
	c.commands.Wait()
	for _, h := range c.directors() {
		c.await("the end of maintenance on "+h.name, func(ctx context.Context) error {
			return h.api.Do(ctx, http.MethodPost, "/v1/maintenance", api.Maintenance{}, nil)
		})
	}
}
