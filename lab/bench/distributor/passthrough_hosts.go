package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/lab/topology"
)

// hosts are a client, a proxy and a server in network namespaces, each with a link to the other two. Every host receives on kernel
// threads of its own, so that the kernel's work can be attributed to it.
type hosts struct {
	*rig
	home      string // their own directory
	world     *topology.World
	receivers map[string][]int // IDs of those threads, by host
	processes []*os.Process
}

const passthroughVIP = "10.9.0.1"

// setup has the commands for each host. $NAME is the ID of a host's thread.
var setup = [][2]string{
	{"proxy", `ip link add client type veth peer name proxy netns $client; ip link add server type veth peer name proxy netns $server
		ip address add 10.1.0.1/24 dev client; ip address add 10.2.0.1/24 dev server`},
	{"server", `ip link add client type veth peer name server netns $client
		ip address add 10.2.0.2/24 dev proxy; ip address add 10.3.0.2/24 dev client`},
	{"client", `ip address add 10.1.0.2/24 dev proxy; ip address add 10.3.0.1/24 dev server`},
	{"", `for link in client proxy server; do [ ! -e /sys/class/net/$link ] || ip link set $link up; done
		cd /proc/sys/net/ipv4; echo ` + congestionControl + ` > tcp_congestion_control; for f in conf/*/rp_filter; do echo 0 > $f; done`},
	{"server", `ip route add 10.1.0.2 via 10.3.0.1`},
	{"client", `ip route add ` + passthroughVIP + ` via 10.1.0.1; echo 1 > /sys/class/net/proxy/queues/rx-0/rps_cpus`},
}

func (r *rig) newHosts() (_ *hosts, err error) {
	h := &hosts{rig: r, receivers: map[string][]int{}}
	h.home, err = os.MkdirTemp(r.dir, "passthrough")
	if err != nil {
		return nil, err
	}
	h.world, err = topology.New(nil, []topology.Host{{Name: "client"}, {Name: "proxy"}, {Name: "server"}}, h.home)
	if err != nil {
		return nil, err
	}
	for _, step := range setup {
		for _, m := range h.world.Machines() {
			if step[0] == "" || step[0] == m.Name {
				err = errors.Join(err, h.shell(m.Name, step[1]))
			}
		}
	}
	for _, link := range [][2]string{{"proxy", "client"}, {"proxy", "server"}, {"server", "proxy"}, {"client", "server"}} {
		err = errors.Join(err, h.receiveOnThread(link[0], link[1]))
	}
	err = errors.Join(err, h.world.Machine("proxy").Do(func() error { return unix.SchedSetaffinity(0, &r.cpus.proxy) }))
	if err != nil {
		h.close()
	}
	return h, err
}

func (h *hosts) close() {
	for _, p := range slices.Backward(h.processes) {
		end(p)
	}
	h.world.Close()
}

func (h *hosts) shell(host, script string) error {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Stderr, cmd.Env = h.stderr, os.Environ()
	for _, m := range h.world.Machines() {
		cmd.Env = append(cmd.Env, m.Name+"="+filepath.Base(filepath.Join(m.Namespaces()["net"], "../..")))
	}
	if err := h.world.Machine(host).Start(cmd); err != nil {
		return err
	}
	return cmd.Wait()
}

// setFeature sets an offload of an interface, as ethtool -K does.
func (h *hosts) setFeature(host, link string, command, value uint32) error {
	return h.world.Machine(host).Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(fd) }()
		request := struct {
			name [unix.IFNAMSIZ]byte
			data *[2]uint32
			_    [16]byte
		}{data: &[2]uint32{command, value}}
		copy(request.name[:], link)
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
			return fmt.Errorf("failed to set an offload of %s/%s: %w", host, link, errno)
		}
		return nil
	})
}

// receiveOnThread makes a host receive from a peer as from a network card: segments of the MTU, which a thread merges again.
func (h *hosts) receiveOnThread(host, peer string) error {
	before := receiveThreads()
	err := errors.Join(h.setFeature(peer, host, unix.ETHTOOL_STSO, 0), h.setFeature(host, peer, unix.ETHTOOL_SGRO, 1),
		h.shell(host, "echo 1 > /sys/class/net/"+peer+"/threaded"))
	added := slices.DeleteFunc(receiveThreads(), func(id int) bool { return slices.Contains(before, id) })
	if err != nil || len(added) == 0 {
		return errors.Join(errors.New("failed to start a receive thread, which needs Linux 5.13"), err)
	}
	cpus := &h.cpus.load
	if host == "proxy" {
		cpus = &h.cpus.proxy
	}
	for _, id := range added {
		err = errors.Join(err, unix.SchedSetaffinity(id, cpus))
	}
	h.receivers[host] = append(h.receivers[host], added...)
	return err
}

func receiveThreads() (ids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/comm") // only fails for malformed patterns
	for _, f := range files {
		if name, _ := os.ReadFile(f); strings.HasPrefix(string(name), "napi/") {
			id, _ := strconv.Atoi(filepath.Base(filepath.Dir(f)))
			ids = append(ids, id)
		}
	}
	return ids
}

// start starts a program on a host. Its last argument is a file with the configuration.
func (h *hosts) start(host, config string, command ...string) (pid int, err error) {
	file := filepath.Join(h.home, fmt.Sprint(len(h.processes)), "conf")
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(config), 0o644)); err != nil {
		return 0, err
	}
	program, err := exec.LookPath(command[0])
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return 0, err
	}
	cmd := exec.Command(program, append(command[1:], file)...)
	cmd.Stderr, cmd.SysProcAttr = h.stderr, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := h.world.Machine(host).Start(cmd); err != nil {
		return 0, err
	}
	h.processes = append(h.processes, cmd.Process)
	return cmd.Process.Pid, nil
}

// announceVIP runs a node that announces the VIP for the pool front, until ctx ends. A director would need IPVS, and its cost is not the
// proxy's.
func (h *hosts) announceVIP(ctx context.Context, keyFile string) error {
	key, err := keyring.Generate()
	if err != nil {
		return err
	}
	if err := os.WriteFile(keyFile, []byte(key+"\n"), 0o600); err != nil {
		return err
	}
	node, err := cluster.New(cluster.Options{Name: "director", Role: cluster.Director, Label: "bench", KeyFile: keyFile,
		Bind: netip.MustParseAddrPort("10.2.0.2:7947"), Timing: cluster.QuietTiming()})
	if err != nil {
		return err
	}
	if err := h.world.Machine("server").Do(node.Listen); err != nil {
		return err
	}
	go func() { _ = node.Run(ctx) }() // if it fails, no connection is spliced
	return gossip.DirectorRecord.Publish(node, gossip.Director{Spec: gossip.Spec{Hash: "none"},
		Pools: map[string][]netip.Addr{"front": {netip.MustParseAddr(passthroughVIP)}}})
}
