package ldirectord

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func imported(t *testing.T, text string) (*importer.Result, string) {
	t.Helper()
	path := filetest.Temp(t, "ldirectord.cf", text)
	r, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	doc, refused := r.Document("ldirectord.cf")
	if len(refused) > 0 {
		t.Error(refused)
	}
	return r, string(doc)
}

// The importer only knows settings that ldirectord has.
func TestEveryDirectiveIsKnown(t *testing.T) {
	global := `checktimeout negotiatetimeout checkinterval checkcount failurecount fallback fallback6 fallbackcommand autoreload callback logfile execute
		fork supervised quiescent readdquiescent emailalert emailalertfreq emailalertstatus emailalertfrom cleanstop smtp maintenancedir`
	own := `real request receive checktype checkcommand checktimeout negotiatetimeout checkcount failurecount checkinterval checkport login passwd
		database secret load scheduler persistent schedflags netmask protocol ops service httpmethod virtualhost fallback fallbackcommand quiescent
		emailalert emailalertfreq emailalertstatus monitorfile cleanstop smtp servicename comment`
	for list, format := range map[string]string{global: "%=1\nvirtual=192.0.2.10:80\n", own: "virtual=192.0.2.10:80\n\t%=1\n"} {
		for k := range strings.FieldsSeq(list) {
			r, _ := imported(t, strings.Replace(format, "%", k, 1)+"\treal=10.0.0.11:80 gate\n")
			for _, n := range r.Report {
				if strings.Contains(n.Why, "no such setting") {
					t.Error(n)
				}
			}
		}
	}
}

// The effect of a setting compared with ldirectord's defaults.
func TestDirectives(t *testing.T) {
	for _, tc := range []struct{ global, head, own, want string }{
		{"", "192.0.2.10:80", "", "{type: http, path: rip, interval: 10s, fast_interval: 10s, timeout: 30s, rise: 1, fall: 1}"},
		{"", "192.0.2.10:80", "", "health: {flap_hold: 0s, panic_threshold: 100}"}, // quiescent=no
		{"quiescent=yes", "192.0.2.10:80", "", "on_fail: weight_0"},
		{"quiescent=yes", "192.0.2.10:80", "quiescent=no", "health: {flap_hold: 0s, panic_threshold: 100}"},
		{"", "192.0.2.10:80", "checktype=connect", "{type: tcp, path: rip, interval: 10s, fast_interval: 10s, timeout: 5s,"},
		{"checktimeout=3", "192.0.2.10:80", "negotiatetimeout=7", "timeout: 7s"},
		{"negotiatetimeout=3", "192.0.2.10:80", "checktimeout=7", "timeout: 7s"},
		{"checkcount=4\nfailurecount=2", "192.0.2.10:80", "", "fall: 2"},
		{"", "192.0.2.10:80", "checktype=ping\n\tcheckcount=3",
			"{type: icmp, path: rip, interval: 10s, fast_interval: 5s, timeout: 5s, rise: 1, fall: 3}"},
		{"", "192.0.2.10:81", "", "scheduler: wrr\n    real_servers:"}, // no service, no check
		{"", "192.0.2.10:www", "", "port: 80"},
		{"", "192.0.2.10:domain", "", "protocol: udp"},
		{"", "192.0.2.10:1812", "", "port: 1812\n    scheduler"}, // TCP unless written
		{"", "7", "", "fwmark: 7\n    scheduler: wrr\n    real_servers"},
		{"", "7", "service=https", "{type: https, path: rip, port: 80,"},
		{"fallback=127.0.0.1:80", "7", "service=http", "does not use the fallback of line 1 for firewall marks"},
		{"fallback=127.0.0.1", "192.0.2.10:80", "", "sorry_server: local"},
		{"", "192.0.2.10:80", "fallback=10.0.0.19:http masq", "sorry_server: {address: 10.0.0.19, forwarding: masquerade}"},
		{"", "192.0.2.10:80", "checktype=off", "{address: 10.0.0.11, weight: 0}"},
		{"", "192.0.2.10:80", "checktype=external\n\tcheckcommand=/x",
			`command: ["/bin/sh", "-c", "exec '/x' 192.0.2.10 80 \"$DROVER_RIP\" 80"], user: root`},
		{"", "192.0.2.10:80", "receive=\"OK\"\n\trequest=\"a b\"", `uri: "/a%20b", status: [200-299], body: "OK"`},
		{"", "192.0.2.10", "", "left out: the port is missing"},
		{"", "www.example.com:80", "", "left out: \"www.example.com\" is a name"},
	} {
		if _, got := imported(t, tc.global+"\nvirtual="+tc.head+"\n\t"+tc.own+"\n\treal=10.0.0.11:80 gate\n"); !strings.Contains(got, tc.want) {
			t.Errorf("%s, virtual=%s, %s: %q is not in\n%s", tc.global, tc.head, tc.own, tc.want, got)
		}
	}
}

func TestServesWhatLdirectordServes(t *testing.T) {
	const service = "virtual=192.0.2.10:80\n real=10.0.0.11:80 gate 3\n"
	for lines, want := range map[string]string{
		" real=10.0.0.11:80 gate 7\n":                    "real_servers:\n      - {address: 10.0.0.11, weight: 7}\n",
		" checktype=off\n fallback=10.0.0.99:80 gate\n":  "- {address: 10.0.0.11, weight: 0}\n      - 10.0.0.99\n",
		" checktype=off\n fallback=10.0.0.11:80 gate\n":  "real_servers:\n      - 10.0.0.11\n",
		" receive=\"^OK [$] \\$1$\"\n":                   `body: "^OK [$] \\$1\\n?$"`,
		" service=simpletcp\n request=\"GET hunter2\"\n": "",
	} {
		r, doc := imported(t, service+lines)
		if !strings.Contains(doc, want) {
			t.Errorf("%s: %q is not in\n%s", lines, want, doc)
		}
		for _, n := range r.Report {
			if strings.Count(n.What, `"`)%2 != 0 {
				t.Errorf("%s has an open quote", n.What)
			}
		}
	}
}
