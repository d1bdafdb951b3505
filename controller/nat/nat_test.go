package nat

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
)

const (
	service4 = "{address: 192.0.2.10, port: 80, forwarding: masquerade, real_servers: [10.0.0.11]}"
	service6 = `{address: "2001:db8::10", port: 80, forwarding: masquerade, real_servers: ["fd00::11"]}`
	both     = service4 + ", " + service6
)

var (
	onLink    = hostaddr.Path{Exists: true, Bits: 24, Interfaces: []string{"eth1"}}
	byDefault = hostaddr.Path{Exists: true, Routed: true, Interfaces: []string{"eth0"}}
)

func file(t *testing.T, settings, vips, services string) *spec.File {
	t.Helper()
	f, err := spec.Parse("", fmt.Appendf(nil, "director: {interface: eth0, %s}\nvips: [%s]\nservices: [%s]\n", settings, vips, services))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// kernel returns a /proc/sys without forwarding, and with more settings as KEY=VALUE.
func kernel(more ...string) fstest.MapFS {
	root := fstest.MapFS{}
	for _, setting := range append([]string{"net.ipv4.ip_forward=0", "net.ipv6.conf.all.forwarding=0", "net.ipv6.conf.all.accept_ra=1",
		"net.ipv6.conf.eth0/7.forwarding=0", "net.ipv6.conf.eth0/7.accept_ra=1", "net.ipv6.conf.static.forwarding=0",
		"net.ipv6.conf.static.accept_ra=0", "net.ipv6.conf.router.forwarding=1", "net.ipv6.conf.router.accept_ra=1"}, more...) {
		key, value, _ := strings.Cut(setting, "=")
		path, _ := sysctl.Path(key)
		root[path] = &fstest.MapFile{Data: []byte(value + "\n")}
	}
	return root
}

func needed(s *Settings, view health.View) string {
	var keys []string
	for _, x := range s.Needed(view, true) {
		keys = append(keys, strings.TrimPrefix(x.Key, "net."))
	}
	return strings.Join(keys, " ")
}

func TestNeeded(t *testing.T) {
	const subnet = "{address: 10.0.0.1/24, interface: eth2}"
	for _, tc := range []struct {
		name, settings, vips, services string
		path                           hostaddr.Path
		kernel                         []string
		want                           string
	}{
		{"both families", "", "", both, onLink, nil, "ipv4.conf.eth1.forwarding ipv6.conf.eth1.force_forwarding"},
		{"no NAT", "gateway: true", "", "{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}", onLink, nil, ""},
		{"no sysctls", "sysctls: false", "", both, onLink, nil, ""},
		{"a router", "", "", both, onLink, []string{"net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1"}, ""},
		{"a standby without the subnet", "", subnet, service4, byDefault, nil, "ipv4.conf.eth2.forwarding"},
		{"a route as specific as the VIP", "", subnet, service4, onLink, nil, "ipv4.conf.eth1.forwarding"},
		{"a routed server without checks", "", "", service4, byDefault, nil, "ipv4.conf.eth0.forwarding"},
		{"no route", "", "", service4, hostaddr.Path{}, nil, ""},
		{"a sorry server", "", "", "{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11], checks: tcp, " +
			"health: {sorry_server: {address: 10.0.0.99, forwarding: masquerade}}}", onLink, nil, "ipv4.conf.eth1.forwarding"},
		{"a gateway", "gateway: true", "", both, onLink, nil, "ipv4.ip_forward ipv6.conf.eth0/7.accept_ra ipv6.conf.all.forwarding"},
		{"a gateway for IPv4", "gateway: true", "", service4, onLink, nil, "ipv4.ip_forward"},
	} {
		s := NewSettings(Open(Options{Sysctls: kernel(tc.kernel...)}), func(netip.Addr) hostaddr.Path { return tc.path })
		s.SetFile(file(t, tc.settings, tc.vips, tc.services))
		if got := needed(s, nil); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// While the servers' interface is down, the default route leads to them through the interface of the clients.
func TestDefaultRouteDoesNotOpenTheUplink(t *testing.T) {
	f, path := file(t, "", "", service4), byDefault
	s := NewSettings(Open(Options{Sysctls: kernel()}), func(netip.Addr) hostaddr.Path { return path })
	s.SetFile(f)
	view := func(state health.State) health.View {
		svc := &f.Spec.Services[0]
		return health.View{svc.Key: {Servers: map[ipvs.DestKey]health.Verdict{svc.RealServers[0].DestKey: {State: state}}}}
	}
	for i, step := range []struct {
		path  hostaddr.Path
		state health.State
		want  string
	}{
		{byDefault, health.Unknown, ""},
		{byDefault, health.Down, ""},
		{onLink, health.Down, "ipv4.conf.eth1.forwarding"},
		{byDefault, health.Up, "ipv4.conf.eth1.forwarding"},
		{hostaddr.Path{Exists: true, Bits: 24, Interfaces: []string{"bond0"}}, health.Up, "ipv4.conf.bond0.forwarding"},
	} {
		path = step.path
		s.SetFile(f)
		if got := needed(s, view(step.state)); got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

func TestInheritedGateway(t *testing.T) {
	type start struct {
		settings        string
		storedNAT, want bool
	}
	for name, starts := range map[string][]start{
		"upgraded":        {{"", true, true}, {"", false, true}, {"gateway: false", true, false}, {"", true, false}},
		"chosen at once":  {{"gateway: false", true, false}, {"", true, false}},
		"NAT added later": {{"", false, false}, {"", true, false}},
	} {
		dir := t.TempDir()
		for i, s := range starts {
			h := Open(Options{DataDir: dir, Sysctls: kernel(), ServedNAT: func() bool { return s.storedNAT }, Log: slog.New(slog.DiscardHandler)})
			f := file(t, s.settings, "", service4)
			h.Update(&f.Director)
			found := h.Problems("d1", f)
			noticed := len(found) == 1 && found[0].Severity == problem.Notice
			if h.isGateway(&f.Director) != s.want || noticed != s.want {
				t.Errorf("%s, start %d: gateway %v, problems %v", name, i, h.isGateway(&f.Director), found)
			}
		}
	}
}

func TestMissingForIPv6(t *testing.T) {
	for _, tc := range []struct {
		settings string
		kernel   []string
		want     string
	}{
		{"", nil, "net.ipv6.conf.eth0/7.accept_ra=2 net.ipv6.conf.all.forwarding=1"},
		{"", []string{"net.ipv6.conf.all.forwarding=1"}, ""},
		{"", []string{"net.ipv6.conf.all.force_forwarding=0"}, ""},
		{"gateway: true", nil, ""},
		{"sysctls: false", nil, ""},
	} {
		h, f := Open(Options{Sysctls: kernel(tc.kernel...)}), file(t, tc.settings, "", both)
		if got := strings.Join(h.MissingForIPv6(&f.Director), " "); got != tc.want || (len(h.Problems("d1", f)) > 0) != (got != "") {
			t.Errorf("%+v: got %q and %v", tc, got, h.Problems("d1", f))
		}
		if found := h.Problems("d1", file(t, tc.settings, "", service4)); len(found) > 0 {
			t.Errorf("%+v: only IPv4 has %v", tc, found)
		}
	}
}

func TestAddsIPv6(t *testing.T) {
	without, with := &file(t, "", "", service4).Spec, &file(t, "", "", both).Spec
	if !AddsIPv6(without, with) || AddsIPv6(with, with) || AddsIPv6(without, without) {
		t.Error("only the first service with NAT for IPv6 counts")
	}
}

// Each lookup is a request to the kernel, and the settings are needed for every pass.
func TestKnownRoutesAreOnlyLookedUpForARefresh(t *testing.T) {
	lookups := 0
	s := NewSettings(Open(Options{Sysctls: kernel()}), func(netip.Addr) hostaddr.Path { lookups++; return onLink })
	s.SetFile(file(t, "", "", service4))
	for i, step := range []struct {
		refresh bool
		want    int
	}{{false, 1}, {false, 1}, {true, 2}} {
		s.Needed(nil, step.refresh)
		if lookups != step.want {
			t.Errorf("step %d: %d lookups, want %d", i, lookups, step.want)
		}
	}
}
