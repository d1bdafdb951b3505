package packaging

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
)

func TestReleaseCheckContinues(t *testing.T) {
	script, err := filepath.Abs("release-check.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	filetest.Write(t, dir+"/.gitignore", "/ran\n/results\n")
	filetest.Write(t, dir+"/Makefile", "a c:\n\tprintf $@ >>ran\nb:\n\tprintf $@ >>ran; eval \"$$B\"\n")
	const commit = "git add . && git -c user.name=t -c user.email=t@example.com -c commit.gpgsign=false commit -qm test"
	for _, step := range []struct{ before, partB, ran, table string }{
		{"git init -q && " + commit, "kill $DRIVER; sleep 600", "ab", "passed,interrupted,not run,FAILED"},
		{":", "false", "bc", "passed,FAILED,passed,FAILED"},
		{":", `test -n "$CI"`, "b", "passed,passed,passed,passed"},
		{":", "false", "", "passed,passed,passed,passed"},
		{"echo >new", "true", "abc", "passed,passed,passed,passed"},
		{commit, "echo >>new", "ab", "passed,not run,not run,FAILED"},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", step.before+`; : >ran; export DRIVER=$$; exec "$0" results a b c`, script)
		cmd.Dir, cmd.Env = dir, append(cmd.Environ(), "B="+step.partB, "MAKEFLAGS=", "CI=")
		out, err := cmd.CombinedOutput()
		var table []string
		for _, m := range regexp.MustCompile(`(?m)^\S+ +(\S.*?) +\d+:\d\d$`).FindAllSubmatch(out, -1) {
			table = append(table, string(m[1]))
		}
		ran := filetest.Read(t, dir+"/ran")
		if ran != step.ran || strings.Join(table, ",") != step.table || (err != nil) != strings.HasSuffix(step.table, "FAILED") {
			t.Fatalf("want %+v; ran %q with the error %v:\n%s", step, ran, err, out)
		}
	}
}

// Each of these settings would record a pass for less than the whole part.
func TestReleaseCheckRejectsPartialRuns(t *testing.T) {
	for setting, advice := range map[string]string{
		"MAKEFLAGS=i": "make -i hides failures",
		"ROWS=holder": "unset ROWS",
		"FORMER=HEAD": "unset FORMER",
		"RELEASES=":   "unset FORMER and RELEASES",
	} {
		cmd := exec.CommandContext(t.Context(), "./release-check.sh", t.TempDir(), "unknown-target")
		cmd.Env = append(cmd.Environ(), "MAKEFLAGS=", "ROWS=", setting)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), advice) {
			t.Errorf("%s: got %v and %q, want exit status 2 and %q", setting, err, out, advice)
		}
	}
}
