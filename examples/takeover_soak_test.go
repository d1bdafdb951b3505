//go:build lab && soak

package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// labEdit replaces the matches of a pattern in a file of a lab. The replacement can refer to groups, as in [regexp.Regexp.Expand].
type labEdit struct{ file, pattern, with string }

func (e labEdit) apply(t *testing.T, dir string) {
	path, pattern := filepath.Join(dir, e.file), regexp.MustCompile(e.pattern)
	text, err := os.ReadFile(path)
	if err != nil || !pattern.Match(text) {
		t.Fatalf("%s lacks %s: %v", e.file, pattern, err)
	}
	if err := os.WriteFile(path, pattern.ReplaceAll(text, []byte(e.with)), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestTakeoverWithTwoHosts runs the lab from-keepalived in mode: priority, as docs/migrating.md describes it for two hosts.
// At its end, the VIP moves to a director that has just started.
//
//test:soak-scenarios
func TestTakeoverWithTwoHosts(t *testing.T) {
	t.Parallel()
	twoHosts := []labEdit{
		{"init.sh", ` --servers all`, ""},
		{"lab.yaml", `.*(web\d/drover|web\d, command: \[sh, init).*\n`, ""},
	}
	for _, tc := range []struct {
		name  string
		edits []labEdit
	}{
		{"promotion", nil},
		{"preemption", []labEdit{ // d2 starts last, and takes the VIP as soon as it has the connections
			{"init.sh", `\z`, `sed -i 's/priority: 149/priority: 200\n  preempt: true/' etc/director.yaml`},
			{"lab.yaml", `  - start: d2/drover\n`, ""},
			{"lab.yaml", `etc/site.yaml\]\}\n`, "etc/site.yaml]}\n  - start: d2/drover\n"},
			{"lab.yaml", `promote, d2\], output: ".*"`, `status], output: "default  d2 "`},
		}},
		{"tracker", []labEdit{
			{"keepalived.conf", `nopreempt`, ""},
			{"lab.yaml", `host: d2, command: \[drover, promote, d2\], output: ".*"`,
				`host: d1, command: [sh, -c, "touch /run/disabled; drover status"], output: "default  d2 "`},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) { runTakeover(t, twoHosts, tc.edits) })
	}
}

// TestTakeoverAndFailover runs the lab from-keepalived with other setups, and then switches off the active director.
//
//test:soak-scenarios
func TestTakeoverAndFailover(t *testing.T) {
	t.Parallel()
	failover := []labEdit{{"lab.yaml", `\z`, `
  - power_off: d2
  - name: lost
    within: 60s
    until:
      - connections: {probe: client/web, since: lost, min_ok: 20}
      - streams: {probe: client/chat, since: lost, min_survived: 20}
`}, {"init.sh", `lease: 10s`, "lease: 5s"}} // so that the streams retransmit within their timeout
	const bindVIP = `\[ip, address, add, .*`
	for name, edits := range map[string][]labEdit{
		"three directors": {
			{"init.sh", `d2=10.0.0.6`, "$0,d3=10.0.0.7"},
			{"lab.yaml", `  - name: web1\n`, `  - name: d3
    role: director
    addresses: [10.0.0.7]
    run: [{name: drover, command: [drover-director, --config, etc/director.yaml, --data-dir, data], ready: {notify: true}, start: manual}]
$0`},
			{"lab.yaml", `start: web1/drover`, "run: {host: d3, command: [sh, init.sh, 10.0.0.7]}"},
			{"lab.yaml", `start: d2/drover`, "start: [d2/drover, d3/drover]"},
			{"lab.yaml", `start: web2/drover`, "start: [web1/drover, web2/drover]"},
		},
		"tunnels": {
			{"keepalived.conf", `lb_kind DR`, "lb_kind TUN"},
			{"lab.yaml", ` -g `, " -i "},
			{"lab.yaml", bindVIP, `[sh, -ec, "modprobe ipip; ip link set tunl0 up; ip address add 10.0.0.100/32 dev tunl0; ` +
				`sysctl net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.tunl0.rp_filter=0"]}`},
		},
		"NAT": {
			{"keepalived.conf", `lb_kind DR`, "lb_kind NAT"},
			{"keepalived.conf", `10\.0\.0\.(\$)`, "10.0.1.$1"},
			{"keepalived.conf", `virtual_ipaddress \{`, "$0\n10.0.1.1/24 dev eth1"},
			{"init.sh", `10\.0\.0\.`, "10.0.1."},
			{"lab.yaml", ` -g `, " -m "},
			{"lab.yaml", `10\.0\.0\.(5|6|11|12)\b`, "10.0.1.$1"},
			{"lab.yaml", `\[10\.0\.1\.([56])\]`, "[10.0.0.$1, 10.0.1.$1]\n    sysctls: {net.ipv4.ip_forward: 1}"},
			{"lab.yaml", `name: lan.*`, "$0\n  - {name: back, subnets: [10.0.1.0/24]}"},
			{"lab.yaml", bindVIP, "[ip, route, add, default, via, 10.0.1.1]}"},
		},
	} {
		t.Run(name, func(t *testing.T) { runTakeover(t, failover, edits) })
	}
}

func runTakeover(t *testing.T, edits ...[]labEdit) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("from-keepalived")); err != nil {
		t.Fatal(err)
	}
	for name, text := range takeoverFiles {
		filetest.Write(t, filepath.Join(dir, name), text)
	}
	for _, e := range slices.Concat(edits...) {
		e.apply(t, dir)
	}
	if out, status := labRun(t, nil, dir); status != 0 {
		t.Errorf("exit status %d\n%s", status, out)
	}
}
