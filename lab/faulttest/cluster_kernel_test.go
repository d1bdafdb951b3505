//go:build kernel

package faulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/host/sysmon"
	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/topology"
)

const (
	vip        = "10.0.0.100"
	vip6       = "fd00::100"
	ledgerPort = 81 // the service that clients edit; its real servers do not exist
	diskSize   = 32 << 20
)

// The modes of the election.
const (
	leaseMode    = "lease"
	priorityMode = "priority"
)

// cluster is the system under test.
type cluster struct {
	shape
	t        testing.TB
	ctx      context.Context // ends with the test
	programs string          // under test
	world    *topology.World
	log      *timeline
	traffic  *traffic
	clients  *clients

	members   []*host // nodes that should be running, including those in leaving
	voters    []*host // according to the files
	spares    []*host // switched off
	leaving   []*host // to be shut down when the new voters are in force
	agentless []*host // servers of the crowd
	edited    int     // position in the timeline at which the files got the new voters

	roster     atomic.Pointer[[]*host] // the directors among the members, for other goroutines
	targets    atomic.Pointer[[]*host] // the directors that clients use
	watches    map[string]*watch       // by VIP
	moving     atomic.Bool             // clients move the VIPs between groups
	commands   sync.WaitGroup          // commands of the operator that are still running
	repairs    []func()                // undo the faults of this round
	exposed    []exposure              // to the faults of this round
	roundBegan time.Duration
	drained    *drain               // in this round, or nil
	pinned     map[netip.Addr]*host // the servers of persistent clients
}

// shape is the configuration of a cluster.
type shape struct {
	layout
	mode, lease string
	groups      []string
	tunnelled   int        // index of the service that starts with a tunnel
	forwarding  forwarding // of that service
	former      string     // the directory of the programs with which the daemons start, if they are upgraded later
	// longestLease is also the minimum duration of a reboot. A real voter waits for its former grants from the start of its new clock, which
	// the hosts here do not get. If it is 0, the files set neither lease nor longest_lease.
	longestLease time.Duration
	persistent   bool // there is a persistent service
	living       bool // there are services for the crowd
	keeps        bool // without_majority: keep
	agentsDrain  bool // when they stop
	hooks        bool // directors log their roles with a hook
	native       bool // the hosts share the kernel and the CPUs of this machine
	noSpares     bool // two directors and three servers are enough
	uplinks      int  // further networks of all hosts: 10.1.0.0/24 on eth1, and so on
	fillers      []filler

	release      string // the directory of the programs under test, instead of -programs
	extraServers int    // further spare hosts for real servers
	distributes  bool   // the hosts of directors run distributors instead
	defaultTCP   bool   // retransmissions back off as on any host
}

// layout is the number of hosts of each kind.
type layout struct {
	directors    int
	servers      int // without a director
	votingAgents int
	shared       bool // each director is also a real server
}

// layouts lists the clusters that seeds select from, by mode.
var layouts = map[string][]layout{
	leaseMode: {
		{directors: 2, servers: 1, votingAgents: 1, shared: true},
		{directors: 2, servers: 2, votingAgents: 1},
		{directors: 3, servers: 2},
		{directors: 3, servers: 2, votingAgents: 2},
	},
	priorityMode: {
		{directors: 2, shared: true},
		{directors: 2, servers: 2},
		{directors: 3, servers: 2},
		{directors: 2, servers: 3},
	},
}

func shapeOf(mode string, seed uint64) shape {
	s := shape{layout: layouts[mode][seed%4], mode: mode, lease: "default", groups: []string{"blue", "green"}, longestLease: 2 * time.Second}
	s.tunnelled, s.forwarding = int(seed%7%3), forwardings[1+seed/4%3]
	if seed%3 == 0 {
		s.groups = []string{"green"}
	}
	if seed%5 == 0 {
		s.lease = "1s"
	}
	if *tableSize > 100_000 || listsSlowly() { // each director may list it with half a CPU, but all hosts share one
		s.lease = "2s"
	}
	return s
}

// newNetwork returns a cluster whose hosts are all switched off.
func newNetwork(t testing.TB, s shape) *cluster {
	c := &cluster{shape: s, t: t, ctx: t.Context(), log: &timeline{start: probe.Now()}, watches: map[string]*watch{}}
	sysmon.Calm(os.Getpid())
	c.clients = &clients{c: c, source: sourceWriter{c: c}}
	c.traffic = newTraffic(c)
	var err error
	c.programs, err = filepath.Abs(cmp.Or(s.release, *programs))
	c.must(err)
	c.build()
	t.Cleanup(func() {
		c.clients.running.Wait()
		c.commands.Wait()
		c.traffic.close()
		if !*printAll && t.Failed() {
			fmt.Println(strings.Join(c.log.recent(), "\n"))
		}
	})
	return c
}

// startDaemons boots the hosts of the layout, and applies the first specification.
func (c *cluster) startDaemons(specification string) {
	s, key := c.shape, c.newKey()
	var hosts []*host
	for i := range s.layout.directors + s.layout.servers {
		hosts = append(hosts, c.takeSpare(i < s.layout.directors))
	}
	c.voters = slices.Clone(hosts[:s.layout.directors+s.votingAgents])
	for _, h := range hosts {
		c.install(h, key)
	}
	c.setMembers(c.members)
	c.t.Logf("mode %s, voters %v, members %v, groups %v, lease %s", c.mode, c.voters, c.members, c.groups, c.lease)
	c.watchARP(vip, 40*time.Millisecond)
	c.awaitSetup("the first specification", func(context.Context) error {
		if status, text := c.members[0].drover(specification, "apply", "-f", "-"); status != 0 {
			return errors.New(text)
		}
		return nil
	})
}

// newCluster starts the daemons, and waits until they serve the initial specification.
func newCluster(t *testing.T, s shape) *cluster {
	c := newNetwork(t, s)
	if s.living {
		c.startAgentless()
	}
	c.watchARP(vip6, 100*time.Millisecond)
	c.watchARP(sourceVIP, 40*time.Millisecond)
	c.startDaemons(c.initialSpec())
	c.awaitSetup("the first source", func(context.Context) error { return c.clients.source.write(c.members[0]) })
	c.awaitSetup("convergence", c.clients.checkConverged)
	c.awaitSetup("service", c.checkService)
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
	networks := []topology.Network{{Name: "lan"}}
	for n := 1; n <= c.uplinks; n++ {
		networks = append(networks, topology.Network{Name: fmt.Sprint("uplink", n)})
	}
	all := []string{"d1", "d2", "d3", "d4", "d5", "web1", "web2", "web3", "web4", "client", "observer"}
	if c.living {
		all = append(all, agentless...)
	}
	for i := range c.extraServers {
		all = append(all, fmt.Sprint("app", i+1))
	}
	for i, name := range all {
		if c.noSpares && slices.Contains([]string{"d3", "d4", "d5", "web4"}, name) {
			continue
		}
		address := netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
		address6 := netip.MustParseAddr(fmt.Sprint("fd00::", i+1))
		cable := topology.Interface{Network: "lan", Addresses: []netip.Prefix{netip.PrefixFrom(address, 16), netip.PrefixFrom(address6, 64)}}
		cables := []topology.Interface{cable}
		for n := 1; n <= c.uplinks; n++ {
			prefix := netip.PrefixFrom(onLink(address, n), 24)
			cables = append(cables, topology.Interface{Network: networks[n].Name, Addresses: []netip.Prefix{prefix}})
		}
		machines = append(machines, topology.Host{Name: name, Interfaces: cables})
		if name != "client" && name != "observer" && !slices.Contains(agentless, name) {
			c.spares = append(c.spares, &host{c: c, name: name, address: address, address6: address6, director: name[0] == 'd',
				dir: filepath.Join(dir, name), programs: cmp.Or(c.former, c.programs)})
		}
	}
	c.world, err = topology.New(networks, machines, dir)
	c.must(err)
	c.t.Cleanup(c.world.Close)
	c.must(c.client().Do(c.shortenRetransmissions))
	cgroups := c.mountCgroups(dir)
	for _, h := range c.spares {
		h.machine = c.world.Machine(h.name)
		h.nodes = []*host{h}
		if h.director && c.shared {
			h.addAgent()
		}
		for _, node := range h.nodes {
			node.cgroup = c.newCgroup(filepath.Join(cgroups, filepath.Base(dir)+"-"+node.name))
		}
		c.must(c.world.PowerOff(h.name))
		h.api, err = api.NewClient(h.path("socket"))
		c.must(err)
		c.must(os.Mkdir(h.path("etc"), 0o755))
		c.must(os.Mkdir(h.path("disk"), 0o700))
		c.must(unix.Mount("tmpfs", h.path("disk"), "tmpfs", 0, fmt.Sprint("mode=700,size=", diskSize)))
		c.t.Cleanup(func() {
			h.closeListeners()
			_ = unix.Unmount(h.path("disk"), unix.MNT_DETACH)
		})
	}
}

// onLink returns the address of a host on its nth interface, given the one on eth0.
func onLink(a netip.Addr, n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n), 0, a.As4()[3]})
}

func (c *cluster) mountCgroups(dir string) (root string) {
	root = filepath.Join(dir, "cgroups")
	c.must(os.Mkdir(root, 0o755))
	c.must(unix.Mount("none", root, "cgroup2", 0, ""))
	c.t.Cleanup(func() { _ = unix.Unmount(root, unix.MNT_DETACH) })
	if !c.native {
		c.must(os.WriteFile(filepath.Join(root, "cgroup.subtree_control"), []byte("+cpu"), 0))
	}
	return root
}

// newCgroup returns a control group for one daemon, like that of its systemd unit. Daemons raise their priority as in production, but all
// machines share one CPU: without control groups, they would starve each other, the test, its commands and the threads of the kernel.
func (c *cluster) newCgroup(path string) *os.File {
	c.must(os.MkdirAll(path, 0o755))
	if !c.native {
		c.must(os.WriteFile(filepath.Join(path, "cpu.weight"), []byte("300"), 0)) // a thread of the test has 100
	}
	dir, err := os.Open(path)
	c.must(err)
	c.t.Cleanup(func() {
		_ = dir.Close()
		_ = os.Remove(path)
	})
	return dir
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
	c.members = append(c.members, h.nodes...)
	return h
}

// install boots a host with an empty disk, and starts its daemons.
func (c *cluster) install(h *host, key []byte) {
	h.eraseDisk()
	c.must(os.WriteFile(h.path("etc/cluster.key"), key, 0o600))
	for _, node := range h.nodes {
		node.configure()
	}
	h.boot()
}

func (c *cluster) setMembers(members []*host) {
	c.members = members
	directors := c.directors()
	c.roster.Store(&directors)
	c.targets.Store(&directors)
}

func (c *cluster) directors() []*host {
	return slices.DeleteFunc(slices.Clone(c.members), func(h *host) bool { return !h.director })
}

// servers returns the members of the pool.
func (c *cluster) servers() []*host {
	return slices.DeleteFunc(slices.Clone(c.members), func(h *host) bool { return h.director })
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
