package topology

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
)

// Network is a layer-2 network, implemented as a bridge.
type Network struct {
	Name    string // 1..11 characters
	Subnets []netip.Prefix
}

// Interface is the connection of a host to a network. Interfaces are called eth0, eth1, ... in order.
type Interface struct {
	Network   string
	Addresses []netip.Prefix // address with the prefix length of the subnet
}

// Sysctl is a kernel setting of a host, in dotted notation.
type Sysctl struct{ Key, Value string }

// Host is the configuration of a host.
type Host struct {
	Name       string // 1..11 characters; also its host name
	Interfaces []Interface
	Gateways   []netip.Addr // default routes
	Sysctls    []Sysctl
}

// Impairment adds faults to packets (tc-netem(8)); the zero value adds none.
type Impairment struct {
	Loss, Duplicate float64 // percent
	Delay, Jitter   time.Duration
	Rate            uint64 // bandwidth in bits per second; 0: unlimited
}

// World is a set of running hosts.
type World struct {
	sw        *Machine
	machines  map[string]*Machine
	order     []*Machine
	networks  []Network
	names     map[string][]netip.Addr // addresses of the hosts, for /etc/hosts
	separated map[[2]string]bool      // pairs from, to
	watch     *watch                  // nil until WatchAddresses
}

// Machine is a running host.
type Machine struct {
	Name  string
	Dir   string // the host's own directory, in the file system of the lab
	MACs  []net.HardwareAddr
	Host  Host
	index int
	links sync.Map // int -> string: interfaces by index

	mu  sync.RWMutex // guards the following fields; held for reading during each call
	do  chan call    // nil while the host is off
	tid int
}

// ErrOff is returned if the host is switched off.
var ErrOff = errors.New("the host is switched off")

type call struct {
	fn   func() error
	done chan error
}

// opTimeout is the timeout of each netlink operation.
const opTimeout = 10 * time.Second

// New builds the networks and hosts below dir, an existing directory. The caller must close the World.
func New(networks []Network, hosts []Host, dir string) (*World, error) {
	w := &World{machines: map[string]*Machine{}, networks: networks, names: map[string][]netip.Addr{}, separated: map[[2]string]bool{}}
	var err error
	if w.sw, err = newMachine(Host{Name: "switch"}, 0, dir, nil); err != nil {
		return nil, fmt.Errorf("failed to create the switch: %w", err)
	}
	ok := false
	defer func() {
		if !ok {
			w.Close()
		}
	}()
	if err := w.sw.Do(func() error { return makeBridges(networks) }); err != nil {
		return nil, err
	}
	for _, h := range hosts {
		for _, i := range h.Interfaces {
			for _, a := range i.Addresses {
				w.names[h.Name] = append(w.names[h.Name], a.Addr())
			}
		}
	}
	for i, h := range hosts {
		m, err := newMachine(h, i+1, dir, w.names)
		if err != nil {
			return nil, fmt.Errorf("failed to create host %q: %w", h.Name, err)
		}
		w.machines[h.Name] = m
		w.order = append(w.order, m)
		for _, ifc := range h.Interfaces {
			netIndex := slices.IndexFunc(networks, func(n Network) bool { return n.Name == ifc.Network })
			m.MACs = append(m.MACs, net.HardwareAddr{0x02, 0x00, byte(netIndex), 0x00, byte(m.index >> 8), byte(m.index)})
		}
		if err := w.connect(m); err != nil {
			return nil, err
		}
	}
	ok = true
	return w, nil
}

// connect connects all cables of a host and configures it.
func (w *World) connect(m *Machine) error {
	for n, ifc := range m.Host.Interfaces {
		if err := w.plug(m, n, ifc); err != nil {
			return fmt.Errorf("failed to connect %s/eth%d to %s: %w", m.Name, n, ifc.Network, err)
		}
	}
	if err := m.Do(m.configure); err != nil {
		return fmt.Errorf("failed to configure host %q: %w", m.Name, err)
	}
	return nil
}

// PowerOff simulates a power failure of a host: it removes first its cables, and then the state of its kernel. The caller must kill the
// host's processes immediately afterwards, because a process keeps its namespaces.
func (w *World) PowerOff(host string) error {
	ports, err := w.ports(host, "")
	if err != nil {
		return err
	}
	m := w.machines[host]
	if !m.On() {
		return ErrOff
	}
	err = w.sw.Do(func() error {
		for _, p := range ports {
			l, err := netlink.LinkByName(p)
			if err != nil {
				return fmt.Errorf("failed to find the switch port %q: %w", p, err)
			}
			if err := netlink.LinkDel(l); err != nil {
				return fmt.Errorf("failed to remove the switch port %q: %w", p, err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if w.watch != nil {
		w.watch.forget(host)
	}
	m.shut()
	return nil
}

// PowerOn boots a host that was switched off, with a new kernel state that only has the configured addresses, routes and settings. Its
// directory is its disk and is kept. Its cables are connected and without faults; separated hosts remain separated.
func (w *World) PowerOn(host string) error {
	m := w.machines[host]
	if m == nil {
		return fmt.Errorf("no host %q", host)
	}
	if m.On() {
		return errors.New("the host is already switched on")
	}
	if err := m.boot(w.names); err != nil {
		return fmt.Errorf("failed to boot host %q: %w", host, err)
	}
	if w.watch != nil {
		if err := w.watch.add(m); err != nil {
			return err
		}
	}
	if err := w.connect(m); err != nil {
		return err
	}
	for pair := range w.separated {
		if pair[1] != host {
			continue
		}
		if err := w.Separate(pair[0], pair[1]); err != nil {
			return err
		}
	}
	return nil
}

// Machine returns the host called name, or nil.
func (w *World) Machine(name string) *Machine { return w.machines[name] }

// Machines returns the hosts in the order of their description.
func (w *World) Machines() []*Machine { return w.order }

// Owner returns the name of the host with a hardware address, or "".
func (w *World) Owner(mac net.HardwareAddr) string {
	for _, m := range w.order {
		for _, a := range m.MACs {
			if a.String() == mac.String() {
				return m.Name
			}
		}
	}
	return ""
}

// Close removes the hosts. Their processes must have ended.
func (w *World) Close() {
	if w.watch != nil {
		w.watch.close()
	}
	for _, m := range append(w.order, w.sw) {
		if m != nil {
			m.shut()
		}
	}
}

func newMachine(h Host, index int, dir string, names map[string][]netip.Addr) (*Machine, error) {
	m := &Machine{Name: h.Name, Host: h, index: index, Dir: filepath.Join(dir, h.Name)}
	if err := os.MkdirAll(m.Dir, 0o755); err != nil {
		return nil, err
	}
	if err := m.boot(names); err != nil {
		return nil, err
	}
	return m, nil
}

// boot starts the thread of the host.
func (m *Machine) boot(names map[string][]netip.Addr) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	do, ready := make(chan call), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, and so do its namespaces
		err := m.enter(names)
		ready <- err
		if err != nil {
			return
		}
		for c := range do {
			c.done <- c.fn()
		}
	}()
	if err := <-ready; err != nil {
		return err
	}
	m.do = do
	return nil
}

// shut ends the thread of the host.
func (m *Machine) shut() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.do != nil {
		close(m.do)
		m.do = nil
	}
}

// On reports whether the host is switched on.
func (m *Machine) On() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.do != nil
}

// enter creates namespaces for the calling thread, with their own /run, /sys and /etc/hosts.
func (m *Machine) enter(names map[string][]netip.Addr) error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC); err != nil {
		if errors.Is(err, unix.EPERM) {
			return fmt.Errorf("failed to create namespaces: %w: needs root (CAP_SYS_ADMIN)", err)
		}
		return fmt.Errorf("failed to create namespaces: %w", err)
	}
	m.tid = unix.Gettid()
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("failed to make the mounts private: %w", err)
	}
	if err := unix.Sethostname([]byte(m.Name)); err != nil {
		return err
	}
	// The directory of the lab may itself be below /run: keep it accessible.
	if err := unix.Mount("sysfs", "/sys", "sysfs", 0, ""); err != nil {
		return fmt.Errorf("failed to mount /sys: %w", err)
	}
	_ = unix.Mount("bpf", "/sys/fs/bpf", "bpf", 0, "mode=700") // as systemd does; a user namespace may not, and only direct return needs it
	hosts := filepath.Join(m.Dir, ".hosts")
	var b strings.Builder
	b.WriteString("127.0.0.1 localhost\n::1 localhost\n")
	for name, addrs := range names {
		for _, a := range addrs {
			fmt.Fprintf(&b, "%s %s\n", a, name)
		}
	}
	if err := os.WriteFile(hosts, []byte(b.String()), 0o644); err != nil {
		return err
	}
	if err := unix.Mount(hosts, "/etc/hosts", "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("failed to mount /etc/hosts: %w", err)
	}
	run := filepath.Join(m.Dir, ".run")
	if err := os.MkdirAll(run, 0o755); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", run, "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("failed to mount /run: %w", err)
	}
	// The lab's own programs remain accessible below /run.
	const own = "/run/drover-lab"
	if _, err := os.Stat(own); err == nil {
		if err := os.MkdirAll(run+"/drover-lab", 0o755); err != nil {
			return err
		}
		if err := unix.Mount(own, run+"/drover-lab", "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return fmt.Errorf("failed to mount %s: %w", own, err)
		}
	}
	if err := os.MkdirAll(run+"/lock", 0o755); err != nil {
		return err
	}
	if err := unix.Mount(run, "/run", "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("failed to mount /run: %w", err)
	}
	if err := m.mountState(); err != nil {
		return fmt.Errorf("failed to mount the host's %s: %w", stateDir, err)
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return fmt.Errorf("failed to find lo: %w", err)
	}
	return netlink.LinkSetUp(lo)
}

// stateDir has the persistent state of Drover's daemons by default.
const stateDir = "/var/lib/drover"

// mountState gives the host a [stateDir] of its own that survives a power failure, as a disk does. Otherwise it would continue with the votes, delays and
// specifications of other hosts and earlier labs.
func (m *Machine) mountState() error {
	own := filepath.Join(m.Dir, ".state")
	for _, d := range []string{own, stateDir} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			return err
		}
	}
	return unix.Mount(own, stateDir, "", unix.MS_BIND, "")
}

// Do runs fn on the host's thread, one call at a time. Sockets and processes that fn creates belong to the host. fn must not block for long.
func (m *Machine) Do(fn func() error) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.do == nil {
		return fmt.Errorf("%s: %w", m.Name, ErrOff)
	}
	c := call{fn: fn, done: make(chan error, 1)}
	m.do <- c
	return <-c.done
}

// Start starts cmd on the host. The default working directory is the host's directory.
func (m *Machine) Start(cmd *exec.Cmd) error {
	if cmd.Dir == "" {
		cmd.Dir = m.Dir
	}
	return m.Do(cmd.Start)
}

// Namespaces returns the files for entering the host with setns(2): network, mounts, host name.
func (m *Machine) Namespaces() map[string]string {
	out := map[string]string{}
	for _, n := range []string{"net", "mnt", "uts", "ipc"} {
		out[n] = fmt.Sprintf("/proc/%d/task/%d/ns/%s", os.Getpid(), m.tid, n)
	}
	return out
}

func makeBridges(networks []Network) error {
	for _, n := range networks {
		off := false
		br := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridgeName(n.Name)}, MulticastSnooping: &off}
		if err := netlink.LinkAdd(br); err != nil {
			return fmt.Errorf("failed to create the bridge of network %q: %w", n.Name, err)
		}
		// A switch has no addresses, and must not take part in neighbour discovery.
		_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+br.Name+"/disable_ipv6", []byte("1"), 0)
		if err := netlink.LinkSetUp(br); err != nil {
			return err
		}
	}
	return nil
}

func bridgeName(network string) string { return "br-" + network }

func portName(host string, n int) string { return fmt.Sprintf("%s-%d", host, n) }

// plug creates the cable of interface n on the switch, and then moves the host's end to the host.
func (w *World) plug(m *Machine, n int, ifc Interface) error {
	port := portName(m.Name, n)
	err := w.sw.Do(func() error {
		br, err := netlink.LinkByName(bridgeName(ifc.Network))
		if err != nil {
			return fmt.Errorf("failed to find network %q: %w", ifc.Network, err)
		}
		hostNS, err := netns.GetFromPath(m.Namespaces()["net"])
		if err != nil {
			return err
		}
		defer hostNS.Close()
		veth := &netlink.Veth{
			LinkAttrs:        netlink.LinkAttrs{Name: port},
			PeerName:         fmt.Sprintf("eth%d", n),
			PeerHardwareAddr: m.MACs[n],
			PeerNamespace:    netlink.NsFd(hostNS),
		}
		if err := netlink.LinkAdd(veth); err != nil {
			return err
		}
		_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+port+"/disable_ipv6", []byte("1"), 0)
		if err := netlink.LinkSetMaster(veth, br); err != nil {
			return err
		}
		return netlink.LinkSetUp(veth)
	})
	return err
}

// configure sets addresses, routes and sysctls. It runs on the host.
func (m *Machine) configure() error {
	// Addresses are usable immediately: duplicate address detection and router advertisements are off.
	for _, k := range []string{"net.ipv6.conf.default.accept_dad", "net.ipv6.conf.all.accept_dad", "net.ipv6.conf.default.accept_ra"} {
		_ = writeSysctl(k, "0")
	}
	for n, ifc := range m.Host.Interfaces {
		name := fmt.Sprintf("eth%d", n)
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		m.links.Store(link.Attrs().Index, name)
		_ = writeSysctl("net.ipv6.conf."+name+".accept_dad", "0")
		_ = writeSysctl("net.ipv6.conf."+name+".accept_ra", "0")
		if err := netlink.LinkSetUp(link); err != nil {
			return err
		}
		for _, p := range ifc.Addresses {
			a := &netlink.Addr{IPNet: &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}}
			if p.Addr().Is6() {
				a.Flags = unix.IFA_F_NODAD
			}
			if err := netlink.AddrAdd(link, a); err != nil {
				return fmt.Errorf("failed to add %s to %s: %w", p, name, err)
			}
		}
	}
	for _, s := range m.Host.Sysctls {
		if err := writeSysctl(s.Key, s.Value); err != nil {
			return err
		}
	}
	for _, g := range m.Host.Gateways {
		if err := netlink.RouteAdd(&netlink.Route{Gw: g.AsSlice()}); err != nil {
			return fmt.Errorf("failed to add the default route via %s: %w", g, err)
		}
	}
	return nil
}

func writeSysctl(key, value string) error {
	path := "/proc/sys/" + strings.ReplaceAll(key, ".", "/")
	if err := os.WriteFile(path, []byte(value), 0); err != nil {
		return fmt.Errorf("failed to set %s to %q: %w", key, value, err)
	}
	return nil
}

// ports returns the switch ports of a host, all of them if ifname is empty.
func (w *World) ports(host, ifname string) ([]string, error) {
	m := w.machines[host]
	if m == nil {
		return nil, fmt.Errorf("no host %q", host)
	}
	var out []string
	for n := range m.Host.Interfaces {
		if ifname == "" || ifname == fmt.Sprintf("eth%d", n) {
			out = append(out, portName(host, n))
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("host %q has no interface %q", host, ifname)
	}
	return out, nil
}

// each calls fn in the switch for each port of a host.
func (w *World) each(host, ifname string, fn func(netlink.Link) error) error {
	ports, err := w.ports(host, ifname)
	if err != nil {
		return err
	}
	return w.sw.Do(func() error {
		for _, p := range ports {
			l, err := netlink.LinkByName(p)
			if err != nil {
				return fmt.Errorf("failed to find the switch port %q: %w", p, err)
			}
			if err := fn(l); err != nil {
				return fmt.Errorf("failed to change the switch port %q: %w", p, err)
			}
		}
		return nil
	})
}

// Cut removes the carrier from a host's cable, or from all of them if ifname is empty.
func (w *World) Cut(host, ifname string) error {
	return w.each(host, ifname, func(l netlink.Link) error { return netlink.LinkSetDown(l) })
}

// Restore restores the carrier.
func (w *World) Restore(host, ifname string) error {
	return w.each(host, ifname, func(l netlink.Link) error { return netlink.LinkSetUp(l) })
}

// Impair adds faults to the packets of a host in both directions.
func (w *World) Impair(host, ifname string, im Impairment) error {
	ports, err := w.ports(host, ifname)
	if err != nil {
		return err
	}
	set := func(l netlink.Link) error { return setNetem(l, im) }
	if err := w.each(host, ifname, set); err != nil {
		return err
	}
	m := w.machines[host]
	return m.Do(func() error {
		for n := range m.Host.Interfaces {
			name := fmt.Sprintf("eth%d", n)
			if ifname != "" && ifname != name || len(ports) == 0 {
				continue
			}
			l, err := netlink.LinkByName(name)
			if err != nil {
				return err
			}
			if err := set(l); err != nil {
				return err
			}
		}
		return nil
	})
}

func setNetem(l netlink.Link, im Impairment) error {
	q := netlink.NewNetem(netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT},
		netlink.NetemQdiscAttrs{Loss: float32(im.Loss), Duplicate: float32(im.Duplicate), Limit: 10000,
			Latency: uint32(im.Delay.Microseconds()), Jitter: uint32(im.Jitter.Microseconds()), Rate64: im.Rate / 8})
	dropAll := &netlink.GenericQdisc{QdiscAttrs: q.QdiscAttrs, QdiscType: "blackhole"} // for kernels without netem
	if im == (Impairment{}) {
		for _, old := range []netlink.Qdisc{q, dropAll} {
			if err := netlink.QdiscDel(old); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
				return err
			}
		}
		return nil
	}
	err := netlink.QdiscReplace(q)
	if errors.Is(err, unix.ENOENT) && im.Loss >= 100 {
		return netlink.QdiscReplace(dropAll)
	}
	return err
}

// filterHandle identifies the filters for a pair of hosts, by the index of the sender.
func filterHandle(from *Machine) uint16 { return uint16(from.index) }

// Separate drops every frame from one host to another, broadcasts included.
func (w *World) Separate(from, to string) error {
	src := w.machines[from]
	if src == nil {
		return fmt.Errorf("no host %q", from)
	}
	w.separated[[2]string{from, to}] = true
	return w.each(to, "", func(l netlink.Link) error {
		if err := addClsact(l); err != nil {
			return err
		}
		for i, mac := range src.MACs {
			f := pairFilter(l, src, i)
			f.SrcMac = mac
			f.Actions = []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}}
			if err := netlink.FilterReplace(f); err != nil {
				return err
			}
		}
		return nil
	})
}

func addClsact(l netlink.Link) error {
	attrs := netlink.QdiscAttrs{LinkIndex: l.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}
	if err := netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: attrs}); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

// DropMulticast drops the packets of an IPv4 multicast group on their way to a host, until it is called with the zero Addr or the host is
// switched off.
func (w *World) DropMulticast(host string, group netip.Addr) error {
	return w.each(host, "", func(l netlink.Link) error {
		if err := addClsact(l); err != nil {
			return err
		}
		f := &netlink.Flower{FilterAttrs: netlink.FilterAttrs{LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_MIN_EGRESS,
			Priority: 1, Protocol: unix.ETH_P_IP, Handle: 1}} // the priorities of pairFilter start at 8
		if err := netlink.FilterDel(f); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
			return err
		}
		if !group.IsValid() {
			return nil
		}
		f.EthType, f.DestIP = unix.ETH_P_IP, group.AsSlice()
		f.Actions = []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}}
		return netlink.FilterAdd(f)
	})
}

func pairFilter(l netlink.Link, from *Machine, i int) *netlink.Flower {
	return &netlink.Flower{FilterAttrs: netlink.FilterAttrs{LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_MIN_EGRESS,
		Priority: filterHandle(from)*8 + uint16(i), Protocol: unix.ETH_P_ALL, Handle: 1}}
}

// Join reverts Separate.
func (w *World) Join(from, to string) error {
	src := w.machines[from]
	if src == nil {
		return fmt.Errorf("no host %q", from)
	}
	delete(w.separated, [2]string{from, to})
	return w.each(to, "", func(l netlink.Link) error {
		for i := range src.MACs {
			if err := netlink.FilterDel(pairFilter(l, src, i)); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
				return err
			}
		}
		return nil
	})
}

// Addresses returns the current addresses of a host by interface, including loopback.
func (m *Machine) Addresses(ctx context.Context) (map[string][]netip.Prefix, error) {
	out := map[string][]netip.Prefix{}
	err := m.Do(func() error {
		h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
		if err != nil {
			return err
		}
		defer h.Close()
		if err := h.SetSocketTimeout(opTimeout); err != nil {
			return err
		}
		links, err := dump.All(h.LinkList)
		if err != nil {
			return err
		}
		for _, l := range links {
			addrs, err := dump.All(func() ([]netlink.Addr, error) { return h.AddrList(l, netlink.FAMILY_ALL) })
			if err != nil {
				return err
			}
			for _, a := range addrs {
				ip, _ := netip.AddrFromSlice(a.IP)
				bits, _ := a.Mask.Size()
				out[l.Attrs().Name] = append(out[l.Attrs().Name], netip.PrefixFrom(ip.Unmap(), bits))
			}
		}
		return nil
	})
	return out, err
}
