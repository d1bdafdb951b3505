package keepalived

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// directorFile returns the director's file that consists of the comment at the top of an import, and its specification.
func directorFile(t *testing.T, text string) (*spec.File, string) {
	t.Helper()
	r, err := Read(filetest.Temp(t, "keepalived.conf", text), Options{})
	if err != nil {
		t.Fatal(err)
	}
	doc, _ := r.Document("keepalived.conf")
	f, err := parseWithSettings(doc)
	if err != nil {
		t.Fatalf("%v\n%s", err, doc)
	}
	return f, string(doc)
}

func parseWithSettings(doc []byte) (*spec.File, error) {
	_, settings, _ := strings.Cut(string(doc), "director.yaml:\n#\n")
	settings, _, _ = strings.Cut(strings.ReplaceAll("\n"+settings, "\n#   ", "\n"), "\n#")
	settings, _, _ = strings.Cut(settings, "\n\n")
	settings = strings.Replace(strings.Replace(settings, "ADDRESS", "10.0.0.5", 1), "ADDRESS", "10.0.0.6", 1)
	return spec.Parse("director.yaml", []byte(settings+"\n"+string(doc)))
}

func vrrpInstance(name string, id int, more string) string {
	return fmt.Sprintf("vrrp_instance %s {\n virtual_ipaddress {\n 10.0.0.%d\n }\n%s\n}\n", name, id, more)
}

func TestTrackersApplyToTheirInstances(t *testing.T) {
	const scripts = "vrrp_script p {\nscript /bin/p\n}\nvrrp_script r {\nscript /bin/r\nweight -20\n}\n"
	f, doc := directorFile(t, scripts+
		vrrpInstance("primary", 51, "track_script {\np\nr weight 5\n}")+
		vrrpInstance("replica", 52, "track_script {\np weight 0 reverse\nr\n}"))
	var got []string
	for _, x := range f.Cluster.Trackers {
		got = append(got, fmt.Sprint(x.Name, x.Groups, x.Optional, x.Command))
	}
	want := []string{"p[primary] false [/bin/p]", "r[primary] true [/bin/r]", `p-2[replica] false [/bin/sh -c ! "$@" sh /bin/p]`,
		"r-2[replica] true [/bin/r]"}
	if !slices.Equal(got, want) || f.Cluster.Trackers[1].Weight != 5 || f.Cluster.Trackers[3].Weight != 20 {
		t.Errorf("got %q, want %q\n%s", got, want, doc)
	}
	if f.Spec.VIPs[0].Group != "primary" || f.Spec.VIPs[1].Group != "replica" {
		t.Errorf("the VIPs share a group:\n%s", doc)
	}
}

func TestSyncGroupSharesTrackersAndHooks(t *testing.T) {
	f, doc := directorFile(t, "vrrp_script s {\nscript /bin/s\n}\nvrrp_sync_group G {\ngroup {\nA\nB\n}\ntrack_script {\ns\n}\nnotify "+
		"/bin/n\n}\n"+
		vrrpInstance("A", 1, "")+vrrpInstance("B", 2, "")+vrrpInstance("C", 3, ""))
	shared := len(f.Cluster.Trackers) == 1 && slices.Equal(f.Cluster.Trackers[0].Groups, []string{"g"}) && len(f.RoleHooks) == 1
	if !shared || !strings.Contains(doc, `groups: [g], active: [/bin/n, GROUP, G, MASTER, 0]`) || strings.Contains(doc, "not translated") {
		t.Errorf("got\n%s", doc)
	}
}

func TestNotifyScriptsBecomeRoleHooks(t *testing.T) {
	const check = "virtual_server 10.0.0.1 80 {\nprotocol TCP\nreal_server 10.0.1.1 80 {\nMISC_CHECK {\nmisc_path /bin/c\n}\n}\n}\n"
	f, doc := directorFile(t, check+vrrpInstance("VI_1", 1, `notify_master "/bin/x up"
		notify_backup "/bin/x down"
		notify_fault /bin/f
		notify_stop /bin/s
		notify /bin/n root`))
	for _, want := range []string{
		"active: [/bin/x, up], standby: [/bin/x, down], fault: [/bin/f], stop: [/bin/s]}",
		`{name: vi-1-notify, user: root, timeout: 1h, active: [/bin/n, INSTANCE, VI_1, MASTER, 100], standby: [/bin/n, INSTANCE, VI_1, BACKUP,`,
	} {
		if len(f.RoleHooks) != 2 || !strings.Contains(doc, want) || strings.Contains(doc, "translated: notify") {
			t.Errorf("want two hooks, and %s in\n%s", want, doc)
		}
	}
}

func TestVotersAreTheHostsOfTheFile(t *testing.T) {
	for peers, want := range map[string]int{
		"": 2, "unicast_src_ip 10.0.0.1\nunicast_peer {\n10.0.0.2\n}": 2, "unicast_src_ip 10.0.0.1\nunicast_peer {\n10.0.0.2\n10.0.0.3\n}": 3,
	} {
		f, doc := directorFile(t, vrrpInstance("V", 100, peers))
		if len(f.Cluster.Voters) != want || strings.Contains(doc, "mode: priority") != (want == 2) || peers != "" &&
			strings.Contains(doc, "ADDRESS") {
			t.Errorf("want %d voters in\n%s", want, doc)
		}
	}
}

func TestUDPChecks(t *testing.T) {
	for options, want := range map[string]string{
		"":                            "require_reply: ",
		"payload 00ff\nrequire_reply": `steps: [{send: '\x00\xff'}]`,
		"payload 41\nrequire_reply 42XX\nmax_reply_length 4": `expect: '^\x42..{0,2}$'`,
	} {
		text := "virtual_server 10.0.0.1 514 {\nprotocol UDP\nreal_server 10.0.1.1 514 {\nUDP_CHECK {\n" + options + "\n}\n}\n}\n"
		if _, doc := directorFile(t, text+vrrpInstance("V", 1, "")); !strings.Contains(doc, want) || strings.Contains(doc, "not translated") {
			t.Errorf("%s: want %s in\n%s", options, want, doc)
		}
	}
}

func TestCommentsHaveNoPasswords(t *testing.T) {
	for _, command := range []string{
		"mysqladmin -u root -phunter2 ping", "/bin/redis-cli -a hunter2 ping", "curl -u ann:hunter2 localhost", "/bin/x --password=hunter2",
		"curl http://ann:hunter2@localhost/ | grep ok", "/usr/bin/env PGPASSWORD=hunter2 psql",
	} {
		_, doc := directorFile(t, "vrrp_script s {\nscript \""+command+"\"\n}\n"+
			vrrpInstance("V", 1, "track_script {\ns\n}\nauthentication {\nauth_pass hunter2\n}\nnotify \""+command+"\""))
		if strings.Contains(doc, "hunter2") || !strings.Contains(doc, "replace PASSWORD") {
			t.Errorf("%s: got\n%s", command, doc)
		}
	}
}

func TestBothHostsGetTheSameVoters(t *testing.T) {
	a, _ := directorFile(t, vrrpInstance("V", 100, "unicast_src_ip 10.0.0.5\nunicast_peer {\n10.0.0.6\n}"))
	b, _ := directorFile(t, vrrpInstance("V", 100, "unicast_src_ip 10.0.0.6\nunicast_peer {\n10.0.0.5\n}"))
	if a.Cluster.Name == b.Cluster.Name || !slices.Equal(a.Cluster.Voters, b.Cluster.Voters) {
		t.Errorf("got %+v and %+v", a.Cluster, b.Cluster)
	}
}

func TestDifferencesOfInstancesAreReported(t *testing.T) {
	script := filetest.Temp(t, "master.sh", "#!/bin/sh\nworker &\n")
	for more, want := range map[string]string{
		"nopreempt": "preempts in the same way", "priority 99": "so none preempts", "notify_master " + script: "are killed when it exits",
	} {
		if _, doc := directorFile(t, vrrpInstance("A", 1, "")+vrrpInstance("B", 2, more)); !strings.Contains(doc, want) {
			t.Errorf("%s: want %s in\n%s", more, want, doc)
		}
	}
}

func TestMail(t *testing.T) {
	const (
		mail   = "notification_email {\nops@example.com\n\"A B <ab@example.com>\"\n}\nsmtp_server 2001:db8::25 587\n"
		server = "virtual_server 10.0.0.1 80 {\nprotocol TCP\nreal_server 10.0.1.1 80 {\n}\n}\n"
	)
	for _, tc := range []struct {
		globals, instance, more, want string
		sends                         bool
	}{
		{mail, "smtp_alert", "", `'[2001:db8::25]:587', email_from: 'root@localhost', email_to: ['ops@example.com', 'ab@example.com']`, true},
		{mail, "smtp_alert", server, "events: [role, tracker, health]", true},
		{mail, "", server, "events: [health]", true},
		{mail + "smtp_alert\nsmtp_alert_checker off\nno_email_faults", "", server, "events: [role]", true},
		{mail + "notification_email {\nroot\n}", "smtp_alert", "", "not translated: root", true},
		{mail, "smtp_alert", vrrpInstance("W", 2, "smtp_alert off"), "not translated: smtp_alert off", true},
		{mail, "", "", "not_translated: []", false},
		{"", "smtp_alert", server, "not_translated: []", false},
		{mail + "smtp_server a/b", "smtp_alert", "", "not translated: smtp_server a/b", false},
	} {
		_, doc := directorFile(t, "global_defs {\n"+tc.globals+"\n}\n"+vrrpInstance("V", 1, tc.instance)+tc.more)
		if !strings.Contains(doc, tc.want) || strings.Contains(doc, "{name: mail,") != tc.sends {
			t.Errorf("%+v: got\n%s", tc, doc)
		}
	}
}

func TestTimeouts(t *testing.T) {
	f, doc := directorFile(t, "global_defs {\nlvs_timeouts tcp 7200 udp 0\nlvs_timeouts sctp 1 tcpfin 30\n}\n"+vrrpInstance("V", 1, ""))
	if got := fmt.Sprint(f.Spec.Timeouts); got != "{2h0m0s 30s 0s}" || !strings.Contains(doc, "not translated: lvs_timeouts sctp") {
		t.Errorf("got %s from\n%s", got, doc)
	}
}

func TestTrackedInterfaces(t *testing.T) {
	f, doc := directorFile(t, "vrrp_sync_group G {\ngroup {\nB\n}\ntrack_interface {\neth2 weight -5\n}\n}\n"+
		vrrpInstance("A", 1, "track_interface {\neth0\neth1\n}")+vrrpInstance("B", 2, ""))
	var got []string
	for _, x := range f.Cluster.Trackers {
		got = append(got, fmt.Sprint(x.Name, x.Groups, x.Optional, x.Command[3:]))
	}
	if want := []string{"link-eth1[a] false [eth1]", "link-eth2[g] true [eth2]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q\n%s", got, want, doc)
	}
}

func TestRepeatedListsAddUp(t *testing.T) {
	f, doc := directorFile(t, "vrrp_script a {\nscript /bin/a\n}\nvrrp_script b {\nscript /bin/b\n}\n"+
		vrrpInstance("V", 1, "virtual_ipaddress {\n10.9.0.1\n}\ntrack_script {\na\n}\ntrack_script {\nb\n}"))
	if len(f.Spec.VIPs) != 2 || len(f.Cluster.Trackers) != 2 {
		t.Errorf("want two VIPs and two trackers in\n%s", doc)
	}
}

func TestOptionsOfVIPs(t *testing.T) {
	for option, translated := range map[string]bool{"preferred_lft 0": true, "preferred_lft forever": false, "no_track": false,
		"scope global": true, "scope link": false, "peer fd00::2": false, "noprefixroute": false} {
		_, doc := directorFile(t, vrrpInstance("V", 1, "virtual_ipaddress_excluded {\nfd00::1/64 "+option+"\n}"))
		if strings.Contains(doc, "not_translated: []") != translated || strings.Contains(doc, "is not set") {
			t.Errorf("%s: got\n%s", option, doc)
		}
	}
}

func TestSyncDaemon(t *testing.T) {
	for options, want := range map[string]string{
		"eth0 V":   "preempt: true\n#\n",
		"eth1 V 7": "sync: {interface: eth1, id: 7}",
		"eth1 inst id id 7 maxlen 1400 port 99 ttl 2 group ff02::81": "{true eth1 7 ff02::81 99 2 1400}",
		"eth0 V 1\nlvs_sync_daemon eth1 W 2":                         "sync: {id: 1}",
		"eth1 V id 300":                                              "not translated: lvs_sync_daemon",
	} {
		f, doc := directorFile(t, "global_defs {\nlvs_sync_daemon "+options+"\n}\n"+vrrpInstance("V", 1, ""))
		if got := fmt.Sprint(f.Cluster.Sync, doc); !strings.Contains(got, want) {
			t.Errorf("%s: want %s in\n%s", options, want, got)
		}
	}
}

func TestSyncInterfaceOfInvalidVIP(t *testing.T) {
	f, doc := directorFile(t, "vrrp_instance V {\nlvs_sync_daemon_interface eth1\nvirtual_ipaddress {\nfe80::1 dev eth1\nfd00::1\n}\n}")
	if f.Cluster.Sync.Interface != "eth1" {
		t.Errorf("want the sync interface eth1 in\n%s", doc)
	}
}

func TestVirtualInterfacesBecomeTheirParents(t *testing.T) {
	const lines = "interface eth1\nvirtual_router_id 7\n%s\nvirtual_ipaddress {\n10.0.0.2 dev %s\n}\ntrack_interface {\n%[2]s\n}"
	for directive, name := range map[string]string{"use_vmac": "vrrp.7", "use_vmac outer": "outer", "use_ipvlan outer 10.0.0.9": "outer"} {
		f, doc := directorFile(t, vrrpInstance("V", 1, fmt.Sprintf(lines, directive, name)))
		if f.Spec.VIPs[1].Interface != "eth1" || len(f.Cluster.Trackers) > 0 {
			t.Errorf("%s: want all VIPs on eth1, and no tracker, in\n%s", directive, doc)
		}
	}
}

func TestDroppedGroupsAndVIPsAreListed(t *testing.T) {
	defer func(old func(string) bool) { hasUser = old }(hasUser)
	hasUser = func(name string) bool { return name == "root" }
	tracking := vrrpInstance("V", 1, "track_script {\ns\n}")
	for text, listed := range map[string]bool{
		"global_defs {\nscript_user root adm\n}\n" + vrrpInstance("V", 1, ""): true,
		"vrrp_script s {\nscript /bin/s\nuser root adm\n}\n" + tracking:       true,
		"vrrp_script s {\nscript /bin/s\nuser root root\n}\n" + tracking:      false,
		vrrpInstance("V", 1, "notify_master /bin/n root adm"):                 true,
		vrrpInstance("V", 1, "virtual_ipaddress {\n10.0.0.1 dev eth1\n}"):     true,
		vrrpInstance("V", 1, "virtual_ipaddress {\n10.0.0.1 dev eth0\n}"):     false,
	} {
		if _, doc := directorFile(t, text); strings.Contains(doc, "not_translated: []") == listed {
			t.Errorf("%s: got\n%s", text, doc)
		}
	}
}
