package takeover

import (
	"fmt"
	"net"
	"net/netip"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// parse parses a director's file. It replaces USER by the user of the test.
func parse(t *testing.T, text string) *spec.File {
	t.Helper()
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	f, err := spec.Parse("director.yaml", []byte(strings.ReplaceAll(text, "USER", me.Username)))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func names(list []difference) string {
	var out []string
	for _, d := range list {
		out = append(out, d.Name)
	}
	return strings.Join(out, " ")
}

// services returns a file with the service web, which has these keys.
func services(t *testing.T, keys string) *spec.File {
	t.Helper()
	return parse(t, "director: {interface: eth0, scripts: true, script_users: [USER]}\nvips: []\n"+
		"services: [{name: web, address: 192.0.2.10, port: 80, "+keys+"}]")
}

func TestChecksHaveTheirRetries(t *testing.T) {
	// Server N passes its Nth run.
	log := filepath.Join(t.TempDir(), "runs")
	script := filetest.Temp(t, "check", fmt.Sprintf(`echo >>%s.$DROVER_RIP; [ $(wc -l <%[1]s.$DROVER_RIP) -ge ${DROVER_RIP##*.} ]`, log))
	f := services(t, "real_servers: [10.0.0.1, 10.0.0.3, 10.0.0.250], checks: [{type: script, user: USER, command: [/bin/sh, "+script+"], "+
		"interval: 1h, fast_interval: 20ms, timeout: 1m, fall: 3}]")
	view, err := runChecks(t.Context(), &f.Spec, new(probe.Prober))
	if err != nil {
		t.Fatal(err)
	}
	got, same := compareTables(&f.Spec, view, plan.Want(&f.Spec), false)
	if names(got) != "server/web/10.0.0.250" || !strings.Contains(got[0].Text, "fails its new check: ") || same != 2 {
		t.Errorf("got %+v, and %d unchanged", got, same)
	}
	if runs := len(filetest.Read(t, log+".10.0.0.1")); runs != 1 {
		t.Errorf("a check that passes ran %d times", runs)
	}
}

func TestTables(t *testing.T) {
	f := services(t, "scheduler: rr, real_servers: [10.0.0.1, {address: 10.0.0.2, weight: 0}]")
	table := func(keys string) plan.State { return plan.Want(&services(t, keys).Spec) }
	other := table("real_servers: [10.0.0.1]")
	other.Services[0].Port = 81
	for name, tc := range map[string]struct {
		have    plan.State
		standby bool
		want    string
	}{
		"weight 0 is missing":   {table("scheduler: rr, real_servers: [10.0.0.1, {address: 10.0.0.3, weight: 0}]"), false, ""},
		"other servers":         {table("scheduler: rr, real_servers: [10.0.0.2]"), false, "server/web/10.0.0.1 server/web/10.0.0.2"},
		"other weight":          {table("scheduler: rr, real_servers: [{address: 10.0.0.1, weight: 2}]"), false, "server/web/10.0.0.1"},
		"other scheduler":       {table("scheduler: wlc, real_servers: [10.0.0.1]"), false, "service/web"},
		"other service":         {other, true, "service/web service/TCP-192.0.2.10:81"},
		"no table":              {plan.State{}, false, "service/web"},
		"standby without table": {plan.State{}, true, ""},
	} {
		if got, _ := compareTables(&f.Spec, nil, tc.have, tc.standby); names(got) != tc.want {
			t.Errorf("%s: got %+v, want %s", name, got, tc.want)
		}
	}
}

const pair = "director: {interface: eth0%s}\nvips: [10.0.0.100/24, 10.0.0.101/24]\nservices: []\ncluster:\n  name: a\n  key_file: k\n" +
	"  mode: priority\n  voters: [{name: a, address: 10.0.0.5}, {name: b, address: 10.0.0.6}]\n"

func TestAddresses(t *testing.T) {
	f := parse(t, fmt.Sprintf(pair, ""))
	for _, tc := range []struct{ here, elsewhere, want string }{
		{"10.0.0.100/24 10.0.0.101/24", "", ""},
		{"", "10.0.0.100 10.0.0.101", ""},
		{"", "10.0.0.100", "vip/10.0.0.101"},
		{"10.0.0.100/24", "10.0.0.101", "vip/10.0.0.101"},
		{"10.0.0.100/32 10.0.0.101/24", "", "vip/10.0.0.100"},
		{"10.0.0.100/24 10.0.0.101/24 10.0.0.102/24 10.1.0.1/32 10.2.0.5/24", "", "address/10.0.0.102 address/10.1.0.1 address/10.2.0.5"},
		{"10.0.0.100/24 10.0.0.101/24 fd00::100/64 fd00::5/64", "", "address/fd00::100"},
	} {
		var n network
		for p := range strings.FieldsSeq("10.0.0.5/24 " + tc.here) {
			n.addresses = append(n.addresses, address{netip.MustParsePrefix(p), "eth0", true})
		}
		keepExtra(n.addresses, false)
		for a := range strings.FieldsSeq(tc.elsewhere) {
			n.elsewhere = append(n.elsewhere, arp.Claim{Interface: "eth0", Addr: netip.MustParseAddr(a)})
		}
		if got, _ := n.compareVIPs(f); names(append(got, n.leftovers(f)...)) != tc.want {
			t.Errorf("%+v: got %+v and %+v", tc, got, n.leftovers(f))
		}
	}
}

func TestAddressesWithoutVIPs(t *testing.T) {
	f := services(t, "real_servers: [10.0.0.1]")
	ethernet, virtualMAC := net.Interface{}, net.Interface{HardwareAddr: net.HardwareAddr{0, 0, 0x5e, 0, 1, 51}}
	for _, tc := range []struct {
		link       net.Interface
		flags      int
		here, want string
	}{
		{ethernet, unix.IFA_F_PERMANENT, "10.0.0.5/24 10.0.0.100/24", "address/10.0.0.100"},
		{ethernet, unix.IFA_F_PERMANENT, "192.0.2.10/24 fe80::5/64", ""},
		{ethernet, unix.IFA_F_PERMANENT, "10.0.0.5/24 fd00::100/128", "address/fd00::100"},
		{ethernet, unix.IFA_F_PERMANENT | unix.IFA_F_NODAD, "fd00::5/64 fe80::1/64", "address/fe80::1"},
		{ethernet, 0, "10.0.0.5/32", ""},
		{virtualMAC, unix.IFA_F_PERMANENT, "10.0.0.100/24", "address/10.0.0.100"},
		{net.Interface{Flags: net.FlagPointToPoint}, unix.IFA_F_PERMANENT, "10.8.0.1/32", ""},
		{net.Interface{Flags: net.FlagLoopback}, unix.IFA_F_PERMANENT, "127.0.0.1/8 10.255.0.5/32 192.0.2.10/32", "address/192.0.2.10"},
	} {
		var n network
		n.addLink(&tc.link, addresses(t, tc.here, tc.flags))
		if got := n.leftovers(f); names(got) != tc.want {
			t.Errorf("%+v: got %+v", tc, got)
		}
	}
}

func TestVIPOnLoopback(t *testing.T) {
	var n network
	n.addLink(&net.Interface{Name: "lo", Flags: net.FlagLoopback}, addresses(t, "10.0.0.100/32 10.0.0.101/32", unix.IFA_F_PERMANENT))
	f := parse(t, "director: {interface: eth0}\nvips: [{address: 10.0.0.100, interface: lo}, 10.0.0.101]\nservices: []\n")
	if got, same := n.compareVIPs(f); names(got) != "vip/10.0.0.101" || same != 1 {
		t.Errorf("got %+v, and %d unchanged", got, same)
	}
}

func addresses(t *testing.T, prefixes string, flags int) (out []netlink.Addr) {
	t.Helper()
	for p := range strings.FieldsSeq(prefixes) {
		network, err := netlink.ParseIPNet(p)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, netlink.Addr{IPNet: network, Flags: flags})
	}
	return out
}

// Such scripts pass while keepalived runs, and then either fail or no longer cause a failover.
func TestScriptsThatDependOnKeepalived(t *testing.T) {
	script := filetest.Temp(t, "check", "pidof nginx || systemctl stop keepalived\n")
	f := parse(t, fmt.Sprintf(pair, ", role_hooks: [{name: restart, user: USER, fault: [/bin/sh, "+script+"]}]")+"  trackers:\n"+
		"    - {name: alive, user: USER, command: [/usr/bin/killall, '-0', keepalived]}\n"+
		"    - {name: other, user: USER, command: [/etc/keepalived/check.sh, stop]}\n")
	f.Spec.Services = services(t, "real_servers: [10.0.0.1], checks: [{type: script, user: USER, command: [/bin/sh, "+script+"]}, "+
		"{type: tcp}]").Spec.Services
	rest, got := omitKeepalivedScripts(f)
	if names(got) != "check/web tracker/alive hook/restart" {
		t.Errorf("got %+v", got)
	}
	if left := rest.Spec.Services[0].Checks; len(left) != 1 || left[0].Script.Command != "" {
		t.Errorf("the checks %+v would run", left)
	}
	if left := rest.Cluster.Trackers; len(left) != 1 || left[0].Name != "other" {
		t.Errorf("the trackers %+v would run", left)
	}
}

func TestTrackersAndHooks(t *testing.T) {
	marker := filepath.Join(t.TempDir(), "ran")
	f := parse(t, fmt.Sprintf(pair, ", role_hooks: [{name: lost, user: USER, active: [/no/such/hook]}]")+"  trackers:\n"+
		"    - {name: broken, user: USER, timeout: 1m, every: 10ms, selects_role: true, command: [/no/such/tracker]}\n"+
		"    - {name: primary, user: USER, timeout: 1m, every: 10ms, selects_role: true, command: [/bin/false]}\n"+
		"    - {name: retried, user: USER, timeout: 1m, every: 10ms, fall: 2, command: [/bin/sh, -c, '! mkdir "+marker+"']}\n")
	if got := tryTrackers(t.Context(), f, nil); names(got) != "tracker/broken" {
		t.Errorf("standby: got %+v", got)
	}
	if got := tryTrackers(t.Context(), f, []string{spec.DefaultGroup}); names(got) != "tracker/broken tracker/primary" {
		t.Errorf("active: got %+v", got)
	}
	if got := examineHooks(f); names(got) != "hook/lost" {
		t.Errorf("got %+v", got)
	}
}

func TestIsStandby(t *testing.T) {
	f := parse(t, "director: {interface: eth0}\nvips: [192.0.2.10]\nservices: [{address: 192.0.2.20, port: 80, real_servers: [10.0.0.11]}]")
	f.Cluster = parse(t, fmt.Sprintf(pair, "")).Cluster
	for own, want := range map[string]bool{"192.0.2.1/24": true, "192.0.2.10/32": false, "192.0.2.20/32": false} {
		n := &network{addresses: []address{{Prefix: netip.MustParsePrefix(own), link: "eth0"}}}
		if got := n.isStandby(f); got != want {
			t.Errorf("with %s: got %t, want %t", own, got, want)
		}
	}
}
