package commands

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// There is a page for each command, which lists all of its options and contains no accidental roff requests.
func TestManPages(t *testing.T) {
	dir := t.TempDir()
	if status, out, errs := drover(t.Context(), "", "man", dir); status != 0 || out != "" || errs != "" {
		t.Fatalf("%d, %q, %q", status, out, errs)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.1"))
	if err != nil || len(files) < 20 {
		t.Fatal(files, err)
	}
	for _, path := range files {
		text := filetest.Read(t, path)
		statuses := "3 if no director responds"
		if filepath.Base(path) == "drover-ipvsadm.1" {
			statuses = "255 if the kernel rejected"
		}
		for _, want := range []string{".TH DROVER", ".SH NAME\n", ".SH SYNOPSIS\n", ".SH EXIT STATUS\n0 if all is well; ", statuses, ".SH SEE ALSO\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %q", path, want)
			}
		}
		for line := range strings.Lines(text) {
			request, _, _ := strings.Cut(strings.TrimSpace(line), " ")
			switch {
			case strings.HasPrefix(request, "."):
				if !strings.Contains(" .TH .SH .TP .PP .nf .fi ", " "+request+" ") {
					t.Errorf("%s: request %q", path, line)
				}
			case strings.HasPrefix(line, "'"):
				t.Errorf("%s: request %q", path, line)
			}
		}
	}
	page := filetest.Read(t, filepath.Join(dir, "drover-service.1"))
	for _, want := range []string{
		".SH DROVER SERVICE ADD\n", "\\fB\\-t, \\-\\-tcp\\-service ADDRESS:PORT\\fR\nthe TCP service at ADDRESS:PORT\n",
		"\\fB\\-\\-director ADDRESS\\fR\n", "(default: $DROVER_DIRECTOR or /run/drover/director.sock)\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q in\n%s", want, page)
		}
	}
	if page := filetest.Read(t, filepath.Join(dir, "drover-director.yaml.5")); !strings.Contains(page, "/etc/drover/director.yaml\\fR\n") {
		t.Errorf("no path in\n%s", page)
	}
	references, err := filepath.Glob(filepath.Join(dir, "*.5"))
	if err != nil || len(references) < 4 {
		t.Fatal(references, err)
	}
	files = append(files, references...)
	page = filetest.Read(t, filepath.Join(dir, "drover-specification.yaml.5"))
	if want := "\\%services.checks.interval\\fR\nThe time between two probes."; !strings.Contains(page, want) {
		t.Errorf("no %q in\n%s", want, page)
	}
	groff := tooltest.Path(t, "groff")
	if out, err := exec.CommandContext(t.Context(), groff, append([]string{"-man", "-ww", "-z"}, files...)...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: %v, %s", err, out)
	}
}
