//go:build kernel

package faulttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/cluster/keyring"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/topology"
)

const (
	vip        = "10.0.0.100"
	echoPort   = 7  // served by the pool
	ledgerPort = 81 // the service that clients edit; its real servers do not exist
	diskSize   = 32 << 20
)

// cluster is the system under test.
type cluster struct {
	t        *testing.T
	ctx      context.Context // ends with the test
	programs string
	world    *topology.World
	log      *timeline
	lease    string
	groups   []string

	members []*host // hosts that should be running, including those in leaving
	voters  []*host // according to the files
	spares  []*host // switched off
	leaving []*host // to be shut down when the new voters are in force
	edited  int     // position in the timeline at which the files got the new voters

	targets  atomic.Pointer[[]*host] // the directors among the members, for clients
	holder   atomic.Pointer[host]    // the host that replied to the latest ARP request, or nil
	requests atomic.Int64            // ARP requests so far
	moving   atomic.Bool             // clients move the VIP between groups
	commands sync.WaitGroup          // commands of the operator that are still running
	repairs  []func()                // undo the faults of this round
}

// shapes lists the clusters that seeds select from. Every cluster also has two agents in its pool.
var shapes = []struct{ directors, votingAgents int }{
	{2, 1},
	{2, 1},
	{3, 0},
	{3, 2},
}

func newCluster(t *testing.T, seed uint64) *cluster {
	c := &cluster{t: t, ctx: t.Context(), log: &timeline{start: probe.Now()}, lease: "default", groups: []string{"blue", "green"}}
	if seed%3 == 0 {
		c.groups = []string{"green"}
	}
	if seed%5 == 0 {
		c.lease = "1s"
	}
	var err error
	c.programs, err = filepath.Abs(*programs)
	c.must(err)
	c.build()
	shape := shapes[seed%uint64(len(shapes))]
	for i := range shape.directors + 2 {
		h := c.takeSpare(i < shape.directors)
		if i < shape.directors+shape.votingAgents {
			c.voters = append(c.voters, h)
		}
	}
	key := c.newKey()
	for _, h := range c.members {
		c.install(h, key)
	}
	c.setMembers(c.members)
	t.Logf("voters %v, members %v, groups %v, lease %s", c.voters, c.members, c.groups, c.lease)
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// build creates the network, a client, an observer, and enough spare hosts for a cluster and its replacements.
func (c *cluster) build() {
	dir, err := os.MkdirTemp("", "faults") // t.TempDir is too long for sockets
	c.must(err)
	c.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c.must(os.MkdirAll("/etc/drover", 0o755))
	var machines []topology.Host
	for i, name := range []string{"d1", "d2", "d3", "d4", "d5", "web1", "web2", "web3", "web4", "client", "observer"} {
		address := netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
		cable := topology.Interface{Network: "lan", Addresses: []netip.Prefix{netip.PrefixFrom(address, 16)}}
		machines = append(machines, topology.Host{Name: name, Interfaces: []topology.Interface{cable}})
		if name != "client" && name != "observer" {
			c.spares = append(c.spares, &host{c: c, name: name, address: address, director: name[0] == 'd', dir: filepath.Join(dir, name)})
		}
	}
	c.world, err = topology.New([]topology.Network{{Name: "lan"}}, machines, dir)
	c.must(err)
	c.t.Cleanup(c.world.Close)
	for _, h := range c.spares {
		h.machine = c.world.Machine(h.name)
		c.must(c.world.PowerOff(h.name))
		h.api, err = api.NewClient(h.path("socket"))
		c.must(err)
		c.must(os.Mkdir(h.path("etc"), 0o755))
		c.must(os.Mkdir(h.path("disk"), 0o700))
		c.must(unix.Mount("tmpfs", h.path("disk"), "tmpfs", 0, fmt.Sprint("mode=700,size=", diskSize)))
		c.t.Cleanup(func() {
			if h.echo != nil {
				_ = h.echo.Close()
			}
			_ = unix.Unmount(h.path("disk"), unix.MNT_DETACH)
		})
	}
}

func (c *cluster) newKey() []byte {
	key, err := keyring.Generate()
	c.must(err)
	return []byte(key + "\n")
}

// takeSpare makes the spare host that has been unused for longest a member.
func (c *cluster) takeSpare(director bool) *host {
	i := slices.IndexFunc(c.spares, func(h *host) bool { return h.director == director })
	h := c.spares[i]
	c.spares = slices.Delete(c.spares, i, i+1)
	c.members = append(c.members, h)
	return h
}

// install boots a host with an empty disk, and starts its daemon.
func (c *cluster) install(h *host, key []byte) {
	h.eraseDisk()
	c.must(os.WriteFile(h.path("etc/cluster.key"), key, 0o600))
	h.configure()
	h.powerOn()
	h.start()
}

func (c *cluster) setMembers(members []*host) {
	c.members = members
	directors := c.directors()
	c.targets.Store(&directors)
}

func (c *cluster) directors() []*host {
	return slices.DeleteFunc(slices.Clone(c.members), func(h *host) bool { return !h.director })
}

// operate runs a command of the operator in the background. Its result does not matter.
func (c *cluster) operate(h *host, args ...string) {
	c.commands.Go(func() {
		_, text := h.drover("", args...)
		c.log.logf("admin", "%s", text)
	})
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

func shuffled[T any](rng *rand.Rand, list []T) []T {
	list = slices.Clone(list)
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func names(hosts []*host) []string {
	var out []string
	for _, h := range hosts {
		out = append(out, h.name)
	}
	slices.Sort(out)
	return out
}
