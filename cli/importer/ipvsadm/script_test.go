package ipvsadm

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/controller/plan"
)

// A script yields the same rules as when it runs.
func TestScripts(t *testing.T) {
	for _, tc := range []struct{ name, script, want string }{
		{"plain lines", "sudo ipvsadm -A -t 192.0.2.10:80 -s rr # web\nsudo /sbin/ipvsadm -a -t 192.0.2.10:80 \\\n  -r 10.0.0.11 -g\n",
			"-A -t 192.0.2.10:80 -s rr\n-a -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 1"},
		{"variables and loops", "VIP=192.0.2.10 IPVS=/sbin/ipvsadm\n$IPVS -A -t ${VIP}:http -s ${SCHED:-wlc}\nfor i in 11 12; do $IPVS -a -t " +
			"\"$VIP:80\" -r 10.0.0.$i:8080 -m; done\n",
			"-A -t 192.0.2.10:80 -s wlc\n-a -t 192.0.2.10:80 -r 10.0.0.11:8080 -m -w 1\n-a -t 192.0.2.10:80 -r 10.0.0.12:8080 -m -w 1"},
		{"init script", `#!/bin/bash
. /etc/init.d/functions
start() {
  echo 1 > /proc/sys/net/ipv4/ip_forward
  ipvsadm -C
  ipvsadm -A -t 192.0.2.10:80 -s rr
  ipvsadm -Ln | grep -q 10.0.0.11 || ipvsadm -a -t 192.0.2.10:80 -r 10.0.0.11 -g -w 2
  ipvsadm -Ln | grep -q 10.0.0.11 || ipvsadm -a -t 192.0.2.10:80 -r 10.0.0.99 -g
}
if [ "$EUID" -ne 0 ] || [ ! -x /sbin/ipvsadm ]; then exit 1; fi
case "$1" in
start) start ;;
stop) ipvsadm -C ;;
esac
`, "-A -t 192.0.2.10:80 -s rr\n-a -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 2"},
		{"another argument", "case $1 in\noff) ipvsadm -C;;\nup) ipvsadm -A -f 7 -s rr;;\nesac\n", "-A -f 7 -s rr"},
		{"rules in the script", "ipvsadm -R <<E\n-A -f 7 -s rr\n-a -f 7 -r 10.0.0.11:80 -g\nE\n",
			"-A -f 7 -s rr\n-a -f 7 -r 10.0.0.11:0 -g -w 1"},
		{"in another shell", "V=192.0.2.10:80\nssh lvs1 \"ipvsadm -A -t $V -s rr && ipvsadm -a -t $V -r 10.0.0.11\"\n",
			"-A -t 192.0.2.10:80 -s rr\n-a -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 1"},
		{"changes", "ipvsadm -A -f 7\nipvsadm -a -f 7 -r 10.0.0.11\nipvsadm -a -f 7 -r 10.0.0.12\nipvsadm -E -f 7 -s rr\nipvsadm -e -f 7 -r " +
			"10.0.0.11 -w 5\nipvsadm -d -f 7 -r 10.0.0.12\nipvsadm -A -f 8\nipvsadm -D -f 8\n",
			"-A -f 7 -s rr\n-a -f 7 -r 10.0.0.11:0 -g -w 5"},
		{"a list", `IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port           Forward Weight ActiveConn InActConn
TCP  192.0.2.10:80 sh (sh-fallback,sh-port) persistent 360 mask 255.255.255.0
  -> 10.0.0.11:80                 Route   3      0          0
UDP  192.0.2.10:53 rr ops
  -> 10.0.0.11:5353               Masq    1      0          0
FWM  7 IPv6 wlc
  -> [fd00::11]:0                 Tunnel  1      0          0
`, "-A -t 192.0.2.10:80 -s sh -p 360 -M 255.255.255.0 -b sh-fallback,sh-port\n-a -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 3\n-A -u 192.0.2.10:53 -s rr -o\n" +
			"-a -u 192.0.2.10:53 -r 10.0.0.11:5353 -m -w 1\n-A -f 7 -6 -s wlc\n-a -f 7 -6 -r [fd00::11]:0 -i -w 1"},
		{"a loop that monitors the servers", "ipvsadm -A -f 7 -s rr\nwhile true; do\n ipvsadm -a -f 7 -r 10.0.0.11\n sleep 1\ndone\n",
			"-A -f 7 -s rr"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, err := Read(strings.NewReader(tc.script), "lvs.sh")
			if err != nil {
				t.Fatal(err)
			}
			text, refused := r.Document("lvs.sh")
			f, err := spec.ParseSpec("spec", text)
			if err != nil || len(refused) > 0 {
				t.Fatalf("%v, %v\n%s", err, refused, text)
			}
			got := strings.Split(strings.TrimSpace(plan.Diff(plan.Want(&f.Spec), plan.State{}, plan.Owner(spec.OwnAll, nil)).String()), "\n")
			want := strings.Split(tc.want, "\n")
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("got\n%s\nwant\n%s\nfrom\n%s", strings.Join(got, "\n"), tc.want, text)
			}
		})
	}
}

// Unresolved commands, and commands that the script does not reach, are reported.
func TestUnresolvedCommands(t *testing.T) {
	r, err := Read(strings.NewReader("ipvsadm -A -t $VIP:80\nipvsadm –a –f 7\nif [ -f /etc/x ]; then\nipvsadm -A -f 9\nfi\nipvsadm -A -f "+
		"7\n"), "lvs.sh")
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[int]string{1: "illegal virtual server address", 2: "typographic dash", 4: "does not reach this line"} {
		if !slices.ContainsFunc(r.Report, func(n importer.Note) bool {
			return n.Line == line && n.Outcome == importer.NotTranslated && strings.Contains(n.Why, want)
		}) {
			t.Errorf("line %d: %q is not in %v", line, want, r.Report)
		}
	}
	for script, want := range map[string]string{
		"for ((;;)); do :; done\n":        "does not end",
		"if true; then ipvsadm -A -f 7\n": "lvs.sh:1:1",
	} {
		if _, err := Read(strings.NewReader(script), "lvs.sh"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", script, err, want)
		}
	}
}
