package kernelfeatures

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"testing"

	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

func TestGaps(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(`
director: {interface: eth0}
cluster: {name: d1, address: 10.0.0.5, key_file: key, voters: [{name: d1, address: 10.0.0.5}]}
vips: [192.0.2.10]
services: [{name: web, address: 192.0.2.10, port: [80, 443], scheduler: twos, checks: tcp, real_servers: [10.0.0.11]}]
`))
	if err != nil {
		t.Fatal(err)
	}
	tunnels := []agentconf.Tunnel{{Encapsulation: agentconf.Encapsulation{Type: "gue"}, VIP: netip.MustParseAddr("192.0.2.10"),
		Directors: []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.6")}}}
	const filters = `^\[.*leases.* several ports.* checks of VIPs.*\] \[[^:]*: tunnels do not work\]$`
	for _, tc := range []struct {
		name, lacks string
		load        error
		want        string
	}{
		{"complete", "", nil, `^\[\] \[\]$`},
		{"scheduler", "ip_vs_twos", nil, `^\[[^:]*ip_vs_twos \(Linux 5.12\): [^:]*"web", cannot be created\] \[\]$`},
		{"IPVS", "ip_vs", nil, `^\[[^:]*: this director cannot forward anything\] \[\]$`},
		{"GUE", "fou", nil, `^\[\] \[[^:]*fou: gue tunnels do not work\]$`},
		{"classifier", "cls_bpf", nil, filters},
		{"BPF", "", errors.New("no BPF"), filters},
	} {
		k := Kernel{Lacks: func(m string) bool { return m == tc.lacks }, Load: func(*tcfilter.Program) error { return tc.load }}
		if got := fmt.Sprint(k.Director(f), k.Agent(tunnels)); !regexp.MustCompile(tc.want).MatchString(got) {
			t.Errorf("%s: %s", tc.name, got)
		}
	}
}

func TestARPTestNeedsBPFOrModules(t *testing.T) {
	for _, tc := range []struct {
		name, lacks string
		old         bool
		want        string
	}{
		{"old kernel with the modules", "", true, "[]"},
		{"new kernel without them", "act_mirred", false, "[]"},
		{"neither", "act_mirred", true, "[the kernel lacks the module act_mirred: the agent cannot test that ARP is suppressed]"},
	} {
		k := Kernel{Lacks: func(m string) bool { return m == tc.lacks }, LacksLiveFrames: func() bool { return tc.old }}
		if got := fmt.Sprint(k.ARPTest()); got != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestDirectReturn(t *testing.T) {
	const effect = ": the connections of pools with return: direct are relayed]"
	for _, tc := range []struct {
		name, lacks string
		direct, old bool
		want        string
	}{
		{"complete", "", true, false, "[]"},
		{"not used", "cls_bpf", false, true, "[]"},
		{"helper", "", true, true, "[the kernel lacks bpf_redirect_neigh (Linux 5.10)" + effect},
		{"classifier", "cls_bpf", true, false, "[the kernel lacks the module cls_bpf" + effect},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := Kernel{Lacks: func(m string) bool { return m == tc.lacks }, LacksHelper: func(asm.BuiltinFunc) bool { return tc.old }}
			if got := fmt.Sprint(k.Distributor(&distconf.File{Pools: []distconf.Pool{{DirectReturn: tc.direct}}})); got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}
