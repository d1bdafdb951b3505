package ldirectord

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const sample = `
checktimeout=3
checkinterval=1
quiescent=no
autoreload=yes
virtual=192.0.2.10:80
	servicename="web"
	real=10.0.0.2->10.0.0.4:80 gate 5
	real=10.0.0.9:8080 gate "<u:100>" "<l:80>"
	fallback=127.0.0.1:80 gate
	service=http
	scheduler=wlc
	persistent=600
	netmask=255.255.255.0
	protocol=tcp
	checktype=negotiate
	request="index.html"   # without a slash
	receive="Test Page"
	virtualhost=www.example.com
virtual=192.0.2.10:3306
	real=10.0.0.2:3306 masq
	login="probe"
	passwd="hunter2"
	request="SELECT 1"
	frobnicate=7
virtual=7
	real=10.0.0.2 ipip
	checktype=external
	checkport=80
	checkcommand=/usr/local/bin/check
`

const wanted = `
vips: []

services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: wlc
    persistence: {timeout: 600s, netmask: 24}
    checks:
      - {type: http, path: rip, interval: 1s, fast_interval: 1s, timeout: 3s, rise: 1, fall: 1, uri: "/index.html", host: www.example.com, status: [200-299], body: "Test Page"}
    health: {flap_hold: 0s, sorry_server: local, panic_threshold: 100}
    real_servers:
      - {address: 10.0.0.2, weight: 5}
      - {address: 10.0.0.3, weight: 5}
      - {address: 10.0.0.4, weight: 5}
      - {address: 10.0.0.9, upper_threshold: 100, lower_threshold: 80}

  - address: 192.0.2.10
    port: 3306
    scheduler: wrr
    forwarding: masquerade
    checks:
      - {type: tcp, path: rip, interval: 1s, fast_interval: 1s, timeout: 3s, rise: 1, fall: 1, steps: MYSQL}
    health: {flap_hold: 0s, panic_threshold: 100}
    real_servers:
      - 10.0.0.2

  - fwmark: 7
    scheduler: wrr
    forwarding: tunnel
    checks:
      - {type: script, path: rip, port: 80, interval: 1s, fast_interval: 1s, timeout: 3s, rise: 1, fall: 1, command: ["/bin/sh", "-c", "exec '/usr/local/bin/check' 7 0 \"$DROVER_RIP\" 0"], user: root}
    health: {flap_hold: 0s, panic_threshold: 100}
    real_servers:
      - 10.0.0.2
`

func TestRead(t *testing.T) {
	path := filetest.Temp(t, "ldirectord.cf", sample)
	r, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	text, refused := r.Document("ldirectord.cf")
	if len(refused) > 0 {
		t.Error(refused)
	}
	wanted := strings.Replace(wanted, "MYSQL", checks.StepsOf(dialogues["mysql"]...).String(), 1)
	if got := regexp.MustCompile(`(?m)^ *#.*\n`).ReplaceAllString(string(text), ""); strings.TrimSpace(got) != strings.TrimSpace(wanted) {
		t.Errorf("got\n%s\nwanted\n%s", text, wanted)
	}
	if len(r.Report) != strings.Count(strings.TrimSpace(sample), "\n")+1 {
		t.Errorf("%d lines are accounted for", len(r.Report))
	}
	for _, n := range r.Report {
		if strings.Contains(n.String(), "hunter2") {
			t.Errorf("a password is in the report: %s", n)
		}
		if strings.HasPrefix(n.What, "frobnicate") && n.Outcome != importer.NotTranslated {
			t.Errorf("%s", n)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(sample)
	f.Add("virtual6=[2001:db8::10]:53\n protocol=udp\n real6=[fd00::1]:53 masq 0\n checktype=ping\n fallback6=[fd00::9]:53")
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		path := filepath.Join(dir, "f")
		filetest.Write(t, path, text)
		r, err := Read(path)
		if err != nil {
			return
		}
		doc, _ := r.Document("ldirectord.cf")
		if _, err := spec.ParseSpec("f", doc); err != nil {
			t.Errorf("%v\n%s\nfrom\n%s", err, doc, text)
		}
	})
}
