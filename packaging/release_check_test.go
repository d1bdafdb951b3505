package packaging

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const commitAll = "git add . && git -c user.name=t -c user.email=t@example.com -c commit.gpgsign=false commit -qm test"

func TestReleaseCheckContinues(t *testing.T) {
	script, err := filepath.Abs("release-check.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	filetest.Write(t, dir+"/.gitignore", "/ran\n/results\n/b.sh\n/driver\n")
	filetest.Write(t, dir+"/Makefile", "a c:\n\tprintf $@ >>ran\nb:\n\tprintf $@ >>ran; . ./b.sh\n")
	for _, step := range []struct{ before, partB, ran, table string }{
		{"git init -q && " + commitAll, "kill $(cat driver); sleep 600", "ab", "passed,interrupted,not run,FAILED"},
		{":", "false", "bc", "passed,FAILED,passed,FAILED"},
		{":", `test -n "$CI" -a -z "$ROWS$FORMER"`, "b", "passed,passed,passed,passed"},
		{":", "false", "", "passed,passed,passed,passed"},
		{"echo >new", "true", "abc", "passed,passed,passed,passed"},
		{commitAll, "echo >>new", "ab", "passed,not run,not run,FAILED"},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", step.before+`; : >ran; echo $$ >driver; exec "$0" results a b c`, script)
		filetest.Write(t, dir+"/b.sh", step.partB)
		// These settings must not reach a part: each would record a pass for less than the whole.
		cmd.Dir, cmd.Env = dir, append(cmd.Environ(), "MAKEFLAGS=i", "ROWS=holder", "FORMER=HEAD", "CI=")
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

func TestReleaseCheckNamesPartsOnTheRealClock(t *testing.T) {
	script, err := filepath.Abs("release-check.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	warning := regexp.MustCompile(`echo "using Debian's kernel.*?"`).FindString(filetest.Read(t, "../soak.mk"))
	filetest.Write(t, dir+"/.gitignore", "/results\n")
	filetest.Write(t, dir+"/Makefile", "virtual:\n\ttrue\nreal:\n\t@"+warning+"\n")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", "git init -q && "+commitAll+` && "$0" results virtual real`, script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	named := regexp.MustCompile(`(?m)^(\S+) ran on the real clock`).FindAllStringSubmatch(string(out), -1)
	if err != nil || len(named) != 1 || named[0][1] != "real" {
		t.Errorf("got the error %v:\n%s", err, out)
	}
}
