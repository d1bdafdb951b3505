//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/topology"
)

const (
	persistentPort    = 10
	persistentClients = 8
	// syncDelay is the age from which an entry must survive a crash.
	syncDelay = 5 * time.Second
)

var persistentSpec = fmt.Sprintf(`  - name: persistent
    address: %s
    port: %d
    scheduler: rr
    pool: web
    persistence: 1h
`, vip, persistentPort)

// persistenceFaults need a healthy cluster with a persistent service.
var persistenceFaults = []fault{
	{"persistent-crash", (*cluster).crashAfterMove},
	{"persistent-handover", (*cluster).promoteAfterMove},
}

// serveName starts the server of the persistent service, which sends the name of its host. It runs on that host.
func (h *host) serveName() error {
	l, err := net.Listen("tcp4", fmt.Sprint(":", persistentPort))
	if err != nil {
		return err
	}
	h.listeners = append(h.listeners, l)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = fmt.Fprintln(conn, h.name)
			_ = conn.Close()
		}
	}()
	return nil
}

// serverOf returns the server that a new connection of a persistent client reaches.
func (c *cluster) serverOf(client netip.Addr) *host {
	var name string
	c.await("a response to the persistent client "+client.String(), func(context.Context) error {
		conn, err := connect(c.client(), client, 0, netip.AddrPortFrom(netip.MustParseAddr(vip), persistentPort))
		if err != nil {
			return err
		}
		_ = conn.SetDeadline(time.Now().Add(connectTimeout))
		_, err = fmt.Fscanln(conn, &name)
		return errors.Join(err, conn.Close())
	})
	return c.members[slices.IndexFunc(c.members, func(h *host) bool { return h.name == name })]
}

// pinClients records the current servers of the persistent clients, and gives the standbys time to learn them.
func (c *cluster) pinClients() {
	c.pinned = map[netip.Addr]*host{}
	for i := range byte(persistentClients) {
		client := netip.AddrFrom4([4]byte{10, 0, 0, 201 + i})
		c.must(addAddress(c.client(), "eth0", client))
		c.pinned[client] = c.serverOf(client)
	}
	time.Sleep(syncDelay)
	c.log.logf("test", "persistent clients: %v", c.pinned)
	if c.fillers == nil { // a long listing would give the standbys more time
		c.logTemplates()
	}
}

// logTemplates adds the persistence templates of all directors to the timeline. It only serves to explain a failure.
func (c *cluster) logTemplates() {
	for _, h := range c.directors() {
		templates := map[netip.Addr]netip.Addr{}
		err := h.withIPVS(c.ctx, func(conn *ipvs.Client) error {
			return conn.Connections(c.ctx, func(x ipvs.Connection) error {
				if x.Client.Port() == 0 && x.Destination.Port() == persistentPort {
					templates[x.Client.Addr()] = x.Destination.Addr()
				}
				return nil
			})
		})
		c.log.logf("test", "templates of %s: %v (error: %v)", h, templates, err)
	}
}

// addAddress adds an address without a subnet to an interface.
func addAddress(m *topology.Machine, name string, a netip.Addr) error {
	return m.Do(func() error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		return netlink.AddrReplace(link, &netlink.Addr{IPNet: netlink.NewIPNet(a.AsSlice())})
	})
}

// movePersistent drains a server until its persistent clients have moved, and returns it to service.
func (c *cluster) movePersistent(rng *rand.Rand) (from *host) {
	c.await("complete standbys", c.checkCaughtUp)
	c.pinClients()
	used := slices.Collect(maps.Values(c.pinned))
	active, _ := c.roles(rng)
	from = active.server() // a crash must not hit the new server of the clients
	if !slices.Contains(used, from) {
		from = pick(rng, slices.DeleteFunc(c.servers(), func(h *host) bool { return !slices.Contains(used, h) }))
	}
	run := func(verb string, serves bool) {
		c.await("the "+verb+" of "+from.name, func(ctx context.Context) error {
			if status, text := c.change(active, "server", verb, "persistent", from.name); status != 0 {
				return errors.New(text)
			}
			holder, _ := c.roles(rng)
			t, err := holder.table(ctx)
			if _, in := t.weights(persistentPort)[from.address.String()]; err == nil && in != serves {
				return fmt.Errorf("%s has not changed the weight", holder)
			}
			return err
		})
	}
	run("drain", false)
	c.pinClients()
	if slices.Contains(slices.Collect(maps.Values(c.pinned)), from) {
		c.fail("persistent clients still reach the drained server %s: %v", from, c.pinned)
	}
	if c.fillers != nil { // the standbys learn of moved clients from listings, which then take longer than syncDelay
		c.await("standbys with the new servers", c.checkCaughtUp)
	}
	run("undrain", true)
	return from
}

func (c *cluster) crashAfterMove(rng *rand.Rand) string {
	from := c.movePersistent(rng)
	active, _ := c.roles(rng)
	if c.shared { // the old server must remain available
		active.kill()
	} else {
		active.powerOff()
	}
	c.await("a failover", func(context.Context) error { return c.checkMovedFrom(active) })
	if c.shared { // without its director, the server on that host does not respond
		active.start()
		active.awaitReady()
	}
	c.checkPinned()
	return fmt.Sprintf("clients left %s, and %s crashed", from, active)
}

func (c *cluster) promoteAfterMove(rng *rand.Rand) string {
	from := c.movePersistent(rng)
	active, standby := c.roles(rng)
	c.await("a handover", func(context.Context) error {
		c.operate(standby, "promote", standby.name)
		c.commands.Wait()
		return c.checkMovedFrom(active)
	})
	c.checkPinned()
	return fmt.Sprintf("clients left %s, and %s was promoted", from, standby)
}

func (c *cluster) checkMovedFrom(former *host) error {
	if replied := c.watches[vip].state().replied; len(replied) != 1 || replied[0] == former {
		return fmt.Errorf("%v reply to ARP requests", replied)
	}
	return nil
}

func (c *cluster) checkPinned() {
	for client, want := range c.pinned {
		if got := c.serverOf(client); got != want {
			c.fail("the persistent client %s has moved from %s to %s", client, want, got)
		}
	}
}

// checkPersistence checks the persistent clients after a round. It forgets those whose server may have left the pool, and all if a table
// was lost, because further faults may then have left no director with their entries.
func (c *cluster) checkPersistence() {
	maps.DeleteFunc(c.pinned, func(_ netip.Addr, server *host) bool {
		return slices.ContainsFunc(c.exposed, func(x exposure) bool { return x.effect == tableLost || x.server == server })
	})
	c.checkPinned()
}
