package commands

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// vrrpWith returns a keepalived.conf whose instance has one more line.
func vrrpWith(line string) string {
	return "vrrp_instance v {\ninterface eth0\n" + line + "\nvirtual_ipaddress {\n10.0.0.100/24\n}\n}\n"
}

func TestControlCharactersOfAFileAreNotPrinted(t *testing.T) {
	const word = "unknown\x1b[8m\u009b2J\b"
	for _, tc := range []struct{ command, text string }{
		{"import keepalived", vrrpWith(word + " 1")},
		{"import ldirectord", "virtual=10.0.0.100:80\n\treal=10.0.0.11:80 gate\n\t" + word + "=1\n"},
		{"import ipvsadm", "ipvsadm -A -t 10.0.0.100:80 -s rr\nipvsadm -a -t 10.0.0.100:80 -r 10.0.0.11 --" + word + "\n"},
		{"import haproxy", "listen a\n bind 127.0.0.1:8000\n " + word + " 1\n server s 127.0.0.1:9001\n"},
		{"import nginx", "events {} http {server {listen 8000; " + word + " 1; location / {proxy_pass http://127.0.0.1:9001;}}}"},
		{"validate", "vips: []\nservices: []\n" + word + ": 1\n"},
	} {
		_, out, errs := drover(t.Context(), "", append(strings.Fields(tc.command), filetest.Temp(t, "old\x1b[8m.conf", tc.text))...)
		if strings.ContainsAny(out+errs, "\x1b\u009b\b") || !strings.Contains(errs, "old") {
			t.Errorf("%s prints %q and %q", tc.command, out, errs)
		}
	}
}

func TestImportedScriptKeepsItsArguments(t *testing.T) {
	words := []string{"null", "NULL", "No", "010", "1e3", "-", "a:", "*x", "a,b", "%s", "é\u00a0", "a\u0085b"}
	path := filetest.Temp(t, "keepalived.conf", vrrpWith(`notify_master "/bin/hook `+strings.Join(words, " ")+`"`))
	_, site, _ := drover(t.Context(), "", "import", "keepalived", path)
	dir := filepath.Join(t.TempDir(), "s")
	if status, _, errs := drover(t.Context(), site, "init", "--from", "-", "--directors", "10.0.0.5,10.0.0.6", dir); status != 0 {
		t.Fatal(errs)
	}
	f, err := spec.Load(filepath.Join(dir, "10.0.0.5", "director.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if got := f.RoleHooks[0].Active; !slices.Equal(got[1:], words) {
		t.Errorf("the arguments are %q", got)
	}
}

func TestImportOmitsACommandThatYAMLCannotExpress(t *testing.T) {
	path := filetest.Temp(t, "keepalived.conf", vrrpWith(`notify_master "/bin/hook caf\351"`))
	status, site, errs := drover(t.Context(), "", "import", "keepalived", "--strict", path)
	if status != 1 || strings.Contains(site, "role_hooks") || !strings.Contains(errs, "not UTF-8") {
		t.Errorf("exit status %d\n%s%s", status, site, errs)
	}
}

func TestInitWritesANameThatIsAKeywordOfYAML(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "s")
	args := strings.Fields("init --vip 10.0.0.100 --directors null=10.0.0.5,no=10.0.0.6 --servers true=10.0.0.11 --pool null " + dir)
	if status, _, errs := drover(t.Context(), "", args...); status != 0 {
		t.Fatal(errs)
	}
	if status, _, errs := drover(t.Context(), "", "init", "--add", "--servers", "y=10.0.0.12", "--pool", "null", dir); status != 0 {
		t.Fatal(errs)
	}
}

func TestPrintedCommandsCopyFromAnyDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	// Like the real one, this scp takes HOST:FILE and -X for something other than a file.
	const scp = `scp() { shift; for a; do case $a in root@*) ;; -*) return 1 ;; ./*|/*) [ -f "$a" ] || return 1 ;; *:*) return 1 ;; ` +
		`*) [ -f "$a" ] || return 1 ;; esac; done; }; `
	for _, dir := range []string{"my site", "R&D", "a$(touch marker)", "it's", "a:b", "./-x", "*"} {
		for _, options := range []string{"--vip 10.0.0.100 --directors 10.0.0.5,10.0.0.6 --servers 10.0.0.11", "--add --servers 10.0.0.12"} {
			_, out, errs := drover(t.Context(), "", slices.Concat([]string{"init"}, strings.Fields(options), []string{dir})...)
			commands := slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return !strings.HasPrefix(line, "scp ") })
			err := exec.Command("/bin/sh", "-ec", scp+strings.Join(commands, "\n")).Run()
			if _, missing := os.Stat("marker"); err != nil || missing == nil || len(commands) == 0 {
				t.Fatalf("%v:\n%s%s", err, out, errs)
			}
		}
	}
}

func TestOutputWithASecretIsNotReadableByAll(t *testing.T) {
	const plain = "listen a\n bind 127.0.0.1:8000\n mode http\n server s 127.0.0.1:9001\n"
	empty := filetest.Temp(t, "empty.yaml", "vips: []\nservices: []\n")
	withCheck := func(uri string) string {
		return "vips: []\nservices: [{address: 10.0.0.100, port: 80, real_servers: [10.0.0.11], checks: {type: http, uri: '" + uri + "'}}]\n"
	}
	for _, tc := range []struct {
		command, text         string
		source, before, after fs.FileMode
	}{
		{"import haproxy", plain, 0o644, 0o644, 0o644},
		{"import haproxy", plain, 0o600, 0o644, 0o600},
		{"import haproxy", plain + " http-request set-header Authorization s3cret\n", 0o644, 0o664, 0o600},
		{"import haproxy", plain + " http-request set-header Authorization s3cret\n", 0o600, 0o640, 0o640},
		{"import keepalived", vrrpWith(""), 0o644, 0o644, 0o644},
		{"import keepalived", vrrpWith(`notify_master "/bin/hook s3cret"`), 0o644, 0o644, 0o600},
		{"diff " + empty, withCheck("/"), 0o644, 0o644, 0o644},
		{"diff " + empty, withCheck("/?token=s3cret"), 0o644, 0o644, 0o600},
		{"keys generate", "", 0, 0o644, 0o600},
	} {
		args := strings.Fields("drover " + tc.command)
		if tc.text != "" {
			args = append(args, fileWithMode(t, tc.text, tc.source))
		}
		out, err := os.OpenFile(fileWithMode(t, "", tc.before), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		status := run(t.Context(), args, nil, out, io.Discard)
		info, err := out.Stat()
		out.Close()
		if err != nil {
			t.Fatal(err)
		}
		if status > 1 || info.Size() == 0 || info.Mode() != tc.after {
			t.Errorf("%+v: exit status %d, %d bytes with mode %v", tc, status, info.Size(), info.Mode())
		}
	}
}

func fileWithMode(t *testing.T, text string, mode fs.FileMode) string {
	path := filetest.Temp(t, "file", text)
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
	return path
}
