//go:build kernel

package doctor

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/host/firewall"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// inOwnNamespace repeats the test in a process with a new network namespace, because readers run on any thread. In that process, it
// returns a function that runs a script and compares the outages; otherwise nil.
func inOwnNamespace(t *testing.T) func(script, want string) *Facts {
	const marker = "DROVER_TEST_NAMESPACE"
	if os.Getenv(marker) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env, cmd.SysProcAttr = append(os.Environ(), marker+"=1"), &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return nil
	}
	var w Watcher
	file := withService("{name: web, address: 10.0.0.100, port: 80, real_servers: [10.0.0.11]}").Director
	step := func(script, want string) *Facts {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		f, got := &Facts{Director: file}, ""
		w.firewall.next = time.Time{}
		for _, x := range w.Outages(t.Context(), f) {
			got += x.ID
		}
		if got != want || f.Missed != nil {
			t.Fatalf("after %s: found %q, want %q; missed %q", script, got, want, f.Missed)
		}
		return f
	}
	step(`echo 1 >/proc/sys/net/ipv6/conf/default/addr_gen_mode; ip link add eth0 up type veth peer name eth1; ip link set eth1 up
		ip addr add 10.0.0.5/24 dev eth0; ip addr add 10.0.1.5/24 dev eth1
		echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter; echo 1 >/proc/sys/net/ipv4/conf/eth0/rp_filter`, "")
	return step
}

func TestWatcherOnALargeHost(t *testing.T) {
	step := inOwnNamespace(t)
	if step == nil {
		return
	}
	step("ip route add 0.0.0.0/1 via 10.0.1.1; ip route add default via 10.0.1.1 table 7", "")
	step("ip route add default via 10.0.1.1", "rp-filter")
	allocations := func() float64 { return testing.AllocsPerRun(3, func() { step("", "rp-filter") }) }
	small := allocations()
	step(`seq 5000 | awk '{print "route add 100.64." int($1/256) "." $1%256 " via 10.0.1.1"}' | ip -batch -
		seq 50 | sed 's/.*/link add a& type veth peer name b&/' | ip -batch -`, "rp-filter")
	if large := allocations(); large > small+100 {
		t.Errorf("%.0f allocations with many routes and interfaces, %.0f without", large, small)
	}
	for _, route := range []string{"default via 10.0.0.1 metric 9", "203.0.113.0/24 via 10.0.0.1", "203.0.113.0/24 via inet6 fe80::1 dev eth0",
		"203.0.113.0/24 nexthop via 10.0.1.1 nexthop via 10.0.0.1"} {
		step("ip route add "+route, "")
		step("ip route del "+route, "rp-filter")
	}
	step("ip route del default; ip link set eth0 arp off", "arp-off")
	step("ip link set eth0 arp on", "")
}

func TestWatcherListsOnlyChangedRules(t *testing.T) {
	tooltest.Path(t, "nft")
	const chain = "table ip t { chain c { type filter hook input priority 0; }; }" // Linux 5.10 accepts an empty table of any family
	if out, err := exec.CommandContext(t.Context(), "unshare", "--net", "nft", chain).CombinedOutput(); err != nil {
		t.Skipf("this kernel has no nftables for IPv4: %v: %s", err, out)
	}
	step := inOwnNamespace(t)
	if step == nil {
		return
	}
	f := step("nft 'table ip t { chain c { type filter hook input priority 0; ip saddr 192.0.2.1 drop; }; }'", "")
	if len(f.Firewall) != 1 || len(f.Firewall[0].Rules) != 0 {
		t.Errorf("the entry of a block list is kept: %+v", f.Firewall)
	}
	step("nft add rule ip t c ip daddr 10.0.0.100 drop", "firewall-port")
	if _, known := firewall.Generation(); known && step("", "firewall-port").firewallSize != 0 {
		t.Error("unchanged rules are listed again")
	}
	step("nft flush chain ip t c", "")
}
