package keepalived

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/checks"
)

// importCheck returns the script that an import has for the lines of a MISC_CHECK, and its notes.
func importCheck(t *testing.T, globals, lines string, v Version) (script checks.Script, notes string) {
	t.Helper()
	text := validService("real_server 10.0.0.11 80 {\nMISC_CHECK {\n"+lines+"\n}\n}") + "global_defs {\n" + globals + "\n}\n"
	path, o := files(t, "keepalived.conf", text), Options{Installed: func() Version { return v }}
	r, err := Read(path, o)
	if err != nil {
		t.Fatal(err)
	}
	if doc, refused := r.Document("keepalived.conf"); len(refused) > 0 {
		t.Errorf("%v\n%s", refused, doc)
	}
	_, notes = served(t, path, o)
	if len(r.Services[0].Checks) == 0 {
		return script, notes
	}
	return r.Services[0].Checks[0].Script, notes
}

func TestProgramsGetTheArgumentsOfKeepalived(t *testing.T) {
	for _, tc := range []struct {
		arguments string
		version   Version
		want      string
		noted     bool
	}{
		{`-s \"all is well\"`, 0, "<-s><all is well>", true},
		{`-s \"all is well\"`, 20301, "<-s><all is well>", true},
		{`-s \"all is well\"`, 20302, `<-s><"all><is><well">`, true},
		{`a\\.b`, 20207, "<a.b>", true},
		{`'' 'a b'`, 0, "<><a b>", false},
		{`http://a/b;c=d a&b`, 0, "<http://a/b;c=d><a&b>", false},
		{`'PING\r\n' x`, 20207, "<PING\r\n><x>", false},
		{`a | tr a b`, 20207, "<a><|><tr><a><b>", true},
		{`a | tr a b`, 10305, "<b>", true},
		{`a | tr a b`, 0, "<b>", true},
		{`a" "b`, 0, "<a>", true},
	} {
		script, notes := importCheck(t, "", `misc_path "/usr/bin/printf '<%s>' `+tc.arguments+`"`, tc.version)
		argv := strings.Split(script.Command, "\n")
		got, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).Output()
		if err != nil || string(got) != tc.want || (notes != "") != tc.noted {
			t.Errorf("%+v: %q prints %q, %v\n%s", tc, argv, got, err, notes)
		}
	}
}

func TestScriptsThatCannotStartAreReported(t *testing.T) {
	onThisHost(t)
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	dir, own := t.TempDir(), "script_user "+me.Username
	for name, mode := range map[string]os.FileMode{"bare": 0o755, "plain": 0o644, "open": 0o777} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("exit 0\n"), mode); err != nil || os.Chmod(path, mode) != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct{ globals, lines, command, note string }{
		{own, "misc_path DIR/bare", "/bin/sh DIR/bare", "has no #! line"},
		{own, "misc_path DIR/plain", "DIR/plain", "it is not executable"},
		{own, "misc_path DIR/none", "DIR/none", "program not found"},
		{own, "misc_path no-such-program", "/usr/bin/env no-such-program", "program not found"},
		{own, "misc_path /bin/true\nuser no-such-user", "/bin/true", "its user no-such-user does not exist"},
		{"script_user root\nenable_script_security", "misc_path DIR/open", "", "others can change"},
	} {
		script, notes := importCheck(t, tc.globals, strings.ReplaceAll(tc.lines, "DIR", dir), 0)
		if got := strings.NewReplacer("\n", " ", dir, "DIR").Replace(script.Command); got != tc.command || !strings.Contains(notes,
			tc.note) {
			t.Errorf("%+v: got %q\n%s", tc, got, notes)
		}
	}
}

func TestScriptSecurityNeverFallsBackToRoot(t *testing.T) {
	if script, _ := importCheck(t, "enable_script_security", "misc_path /bin/true", 0); script.User != securityUser {
		t.Errorf("it runs as %s", script.User)
	}
}
