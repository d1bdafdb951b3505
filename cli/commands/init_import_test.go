package commands

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const keepalivedSite = `vrrp_script db {
script "/usr/bin/mysqladmin -phunter2 ping"
}
vrrp_instance A {
interface eth7
priority 150
unicast_src_ip 10.0.0.5
unicast_peer {
10.0.0.6
}
virtual_ipaddress {
10.0.0.100/24
}
track_script {
db
}
notify_master "/bin/up a#b"
}
vrrp_instance B {
priority 150
virtual_ipaddress {
10.0.0.101
}
}
virtual_server 10.0.0.100 80 {
protocol TCP
lb_kind DR
real_server 10.0.0.11 80 { MISC_CHECK { misc_path /bin/check } }
real_server 10.0.0.12 80 { lvs_method NAT }
real_server 10.0.0.13 80 { lvs_method TUN type gue port 6080 csum }
}
`

// initFrom imports a file, and passes the result to drover init. It returns the output and all files, each after its name.
func initFrom(t *testing.T, path, options string) (status int, text string) {
	t.Helper()
	_, site, _ := drover(t.Context(), "", "import", "keepalived", "-i", "d1", path)
	return initFromText(t, site, options)
}

func initFromText(t *testing.T, site, options string) (status int, text string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "s")
	status, out, errs := drover(t.Context(), site, append(strings.Fields("init --from - "+options), dir)...)
	files, _ := filepath.Glob(dir + "/*/*.yaml")
	if invalid, out, errs := drover(t.Context(), "", append([]string{"validate"}, files...)...); status == 0 && invalid != 0 {
		t.Errorf("%s %s: %s%s", site, options, out, errs)
	}
	for _, file := range files {
		out += fmt.Sprintln(strings.TrimPrefix(file, dir), strings.Join(strings.Fields(filetest.Read(t, file)), " "))
	}
	return status, errs + out
}

func TestInitFromImport(t *testing.T) {
	const two = "--directors 10.0.0.5,10.0.0.6 "
	path := filetest.Temp(t, "keepalived.conf", keepalivedSite)
	for _, tc := range []struct {
		options string
		status  int
		lacks   string
		want    []string
	}{
		{two, 0, "realserver", []string{"a partition gives two holders", "replace PASSWORD in each",
			`5/director.yaml .*interface: eth7 scripts: true .*role_hooks:.*'a#b'.*mode: priority.*groups: \[a, b\] priority: 150 preempt: true`,
			`6/director.yaml .*role_hooks:.*name: director2 key_file.*priority: 149 .*trackers: - \{name: db`}},
		{two + "--witness 10.0.0.7", 0, "mode: priority", []string{`7/realserver.yaml .*vips: \[\].*groups: \[a, b\]`}},
		{two + "--servers all", 0, "mode: priority", []string{`11/realserver.yaml .*vips: \[10.0.0.100\] cluster.*voters`,
			`12/realserver.yaml .*vips: \[\].*join`, `13/realserver.yaml .*tunnel: type: gue port: 6080 checksum: true`,
			`(?s)now drover-realserver.*now keepalived.*now drover-director.*promote director1.*KILL.*apply -f.*now drover-realserver`}},
		{"--directors 10.0.0.5,10.0.0.7,10.0.0.8", 0, "mode: priority", []string{"keepalived also uses 10.0.0.6"}},
		{two + "--witness 10.0.0.7", 0, "mode: priority", []string{"keepalived serves without a majority", "name: tcp-80 ",
			`(?s)go back.*6 systemctl disable --now drover-director.*disable --now drover-director.*enable --now keepalived`}},
		{two + "--witness 10.0.0.7 --without-majority keep", 0, "serves without", []string{`6/director.yaml .*without_majority: keep`}},
		{two + "--without-majority yes", 2, "Wrote", []string{"must be release or keep"}},
		{two + "--mode lease", 2, "Wrote", []string{"--witness is missing"}},
		{two + "--servers 10.0.0.99", 2, "Wrote", []string{"no real server 10.0.0.99"}},
		{two + "--vip 10.0.0.9", 2, "Wrote", []string{"remove --vip"}},
		{two + "--interface eth1", 2, "Wrote", []string{"puts 10.0.0.100 on eth7"}},
		{two + "--from /dev/null", 2, "Wrote", []string{"whether drover import has failed"}},
		{two + "--from " + path, 2, "Wrote", []string{"needs the output of drover import"}},
	} {
		status, text := initFrom(t, path, tc.options)
		missing := slices.DeleteFunc(tc.want, func(p string) bool { return regexp.MustCompile(p).MatchString(text) })
		if status != tc.status || len(missing) > 0 || strings.Contains(text, tc.lacks) {
			t.Errorf("%s: exit status %d; want %q and no %q in\n%s", tc.options, status, missing, tc.lacks, text)
		}
	}
}

func TestInitFromWarnings(t *testing.T) {
	const two = "--directors 10.0.0.5,10.0.0.6"
	_, plain := initFrom(t, filetest.Temp(t, "keepalived.conf", strings.Replace(keepalivedSite, "a#b", "10.0.0.50", 1)), two)
	for _, tc := range []struct{ from, to, want string }{
		{"a#b", "http://10.0.0.5:80/", "all directors use the address 10.0.0.5"},
		{"MISC_CHECK { misc_path /bin/check }", "TCP_CHECK { bindto 10.0.0.5 }", "remove bind"},
		{"eth7", "eth7\nuse_vmac", "ip link delete"},
		{"eth7", "eth7\nvirtual_routes {\n10.1.0.0/16 via 10.0.0.1\n}", "virtual_routes: routes that move"},
		{"lvs_method NAT", "MISC_CHECK { misc_path /bin/other }", "real_server 10.0.0.12 80: its own checks are dropped"},
	} {
		_, text := initFrom(t, filetest.Temp(t, "keepalived.conf", strings.Replace(keepalivedSite, tc.from, tc.to, 1)), two)
		if !strings.Contains(text, tc.want) || strings.Contains(plain, tc.want) {
			t.Errorf("want %q only with %q:\n%s", tc.want, tc.to, text)
		}
	}
}

func TestInitFromWarnsOfVoterBehindGateway(t *testing.T) {
	const front = "--directors 192.0.2.5,192.0.2.6"
	for _, tc := range []struct {
		remove, options string
		want            bool
	}{
		{"", front + " --servers 10.0.0.12", true},
		{"/24", front + " --servers 10.0.0.12", true},
		{"", front + " --witness 10.0.0.7", true},
		{"", front + " --witness 192.0.2.7", false},
		{"", front + ",192.0.2.7 --servers all", false},
		{"", "--directors 10.0.0.5,10.0.0.6 --servers all", false},
		{"lvs_method NAT", front + " --servers all", false},
	} {
		status, text := initFrom(t, filetest.Temp(t, "keepalived.conf", strings.Replace(keepalivedSite, tc.remove, "", 1)), tc.options)
		if status != 0 || strings.Contains(text, "through the virtual IP 10.0.0.100") != tc.want {
			t.Errorf("%+v: exit status %d\n%s", tc, status, text)
		}
	}
}

func TestInitFromExamples(t *testing.T) {
	labs, _ := filepath.Glob("../../examples/*/keepalived.conf")
	faults, _ := filepath.Glob("../../examples/testdata/*faults/*/keepalived*.conf")
	if len(labs) == 0 || len(faults) == 0 {
		t.Fatal("no examples found")
	}
	withoutHooks := filetest.Temp(t, "keepalived.conf", strings.Replace(keepalivedSite, "notify_master", "#", 1))
	for _, path := range slices.Concat(labs, faults, []string{withoutHooks}) {
		if status, text := initFrom(t, path, "--directors 10.0.0.5,10.0.0.6 --servers all"); status != 0 {
			t.Errorf("%s: %s", path, text)
		}
	}
}

func TestValidateComparesSettingsOfVoters(t *testing.T) {
	agent := func(name, keys string) string {
		return filetest.Temp(t, "realserver.yaml", "vips: []\ncluster: {key_file: k, name: "+name+", "+keys+", voters: ["+
			"{name: d, address: 10.0.0.1}, {name: a, address: 10.0.0.2, director: false}, {name: b, address: 10.0.0.3, director: false}]}")
	}
	withoutVote, first := agent("c", "address: 10.0.0.4"), agent("a", "groups: [x, y]")
	for keys, want := range map[string]string{"groups: [y, x]": "", "groups: [x]": "groups: [x] differs from [x, y]",
		"groups: [x, y], lease: 2s": "lease: 2s differs"} {
		status, out, errs := drover(t.Context(), "", "validate", withoutVote, first, agent("b", keys))
		if (status == 0) != (want == "") || !strings.Contains(out+errs, want) {
			t.Errorf("%s: exit status %d, want %q in\n%s%s", keys, status, want, out, errs)
		}
	}
}

func TestInitIgnoresProseOfImport(t *testing.T) {
	source := filetest.Temp(t, "keepalived.conf", strings.Replace(keepalivedSite, "eth7", "eth7\nuse_vmac", 1))
	_, site, _ := drover(t.Context(), "", "import", "keepalived", source)
	result := func(site string) []string {
		_, text := initFromText(t, site, "--directors 10.0.0.5,10.0.0.6 --witness 10.0.0.7")
		return regexp.MustCompile(`(?m)^(WARNING|/\S+r\.yaml).*`).FindAllString(text, -1)
	}
	want, prose := result(site), regexp.MustCompile(`(?m)^(# \S| +#|#$).*\n`)
	for name, edited := range map[string]string{
		"reworded":    prose.ReplaceAllString(site, "# not translated\n"),
		"removed":     prose.ReplaceAllString(site, ""),
		"interrupted": strings.Replace(site, "#     trackers:", "# a remark\n#     trackers:", 1),
		"remarks":     strings.Replace(site, "#     trackers:", "#   \n#   # one\n#   two\n#     trackers:", 1),
		"address":     strings.Replace(site, "#     trackers:", "#     address: 10.0.0.5\n#     trackers:", 1),
		"CR":          strings.ReplaceAll(site, "\n", "\r"),
		"CRLF":        "\ufeff" + strings.ReplaceAll(site, "\n", "\r\n"),
	} {
		if got := result(edited); len(want) < 5 || !slices.Equal(got, want) {
			t.Errorf("%s: got\n%q\nwant\n%q", name, got, want)
		}
	}
	if got := fmt.Sprint(result("vips: [10.0.0.100]\nservices: []\n")); !strings.Contains(got, "no settings for directors") {
		t.Errorf("without data: %s", got)
	}
}

func TestInitFromImportOfRelease06(t *testing.T) {
	status, text := initFromText(t, filetest.Read(t, "testdata/import-0.6.yaml"), "--directors 10.0.0.5,10.0.0.6 --witness 10.0.0.7")
	for _, want := range []string{"WARNING.*lvs_timeouts", "WARNING.*track_interface", "Import it again", "ip link delete",
		`5/director.yaml .*scripts: true script_users: \[root\].*priority: 150`, `7/realserver.yaml .*groups: \[a, b\]`} {
		if status != 0 || !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("exit status %d; want %s in\n%s", status, want, text)
		}
	}
}

func TestInitAddsServerToImport(t *testing.T) {
	const (
		web = "-A -t 10.0.0.100:80\n-a -t 10.0.0.100:80 -r 10.0.0.11 -g -w 5\n"
		nat = "-A -t 10.0.0.101:80\n-a -t 10.0.0.101:80 -r 10.0.0.21:8080 -m\n"
	)
	for _, tc := range []struct{ rules, server, options, output, agent string }{
		{web, "10.0.0.14", "", "drover server add -w 5 tcp-80 10.0.0.14\n", "vips: [10.0.0.100]"},
		{web, "10.0.0.14", "--pool app", "uses the pool app", "pool: app"},
		{web + nat, "10.0.0.11", "", "enable --now", "vips: [10.0.0.100]"},
		{web + nat, "10.0.0.14", "--services tcp-80-10.0.0.101", "-m tcp-80-10.0.0.101 10.0.0.14:8080", "vips: []"},
		{web + nat, "10.0.0.14", "", "--services, from: tcp-80-10.0.0.100, tcp-80-10.0.0.101", ""},
		{web, "10.0.0.14", "--services db", "--services, from: tcp-80", ""},
	} {
		dir := filepath.Join(t.TempDir(), "s")
		_, site, _ := drover(t.Context(), tc.rules, "import", "ipvsadm", "-")
		drover(t.Context(), site, "init", "--from", "-", "--directors", "10.0.0.5", dir)
		status, out, errs := drover(t.Context(), "", append(strings.Fields("init --add --servers "+tc.server+" "+tc.options), dir)...)
		if (status == 0) != (tc.agent != "") || !strings.Contains(out+errs, tc.output) {
			t.Errorf("%+v: exit status %d\n%s%s", tc, status, out, errs)
		} else if status == 0 && !strings.Contains(filetest.Read(t, filepath.Join(dir, tc.server, "realserver.yaml")), tc.agent) {
			t.Errorf("%+v: the agent has other keys", tc)
		}
	}
}

func TestValidateComparesJoiningNodesAndSync(t *testing.T) {
	const voters = "voters: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}, {name: w, address: 10.0.0.3, director: false}]"
	director := func(keys string) string {
		return filetest.Temp(t, "director.yaml", "director: {interface: eth0}\ncluster: {key_file: k, "+keys+", "+voters+"}")
	}
	agent := func(keys string) string {
		return filetest.Temp(t, "realserver.yaml", "vips: []\ncluster: {key_file: k, "+keys+"}")
	}
	first := director("name: a, sync: {id: 7}")
	for second, want := range map[string]string{
		director("name: b, sync: {id: 7, interface: eth1, group: 224.0.0.81}"): "",
		director("name: b"):                                             "could not synchronise",
		agent("name: w, " + voters):                                     "",
		agent("name: x, address: 10.0.0.3, " + voters):                  "it has no vote",
		agent("address: 10.0.0.3, " + voters):                           "",
		agent("name: w, address: 10.0.0.3, join: [10.0.0.1]"):           "does not vote",
		agent("name: s, address: 10.0.0.9, join: [10.0.0.1]"):           "",
		agent("name: s, address: 10.0.0.9, join: [10.0.0.1], label: x"): `label: "x" differs`,
		agent("name: s, address: 10.0.0.9, join: [10.1.0.1], label: x"): "",
	} {
		for _, args := range [][]string{{"validate", "--strict", first, second}, {"validate", "--strict", second, first}} {
			if status, _, errs := drover(t.Context(), "", args...); (status == 0) != (want == "") || !strings.Contains(errs, want) {
				t.Errorf("%s: exit status %d, want %q in %q", filetest.Read(t, second), status, want, errs)
			}
		}
	}
}

func TestOtherImportsDropNothingQuietly(t *testing.T) {
	const virtual = "virtual=10.0.0.100:80\n\treal=10.0.0.11:80 gate\n"
	for _, tc := range []struct{ kind, text, want string }{
		{"ipvsadm", "-A -t 10.0.0.100:80\n--set 7200 5 0\n--set 0 30 0\n", "timeouts: {tcp: 2h, tcp_fin: 30s}"},
		{"ipvsadm", "#!/bin/sh\nipvsadm --start-daemon master --syncid 7 && ipvsadm -A -t 10.0.0.100:80\n",
			"WARNING: not translated.*syncid"},
		{"ldirectord", "emailalert=ops@example.com\n" + virtual, "WARNING: not translated.*emailalert"},
		{"ldirectord", "cleanstop=no\n" + virtual, "WARNING: not translated.*cleanstop"},
		{"ldirectord", virtual + "\treal=10.0.0.12:80 gate 1 \"/b\", \"ok\"\n", "WARNING: not translated.*is checked like"},
		{"ldirectord", virtual + "\tservice=mysql\n\tlogin=\"a\"\n", "WARNING: not translated.*login"},
	} {
		_, site, _ := drover(t.Context(), "", "import", tc.kind, filetest.Temp(t, "source", tc.text))
		if _, text := initFromText(t, site, "--directors 10.0.0.5"); !regexp.MustCompile(tc.want).MatchString(text) {
			t.Errorf("want %s in\n%s", tc.want, text)
		}
	}
}

func TestInitReportsImportOfRelease06WithoutNotes(t *testing.T) {
	const site = "#   cluster:\n#     priority: 100\n\nvips: [10.0.0.100]\nservices: []\n"
	if status, text := initFromText(t, site, "--directors 10.0.0.5,10.0.0.6"); status != 0 || !strings.Contains(text, "Import it again") {
		t.Errorf("exit status %d; want the advice to import again in\n%s", status, text)
	}
}

func TestInitFromAFileWithAPool(t *testing.T) {
	const (
		site    = "vips: [10.0.0.100/24]\nservices:\n  - {name: web, address: 10.0.0.100, port: 80, pool: web}\n"
		options = "--interface eth0 --directors 10.0.0.5,10.0.0.6 --servers "
	)
	if status, text := initFromText(t, site, options+"10.0.0.11,10.0.0.12"); status != 0 || strings.Count(text,
		" pool: web cluster:") != 2 {
		t.Errorf("a list: exit status %d\n%s", status, text)
	}
	if status, text := initFromText(t, site, options+"all"); status != 2 || !strings.Contains(text, "members of pool web") {
		t.Errorf("all: exit status %d\n%s", status, text)
	}
	status, text := initFromText(t, site+"  - {name: db, address: 10.0.0.100, port: 81, pool: db}\n", options+"10.0.0.11")
	if status != 2 || !strings.Contains(text, "has the pools web, db") {
		t.Errorf("two pools: exit status %d\n%s", status, text)
	}
}
