package takeover

import (
	"fmt"
	"net/netip"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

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
		keepExtra(n.addresses)
		for a := range strings.FieldsSeq(tc.elsewhere) {
			n.elsewhere = append(n.elsewhere, arp.Claim{Interface: "eth0", Addr: netip.MustParseAddr(a)})
		}
		if got, _ := n.compareVIPs(f); names(append(got, n.leftovers(f)...)) != tc.want {
			t.Errorf("%+v: got %+v and %+v", tc, got, n.leftovers(f))
		}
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
