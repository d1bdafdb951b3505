package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/lab"
)

// All commands in the README exist: make targets, labs, and commands of this program.
func TestCommandsOfTheReadme(t *testing.T) {
	page, err := doccode.Read("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	tried := 0
	for _, text := range page.Commands {
		words := strings.Fields(strings.TrimPrefix(text, "sudo "))
		if len(words) < 2 {
			continue
		}
		switch {
		case words[0] == "make":
			cmd := exec.CommandContext(t.Context(), "make", append([]string{"-n"}, words[1:]...)...)
			cmd.Dir = "../.."
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%q: %v: %s", text, err, out)
			} else if strings.Contains(string(out), "Complete output:") {
				t.Errorf("%q replaces the log of the tests even with -n", text)
			}
		case strings.HasSuffix(words[0], "drover") && len(words) == 4 && words[1] == "lab" && words[2] == "run":
			if _, err := lab.Load("../../" + words[3]); err != nil {
				t.Errorf("%q: %v", text, err)
			}
		case words[0] == "drover":
			if status, _, errs := drover(t.Context(), "", words[1], "--help"); status != 0 {
				t.Errorf("%q: %s", text, errs)
			}
		default:
			continue
		}
		tried++
	}
	if tried < 5 {
		t.Errorf("only %d commands were found", tried)
	}
}

// Files that the pages mention or link to exist, and are installed in the same places.
func TestPagesHaveNoBrokenLinks(t *testing.T) {
	names, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	path, link := regexp.MustCompile("`((?:docs|packaging|examples)/[A-Za-z0-9./-]+)`"), regexp.MustCompile(`\]\(([^):#]+)(?:#[^)]*)?\)`)
	links := 0
	for _, name := range append(names, "../../README.md") {
		b := filetest.Read(t, name)
		for _, m := range path.FindAllStringSubmatch(b, -1) {
			if _, err := os.Stat("../../" + m[1]); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, m := range link.FindAllStringSubmatch(b, -1) {
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(name), m[1])); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if links == 0 {
		t.Error("no page has a link")
	}
}

// The README's import works for a usual keepalived.conf, and both its result and the README's own specification are valid.
func TestSpecificationsOfTheReadme(t *testing.T) {
	page, err := doccode.Read("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(page.Commands, func(c string) bool { return strings.Contains(c, "drover import ") })
	if i < 0 {
		t.Fatalf("the README has no import, but %q", page.Commands)
	}
	command, name, _ := strings.Cut(page.Commands[i], " > ")
	command = strings.Replace(command, "/etc/keepalived/", "../../examples/from-keepalived/", 1)
	status, imported, errs := drover(t.Context(), "", strings.Fields(command)[1:]...)
	if status != 0 || len(page.Named(name)) != 1 {
		t.Fatalf("%s: exit status %d, %s; the README has %d files %q", command, status, errs, len(page.Named(name)), name)
	}
	for _, text := range []string{imported, page.Named(name)[0]} {
		status, out, errs := drover(t.Context(), "", "validate", filetest.Temp(t, name, text))
		if status != 0 || !strings.Contains(text, "port: 80") {
			t.Errorf("exit status %d, %s%s for:\n%s", status, out, errs, text)
		}
	}
}
