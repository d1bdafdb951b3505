//go:build soak && kernel

package directtest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/lab/topology"
)

var (
	programs = flag.String("programs", "../../build", "the directory with the programs")
	former   = flag.String("former", "", "the directory with the agent of an earlier version")
)

var (
	distributors = []string{"l1", "l2"}
	servers      = []string{"s1", "s2"}
	numbers      = map[string]int{"router": 1, "d1": 5, "d2": 6, "witness": 7, "l1": 11, "l2": 12, "s1": 21, "s2": 22}
	vip4, vip6   = netip.MustParseAddrPort("10.0.0.100:443"), netip.MustParseAddrPort("[fd00::100]:443")
)

const specification = `
vips: [10.0.0.100, "fd00::100"]
services:
  - {name: v4, address: 10.0.0.100, port: 443, pool: front, scheduler: rr, checks: {type: tcp, timeout: 5s}, health: {on_fail: weight_0}}
  - {name: v6, address: "fd00::100", port: 443, pool: front, scheduler: rr}
  - {name: limited, address: 10.0.0.100, port: 444, pool: front, scheduler: sh}
`

const distributorFile = `
distributor: {threads: 1, access_log: {path: $dir/$host.log}}
http: {listen: "127.0.0.1:9100"}
listeners:
  - {address: "::", port: 443, protocol: tls}
  - {address: 0.0.0.0, port: 444, protocol: tls, max_connections_per_client: 2}
pools:
  - &pool {name: v4, port: 7000, return: direct, connect_timeout: 20s, max_fails: 0,
      real_servers: [{name: s1, address: 10.0.0.21}, {name: s2, address: 10.0.0.22}]}
  - {<<: *pool, name: v6, real_servers: ["fd00::21", "fd00::22"]}
  - {<<: *pool, name: proxied, port: 7001, send_proxy: v1}
  - {<<: *pool, name: checked, close_when_down: true, checks: {type: tcp, port: 7002, interval: 1s}}
  - {<<: *pool, name: nginx4, port: 8443, real_servers: [10.0.0.21]}
  - {<<: *pool, name: nginx6, port: 8443, real_servers: ["fd00::21"]}
  - {<<: *pool, name: agentless, real_servers: [10.0.0.1]}
  - {<<: *pool, name: routed, real_servers: [192.0.2.2]}
routes:
  - {server_name: idle.test, pool: v4, timeouts: {tunnel: 3s}}
  - {server_name: v4.test, pool: v4}
  - {server_name: v6.test, pool: v6}
  - {server_name: proxied.test, pool: proxied}
  - {server_name: checked.test, pool: checked}
  - {server_name: nginx4.test, pool: nginx4}
  - {server_name: nginx6.test, pool: nginx6}
  - {server_name: agentless.test, pool: agentless}
  - {server_name: routed.test, pool: routed}
`

// site is a client behind a router, two directors with a witness, two distributors and two servers.
type site struct {
	t, top    *testing.T // of the current step, and of the site
	world     *topology.World
	dir       string
	outdated  []string
	processes map[string]*daemontest.Process // by host and program, such as "l1/distributor"

	serverConnections atomic.Int64 // open ones
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// newSite starts a site. The daemons in outdated run in the former version until their restart.
func newSite(t *testing.T, outdated ...string) *site {
	s := &site{t: t, top: t, dir: t.TempDir(), processes: map[string]*daemontest.Process{}, outdated: outdated}
	s.buildNetwork()
	s.on("router", "$drover keys generate $dir/key")
	for _, h := range append(servers, "router", "client") {
		s.serve(h)
	}
	for _, name := range []string{"d1/director", "d2/director", "witness/realserver", "l1/realserver", "l2/realserver",
		"s1/realserver", "s2/realserver", "l1/distributor", "l2/distributor"} {
		s.start(name)
	}
	s.write("spec.yaml", specification)
	s.on("d1", "for i in $(seq 60); do $drover apply -f $dir/spec.yaml && exit; sleep 1; done; exit 1")
	s.awaitSplicing()
	return s
}

func (s *site) buildNetwork() {
	prefixes := func(list ...string) (out []netip.Prefix) {
		for _, p := range list {
			out = append(out, netip.MustParsePrefix(p))
		}
		return out
	}
	outside := func(n int) topology.Interface {
		return topology.Interface{Network: "out", Addresses: prefixes(fmt.Sprintf("192.0.2.%d/24", n), fmt.Sprintf("fd01::%d/64", n))}
	}
	gateways := func(v4, v6 string) []netip.Addr {
		return []netip.Addr{netip.MustParseAddr(v4), netip.MustParseAddr(v6)}
	}
	hosts := []topology.Host{{Name: "client", Interfaces: []topology.Interface{outside(2)}, Gateways: gateways("192.0.2.1", "fd01::1")}}
	for name, n := range numbers {
		h := topology.Host{Name: name, Gateways: gateways("10.0.0.1", "fd00::1"),
			Interfaces: []topology.Interface{{Network: "lan", Addresses: prefixes(fmt.Sprintf("10.0.0.%d/24", n), fmt.Sprintf("fd00::%d/64", n))}}}
		if name == "router" {
			h.Interfaces, h.Gateways = append(h.Interfaces, outside(1)), nil
			h.Sysctls = []topology.Sysctl{{Key: "net.ipv4.ip_forward", Value: "1"}, {Key: "net.ipv6.conf.all.forwarding", Value: "1"}}
		}
		hosts = append(hosts, h)
	}
	var err error
	s.world, err = topology.New([]topology.Network{{Name: "lan", Subnets: prefixes("10.0.0.0/24", "fd00::/64")},
		{Name: "out", Subnets: prefixes("192.0.2.0/24", "fd01::/64")}}, hosts, s.dir)
	s.must(err)
	s.t.Cleanup(s.world.Close)
}

func (s *site) program(name string) string {
	path, err := filepath.Abs(filepath.Join(*programs, name))
	s.must(err)
	return path
}

// on runs a shell script on a host, and returns its output.
func (s *site) on(host, script string) string {
	s.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = append(os.Environ(), "dir="+s.dir, "drover="+s.program("drover"))
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	err := s.world.Machine(host).Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		s.t.Fatalf("%s: %s: %v\n%s", host, script, err, &out)
	}
	return out.String()
}

func (s *site) write(name, content string) string {
	path := filepath.Join(s.dir, name)
	s.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// start starts a daemon, such as "l1/distributor", and waits until it serves. Distributors have only the capability of their unit.
func (s *site) start(name string) {
	host, program, _ := strings.Cut(name, "/")
	file := fmt.Sprintf("cluster: {name: %s, address: 10.0.0.%d, key_file: $dir/key, lease: 3s, voters: [{name: d1, address: 10.0.0.5}, "+
		"{name: d2, address: 10.0.0.6}, {name: witness, address: 10.0.0.7, director: false}]}\n", host, numbers[host])
	command := []string{s.program("drover-" + program)}
	if slices.Contains(s.outdated, name) && s.processes[name] == nil {
		command[0] = filepath.Join(*former, "drover-"+program)
	}
	switch {
	case program == "director":
		file += "director: {interface: eth0}"
	case program == "distributor":
		file, command = distributorFile, append([]string{"setpriv", "--bounding-set=-all,+net_bind_service"}, command...)
	case host[0] == 'l':
		file += "pool: front\ndrain: 2s"
	case host[0] == 's':
		file += "pool: back"
	}
	path := s.write(host+"-"+program+".yaml", strings.NewReplacer("$dir", s.dir, "$host", host).Replace(file))
	cmd := exec.Command(command[0], append(command[1:], "--config", path)...)
	s.processes[name] = daemontest.Start(s.top, cmd, s.world.Machine(host).Start)
	if program == "distributor" {
		s.processes[name].Ready()
	}
}

func (s *site) status(host string) (d api.Distributor) {
	c := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", s.socket(host))
		}}}
	r, err := c.Get("http://distributor/v1/status")
	if err == nil {
		defer r.Body.Close()
		_ = json.NewDecoder(r.Body).Decode(&d)
	}
	return d
}

// counts returns the sums of all distributors for some pools, or for all. active is what the balancers count.
func (s *site) counts(pools ...string) (sum api.DirectReturn, active int) {
	sum.Relayed = map[string]uint64{}
	selected := func(name string) bool {
		return len(pools) == 0 || strings.Contains(" "+strings.Join(pools, " ")+" ", " "+name+" ")
	}
	for _, h := range distributors {
		st := s.status(h)
		for _, d := range st.DirectReturn {
			if selected(d.Pool) {
				sum.Open, sum.Direct = sum.Open+d.Open, sum.Direct+d.Direct
				for why, n := range d.Relayed {
					sum.Relayed[why] += n
				}
			}
		}
		for _, p := range st.Pools {
			for i := 0; selected(p.Name) && i < len(p.Servers); i++ {
				active += p.Servers[i].Active
			}
		}
	}
	return sum, active
}

func (s *site) direct(pools ...string) uint64 {
	sum, _ := s.counts(pools...)
	return sum.Direct
}

func (s *site) until(condition string, holds func() bool) {
	s.t.Helper()
	polltest.Until(s.t, condition, func() bool {
		ok := holds()
		if !ok {
			time.Sleep(100 * time.Millisecond)
		}
		return ok
	})
}

// awaitOpen waits until the distributors count exactly n connections, all of them spliced.
func (s *site) awaitOpen(n int) {
	s.t.Helper()
	s.until(fmt.Sprint(n, " connections are open"), func() bool {
		sum, active := s.counts()
		return int(sum.Open) == n && active == n
	})
}

// awaitSplicing waits until both distributors splice connections of both families to both servers.
func (s *site) awaitSplicing() {
	s.t.Helper()
	var opened []*conn // they stay open, because leastconn would otherwise never choose the busier server
	defer func() { closeAll(opened) }()
	for _, name := range []string{"v4", "v6"} {
		seen := map[string]bool{}
		defer func() {
			if s.t.Failed() {
				sum, _ := s.counts()
				s.t.Log(sum, seen)
			}
		}()
		s.until("all paths of "+name+" are spliced", func() bool {
			before := s.direct()
			c, err := s.open(name, 2*time.Second)
			if err == nil {
				seen[c.path] = seen[c.path] || s.direct() > before
				opened = append(opened, c)
			}
			n := 0
			for _, spliced := range seen {
				if spliced {
					n++
				}
			}
			return n == len(distributors)*len(servers)
		})
	}
}

// socket returns the path of a distributor's socket, through the mount namespace of its host.
func (s *site) socket(host string) string {
	return filepath.Join(s.world.Machine(host).Namespaces()["mnt"], "../../root", distconf.DefaultSocket)
}
