package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// mechanisms lists code that exists once, because copies come to disagree.
var mechanisms = []struct {
	pattern    string
	owner      string
	exceptions []string // this list only shrinks
}{
	{`\.RouteGet|\.MultiPath\b`, "internal/host/hostaddr", nil},
	{`\.AddrList\(|\.InterfaceAddrs\b|\.Addrs\(\)`, "internal/host/hostaddr",
		[]string{"realserver/kernel", "lab/topology", "api/healthcheck/probe/dropped.go"}},
	{`\.LinkSubscribe`, "internal/host/linkwatch", nil},
	{`\.LinkList\b`, "internal/host/linkwatch", []string{"lab"}},
	{`/net/udp`, "internal/host/udpsockets", nil},
	{`\.Sync\(\)|\.Fsync\(`, "internal/host/atomicfile", []string{"cli/commands/token.go", "lab/uml"}},
	{`%s,? and %d more|"%d more"`, "internal/phrase", nil},
	{`\b(gossip|admin|api|problem)\.Problem\{[{\s]*\w+:|return Problem\(d\)`, "internal/problem", nil},
	{`Unmarshal\((r|record)\.Value|gossip\.Decoded\[`, "cluster/gossip", nil},
}

func TestMechanismsExistOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	sources := make(map[string]string)
	for _, e := range entries {
		if e.Name() != "build" && e.Name()[0] != '.' {
			sourcesBelow(t, e.Name(), func(name, text string) { sources[name] = text })
		}
	}
	for _, m := range mechanisms {
		pattern, found := regexp.MustCompile(m.pattern), false
		for name, text := range sources {
			switch match := pattern.FindString(text); {
			case match == "":
			case below(name, m.owner):
				found = true
			case !slices.ContainsFunc(m.exceptions, func(dir string) bool { return below(name, dir) }):
				t.Errorf("%s contains %q: use %s instead", name, match, m.owner)
			}
		}
		if !found {
			t.Errorf("nothing in %s matches %s", m.owner, m.pattern)
		}
	}
}

func TestInternalIsGroupedBySubject(t *testing.T) {
	const limit = 28
	if entries, err := os.ReadDir(".."); err != nil || len(entries) > limit {
		t.Errorf("internal/ has %d entries (%v), the limit is %d: put the new package below one of its subjects", len(entries), err, limit)
	}
}

// One import of a shared package can add megabytes to these programs.
func TestSmallProgramsHaveFewDependencies(t *testing.T) {
	forbidden := []string{module + "api", module + "controller", module + "api/doctor", "github.com/cilium/ebpf",
		"github.com/hashicorp/memberlist"}
	for _, program := range []string{"drover-speaker", "drover-lab"} {
		const format = `{{.ImportPath}} {{join .Imports " "}}`
		out, err := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", "-f", format, "../../cmd/"+program).Output()
		if err != nil {
			t.Fatalf("go list for %s: %v", program, err)
		}
		for line := range strings.Lines(string(out)) {
			paths := strings.Fields(line)
			for _, imported := range paths[1:] {
				if slices.Contains(forbidden, imported) {
					t.Errorf("%s must not depend on %s, which %s imports", program, imported, paths[0])
				}
			}
		}
	}
}

// A call of reflect.Value.MethodByName, as in text/template, makes the linker keep every exported method: 4 MB of locked memory.
func TestDaemonsLetTheLinkerDropMethods(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, program := range []string{"drover-director", "drover-realserver"} {
		build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-dumpdep", "-o", os.DevNull, "../../cmd/"+program)
		out, err := build.CombinedOutput()
		if err != nil {
			t.Fatalf("go build for %s: %v", program, err)
		}
		if line := regexp.MustCompile(`.*<ReflectMethod>.*`).Find(out); line != nil {
			t.Errorf("%s looks up methods by reflection: %s", program, line)
		}
	}
}

// go test succeeds if a name matches no test, so a renamed test would silently stop running.
func TestMakefilesNameNoTests(t *testing.T) {
	const limit = 250
	main := filetest.Read(t, "../../Makefile")
	if n := strings.Count(main, "\n"); n > limit {
		t.Errorf("the Makefile has %d lines, the limit is %d: move targets to an included file", n, limit)
	}
	files := []string{"Makefile"}
	for _, m := range regexp.MustCompile(`(?m)^include (.*)`).FindAllStringSubmatch(main, -1) {
		files = append(files, strings.Fields(m[1])...)
	}
	// go test may only be called through testselect, or to compile a test.
	selects := regexp.MustCompile(`^[^#]*( -(run|skip)\b|\bTest[A-Z]|(\$\(GO\)|\bgo) test |tests,.* \./)`)
	for _, name := range files {
		for i, line := range strings.Split(filetest.Read(t, filepath.Join("../..", name)), "\n") {
			if selects.MatchString(line) && !strings.HasPrefix(line, "tests = ") && !strings.Contains(line, " test -c ") {
				t.Errorf("%s:%d names tests or packages: use $(call tests,$@), and give the tests a directive (CONTRIBUTING.md#tests)", name, i+1)
			}
		}
	}
}
