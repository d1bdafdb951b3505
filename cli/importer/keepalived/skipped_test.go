package keepalived

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// served returns the last bytes of the VIPs and of the real servers of an import, and its notes that fail --strict.
func served(t *testing.T, path string, o Options) (what, notes string) {
	t.Helper()
	r, err := Read(path, o)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, v := range r.VIPs {
		list = append(list, fmt.Sprint("vip", v.Prefix.Addr().AsSlice()[v.Prefix.Addr().BitLen()/8-1]))
	}
	for i := range r.Services {
		for _, d := range r.Services[i].RealServers {
			list = append(list, fmt.Sprintf("%d*%d", d.Addr.AsSlice()[d.Addr.BitLen()/8-1], d.Weight))
		}
	}
	for _, n := range r.Report {
		if n.Outcome != importer.Translated {
			notes += fmt.Sprintf("%d: %s: %s\n", n.Line, n.What, n.Why)
		}
	}
	return strings.Join(list, " "), notes
}

// validInstance has 4 lines before more, and validService 3.
func validInstance(id int, more string) string {
	return fmt.Sprintf("vrrp_instance V {\ninterface eth0\nvirtual_router_id %d\nvirtual_ipaddress { 10.0.0.%[1]d }\n%s\n}\n", id, more)
}

func validService(more string) string {
	return "virtual_server 10.0.0.100 80 {\nlb_kind DR\nprotocol TCP\n" + more + "\n}\n"
}

const server11, server12 = "real_server 10.0.0.11 80 { }\n", "real_server 10.0.0.12 80 { }\n"

func TestWhatKeepalivedSkipsHasATrueNote(t *testing.T) {
	for name, tc := range map[string]struct{ text, served, note string }{
		"service without checks": {validService("delay_loop 6\nconnect_timeout 3\n" + server11), "11*1", ""},
		"unknown block": {validService("real_server 10.0.0.11 80 {\ntcp_check {\n}\n}\n" + server12), "11*1",
			"8: real_server 10.0.0.12 80: keepalived has no such keyword here, and ignores it: virtual_server of line 1 has ended in " +
				"line 7"},
		"missing }": {strings.TrimSuffix(validService(server11), "}\n") + validInstance(1, ""), "11*1",
			"inside virtual_server of line 1"},
		"surplus {":       {"{\n" + validInstance(1, ""), "vip1", "1: {: no keyword with a block precedes it"},
		"second instance": {validInstance(1, "") + validInstance(2, ""), "vip1", "7: vrrp_instance V: an earlier block has this name"},
		"other family": {validInstance(1, "virtual_ipaddress { fd00::2 }"), "vip1",
			"5: fd00::2: an earlier line makes this an instance for IPv4"},
		"late script": {validInstance(1, "track_script { s }") + "vrrp_script s { script /bin/s }", "vip1",
			"5: s: its vrrp_script only follows"},
		"byte-order mark": {"\ufeff" + validInstance(1, "") + validService(server11), "11*1",
			"takes the byte-order mark as part of the keyword"},
		"UTF-16":          {filetest.UTF16(validService(server11)), "", "1: the file: it has the byte-order mark of UTF-16"},
		"bare CR":         {strings.ReplaceAll(validInstance(1, ""), "\n", "\r"), "", "the lines end with a bare CR"},
		"zero byte":       {validService(server11 + "\x00" + server12), "11*1", "it has a zero byte"},
		"no-break space":  {validService(server11 + "\u00a0" + server12), "11*1", `"\u00a0real_server" is not plain ASCII`},
		"not UTF-8":       {validService("virtualhost gr\xfcn\n" + server11), "11*1", "4: virtualhost gr%FCn: it is not UTF-8"},
		"misread number":  {validService("real_server 10.0.0.11 80 { weight one }"), "11*0", `keepalived reads "one" as 0`},
		"quoted template": {validInstance(1, `notify "/bin/x {{.A}}"`), "vip1", ""},
		"random":          {validService("real_server 10.0.0.11 80 { weight ${_RANDOM 5 5}\n}\n" + server12), "11*5 12*1", ""},
		"after a brace":   {validInstance(1, "virtual_ipaddress { ~SEQ(N, 2, 3) 10.0.0.${N}\n} @lb1 priority 9"), "vip1 vip2 vip3", ""},
		"long comment":    {validService(server11 + "#" + strings.Repeat(" ", maxLine) + server12), "11*1 12*1", "as another line"},

		"comment in a definition": {validService("$S= \\\n# old\n" + server12 + server11), "12*1 11*1", "5: the line: it ends a definition"},
		"comment hides a block": {"$S= \\\n# old\n" + validInstance(1, "") + validService(server11), "11*1",
			"main process also takes the next line"},
		"empty line in a definition": {validService("$S= \\\n\n" + server12 + server11), "12*1 11*1", ""},
		"escaped # in global_defs":   {"global_defs {\nrouter_id lb\\#1\n}\n" + validService(server11), "11*1", ""},

		"priority of a peer": {validInstance(1, "@lb1 priority 150\n@lb2 priority 90"), "vip1", ""},
		"host is not named": {validInstance(1, "@lb2 priority 90"), "vip1",
			`no line names this one, "lb1": select the host of the file with --config-id`},
		"VIP of a peer": {validInstance(1, "@lb1 priority 150\nvirtual_ipaddress {\n@lb2 10.0.0.2\n}"), "vip1",
			"7: 10.0.0.2: it is for other hosts"},
		"server of a peer": {validService("@lb1 " + server11 + "@^lb1 " + server12), "11*1",
			"5: real_server 10.0.0.12 80: it is for other hosts"},
		"parameter of a peer": {"@lb1 $N=11\n@lb2 $N=12\n$A=10.0.0.${N}\n" + validService("real_server $A 80 { }"), "11*1",
			"2: $N: it is for other hosts (@lb2)"},
		"harmless parameter": {"@lb1 $P=150\n@lb2 $P=90\n" + validInstance(1, "priority $P"), "vip1", ""},
	} {
		got, notes := served(t, files(t, "keepalived.conf", tc.text), Options{ID: "lb1"})
		if got != tc.served || !strings.Contains(notes, tc.note) || (tc.note == "") != (notes == "") {
			t.Errorf("%s: serves %q, want %q and the note %q:\n%s", name, got, tc.served, tc.note, notes)
		}
	}
}

func TestIncludesThatKeepalivedSkips(t *testing.T) {
	path := files(t, "keepalived.conf", validService("include d/*\ninclude \"more\""), "d/a", server11, "d/b", server12, "d/old/c",
		server12,
		"more", server12)
	if err := os.Chmod(filepath.Join(filepath.Dir(path), "d/b"), 0o755); err != nil {
		t.Fatal(err)
	}
	got, notes := served(t, path, Options{})
	for _, want := range []string{"d/b, because it is executable", "d/old, because it is a directory",
		"takes the quotes as part of the name"} {
		if got != "11*1" || !strings.Contains(notes, want) {
			t.Errorf("serves %q, want 11*1 and the note %q:\n%s", got, want, notes)
		}
	}
}

func TestSkippedLinesShowNoSecrets(t *testing.T) {
	text := "@lb2 $SECRET=hunter2\n" + validInstance(1,
		"authentication {\n@lb2 auth_pass hunter2\nAuth_Pass hunter2\nauth_pass \"hunter2\n}\n"+
			"authentcation { auth_pass hunter2 }\n@lb2 authentication { auth_pass hunter2 }\n@lb2 notify \"/bin/x hunter2\"")
	if _, notes := served(t, files(t, "keepalived.conf", text), Options{ID: "lb1"}); strings.Contains(notes, "hunter2") || notes == "" {
		t.Errorf("got\n%s", notes)
	}
}

func TestTheInstalledVersionDecides(t *testing.T) {
	t.Setenv("W", "7")
	path := files(t, "keepalived.conf", validService("real_server 10.0.0.11 80 {\nweight 2\nuthreshold 9 ${_ENV W}\n}\n"+server12))
	for version, want := range map[Version]string{0: "11*2", 20301: "11*2", 20403: "11*2 12*1"} {
		got, notes := served(t, path, Options{Installed: func() Version { return version }})
		if got != want || !strings.Contains(notes, "keepalived has _ENV from 2.4.0") {
			t.Errorf("%s: serves %q, want %q:\n%s", version, got, want, notes)
		}
	}
}
