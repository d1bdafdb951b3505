//go:build kernel

package health

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// kernelTable is IPVS in a new network namespace, whose host has the VIP and is each real server.
type kernelTable struct {
	testing.TB
	client *ipvs.Client
	have   plan.State
}

func newKernelTable(t testing.TB) *kernelTable {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and its namespace
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ns.Close() })
	const setup = "ip link set lo up && ip address add 192.0.2.10 dev lo && ip address add 10.0.0.0/16 dev lo"
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", setup).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c, err := ipvs.Dial(t.Context(), ipvs.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := ipvs.LoadScheduler(t.Context(), "wrr"); err != nil {
		t.Fatal(err)
	}
	return &kernelTable{TB: t, client: c}
}

// program makes the kernel's table equal to the wanted one, and returns the number of changes.
func (k *kernelTable) program(table *Table) int {
	want := table.Wanted()
	p := plan.Diff(want, k.have, plan.Owner(spec.OwnAll, nil))
	if err := errors.Join(p.Apply(k.Context(), k.client.Apply)...); err != nil {
		k.Fatal(err)
	}
	k.have = want
	return len(p.Ops)
}

// connect starts n connections to the service from the addresses of one client network. Nothing listens, so the servers reset them.
func (k *kernelTable) connect(n int, network byte) {
	for i := range n {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
		if err == nil {
			err = unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{10, 0, network, 1}, Port: 10000 + i})
		}
		if err != nil {
			k.Fatal(err)
		}
		_ = unix.Connect(fd, &unix.SockaddrInet4{Addr: [4]byte{192, 0, 2, 10}, Port: 80}) // the kernel has scheduled it when this returns
		_ = unix.Close(fd)
	}
}

// connections returns the number of entries of the real servers in a pool, by its number, and of all.
func (k *kernelTable) connections(svc *spec.Service, pool uint8) (ofPool, all int) {
	entries, err := k.client.Services(k.Context())
	if err != nil {
		k.Fatal(err)
	}
	counts := make(map[netip.Addr]int)
	for _, d := range entries[0].Destinations {
		counts[d.Addr] = int(d.Counts.Active + d.Counts.Inactive)
	}
	for _, r := range svc.RealServers {
		all += counts[r.Addr]
		if r.PoolNumber == pool {
			ofPool += counts[r.Addr]
		}
	}
	return ofPool, all
}

// inSlowStart returns the results for servers that are all up. The one with the index ramping has completed steps of its slow start.
func inSlowStart(svc *spec.Service, ramping int, steps uint32) View {
	results := &Service{Servers: make(map[ipvs.DestKey]Verdict)}
	for j, r := range svc.RealServers {
		p := Portion{Steps: rampSteps, Scale: rampSteps}
		if j == ramping {
			p.Steps = steps
		}
		results.Servers[r.DestKey] = Verdict{State: Up, Weight: p.Of(r.Weight), Portion: p}
	}
	return View{svc.Key: results}
}

// The real wrr gives each pool its share of 2,000 connections, also if they span the slow start of a member.
func TestSharesInTheKernel(t *testing.T) {
	const connections, blue = 2000, 3
	for _, green := range []int{1, 10} {
		for _, share := range []int{1, 5, 50} {
			for name, ramping := range map[string]int{"steady": -1, "blue starts": 0, "green starts": blue} {
				t.Run(fmt.Sprintf("%d members/%d percent/%s", green, share, name), func(t *testing.T) {
					s := withPools(t, fmt.Sprintf("scheduler: wrr, pool: {blue: %d, green: %d}", 100-share, share), blue, green)
					k, svc := newKernelTable(t), &s.Services[0]
					k.program(&Table{Spec: s, View: inSlowStart(svc, ramping, 0)})
					for step := range uint32(rampSteps) {
						k.program(&Table{Spec: s, View: inSlowStart(svc, ramping, step+1)})
						k.connect(connections/rampSteps, byte(100+step))
					}
					got, all := k.connections(svc, 2)
					t.Logf("green has %d of %d connections", got, all)
					if all != connections || math.Abs(float64(100*got)/float64(all*share)-1) > 0.2 {
						t.Fail()
					}
				})
			}
		}
	}
}

// BenchmarkChangeOf1000MembersInTheKernel is like BenchmarkChangeOf1000Members, from the text of the specification to the kernel. A
// change of all weights needs 1,000 listed servers.
func BenchmarkChangeOf1000MembersInTheKernel(b *testing.B) {
	listed := func(weight int) string {
		var servers []string
		for _, m := range poolMembers(1000, 0) {
			servers = append(servers, fmt.Sprintf("{address: %s, weight: %d}", m.Address, weight))
		}
		return "real_servers: [" + strings.Join(servers, ",\n  ") + "]"
	}
	members := poolMembers(500, 500)
	for name, keys := range map[string][2]string{
		"weights": {listed(1), listed(2)},
		"shares":  {"pool: {blue: 95, green: 5}", "pool: {blue: 63, green: 37}"},
	} {
		b.Run(name, func(b *testing.B) {
			k, turn := newKernelTable(b), 0
			change := func() int {
				turn++
				return k.program(&Table{Spec: new(webService(b, "scheduler: wrr, "+keys[turn%2]).Expand(members))})
			}
			change()
			for b.Loop() {
				b.ReportMetric(float64(change()), "changes")
			}
		})
	}
}
