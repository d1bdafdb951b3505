//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

// drain is the drain of a real server in one service.
type drain struct {
	service *service
	server  *host
	then    string
	began   time.Duration
	// reported is when the command reported the end of the drain, or 0. It can be read when the commands have ended.
	reported time.Duration
	text     string // of that command
}

// drain drains a server that has idle connections. The command must not report the end of the drain while they are open.
func (c *cluster) drain(rng *rand.Rand) string {
	staying := slices.DeleteFunc(c.servers(), func(h *host) bool { return slices.Contains(c.leaving, h.nodes[0]) })
	if c.drained != nil {
		return "another drain is in progress"
	}
	d := &drain{service: pick(rng, services), server: pick(rng, staying), then: pick(rng, []string{"keep", "remove", "remove"})}
	c.drained, d.began = d, c.log.now()
	h := pick(rng, *c.targets.Load())
	c.commands.Go(func() {
		if status, text := c.runDrain(h, d, 3*time.Second); status == 0 {
			d.reported, d.text = c.log.now(), text
		}
	})
	return fmt.Sprintf("%s in %s, then %s", d.server, d.service.name, d.then)
}

func (c *cluster) runDrain(h *host, d *drain, wait time.Duration) (status int, text string) {
	return c.change(h, "server", "drain", "--wait", wait.String(), "--then", d.then, d.service.name, d.server.name)
}

// change runs a command that changes something other than the ledger.
func (c *cluster) change(h *host, args ...string) (status int, text string) {
	o := &operation{action: args[1], via: h.name, begin: c.log.now()}
	status, o.text = h.drover("", args...)
	c.clients.record(o, unknown) // a drain that has timed out is still in force
	return status, o.text
}

// checkDrain fails the test if the drain of this round was reported as finished although its server had connections that must not break.
func (c *cluster) checkDrain() {
	d := c.drained
	if d == nil || d.reported == 0 {
		return
	}
	open := c.traffic.matching(func(k *connection) bool {
		return d.concerns(k) && isOpen(k) && k.opened < d.began && k.verified != 0 && !k.isClosing() && c.excuse(k, d.reported) == ""
	})
	if len(open) > 0 {
		c.fail("at %.2f, %s was reported as drained, but has %d connections, such as the %s: %s", d.reported.Seconds(), d.server, len(open),
			c.traffic.snapshot(open[0]), d.text)
	}
}

func (d *drain) concerns(k *connection) bool { return k.service == d.service && k.server == d.server }

// finishDrain closes the connections of the drained server, after which the drain must end, and returns the server to service.
func (c *cluster) finishDrain() {
	d, h := c.drained, c.directors()[0]
	if d == nil {
		return
	}
	c.closeAll(d.concerns)
	c.prepare("end the drain", func() error {
		const unknownOutcome = 5 // correct if the active director has lost its lease in a stall
		begin := c.log.now()
		status, text := c.runDrain(h, d, *patience)
		if status == unknownOutcome && c.watches[vip].state().stalled >= begin {
			return fmt.Errorf("%w: %s", errStalled, text)
		}
		if status != 0 {
			c.fail("the drain of a server without connections has not ended: %s", text)
		}
		return nil
	})
	c.drained = nil
	c.await("the end of the drain", func(context.Context) error {
		if status, text := c.change(h, "server", "undrain", d.service.name, d.server.name); status != 0 {
			return errors.New(text)
		}
		return nil
	})
	c.await("convergence", c.clients.checkConverged)
}

// changeForwarding moves a service to another path. Clients change the specification at the same time, so it may need several attempts.
func (c *cluster) changeForwarding(rng *rand.Rand) string {
	s, h, paths := pick(rng, services), pick(rng, *c.targets.Load()), shuffled(rng, forwardings)
	c.commands.Go(func() {
		for range 5 {
			doc, err := document(c.ctx, h)
			if err != nil {
				return
			}
			before, current, after, err := s.cutForwarding(doc.Content)
			if err != nil {
				c.t.Error(err)
				return
			}
			next := paths[slices.IndexFunc(paths, func(f forwarding) bool { return f != current })]
			o := &operation{action: fmt.Sprintf("change %s from %s to %s in", s.name, current.name, next.name)}
			_ = c.clients.put(c.ctx, h, o, admin.Change{Content: before + next.text + after, IfVersion: doc.Version}) // it records the outcome
			if o.outcome != notMade {
				return
			}
		}
	})
	return s.name + " through " + h.name
}

// rollingRestart restarts all daemons as docs/operations.md describes for an upgrade. No connection may break.
func (c *cluster) rollingRestart(rng *rand.Rand) string {
	active := c.holder(vip)
	order := shuffled(rng, c.directors())
	if i := slices.Index(order, active); i >= 0 {
		order = append(slices.Delete(order, i, i+1), active)
	}
	order = append(order, shuffled(rng, c.servers())...)
	for _, h := range order {
		c.traffic.closeSome()
		h.programs = c.programs
		h.restart()
		c.await("the return of "+h.name, c.checkCaughtUp)
		c.exposed = nil // the daemon is back, so it excuses nothing
	}
	c.markReplicated()
	return fmt.Sprint(order)
}

// upgrade replaces the programs on all hosts.
func (c *cluster) upgrade(rng *rand.Rand) string {
	for _, h := range c.spares {
		for _, node := range h.nodes {
			node.programs = c.programs
		}
	}
	return c.rollingRestart(rng)
}

// checkCaughtUp returns an error unless the status of each director shows all members as alive, none as behind, and all groups as served.
func (c *cluster) checkCaughtUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	for _, h := range c.directors() {
		var st api.Cluster
		if err := h.api.Do(ctx, http.MethodGet, "/v1/cluster", nil, &st); err != nil {
			return err
		}
		for _, node := range c.members {
			i := slices.IndexFunc(st.Members, func(m api.Member) bool { return m.Name == node.name })
			if i < 0 || st.Members[i].State != "alive" || st.Members[i].Behind || node.director && st.Members[i].Conns == nil {
				return fmt.Errorf("the status of %s shows %s as missing or behind", h, node)
			}
			if progress := st.Members[i].Incomplete; progress != nil {
				return fmt.Errorf("the status of %s shows %s as incomplete: %s", h, node, progress.Text())
			}
		}
		if slices.ContainsFunc(st.Groups, func(g api.Group) bool { return g.Active == "" || !g.Eligible }) {
			return fmt.Errorf("%s is not eligible for a group, or knows no active director", h)
		}
	}
	return nil
}
