package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Answers to the prompts and command-line options create the same files. After an invalid answer, the question is repeated.
func TestInit(t *testing.T) {
	t.Chdir(t.TempDir())
	answers := "10.0.0.1OO\n\n10.0.0.100\n10.0.0.11 10.0.0.100\n10.0.0.11 10.0.0.12\n10.0.0.11, 10.0.0.12, 10.0.0.13"
	status, out, errs := drover(t.Context(), answers, "init", "asked")
	if status != 0 || errs != "" || !strings.Contains(out, "scp -p asked/10.0.0.13/* root@10.0.0.13:/etc/drover/") {
		t.Fatalf("%d, %s\n%s", status, out, errs)
	}
	options := []string{"init", "--vip", "10.0.0.100", "--directors", "10.0.0.11,10.0.0.12", "--servers", "10.0.0.11,10.0.0.12,10.0.0.13", "given"}
	if status, _, errs := drover(t.Context(), "", options...); status != 0 {
		t.Fatal(errs)
	}
	files, err := filepath.Glob("asked/*/*")
	if err != nil || len(files) != 17 {
		t.Fatalf("%q, %v", files, err)
	}
	for _, path := range files {
		a := filetest.Read(t, path)
		if filepath.Base(path) == "cluster.key" {
			if s, err := os.Stat(path); err != nil || s.Mode().Perm() != 0o600 {
				t.Errorf("%s can be read by others: %v, %v", path, s.Mode(), err)
			}
			continue
		}
		if b, err := os.ReadFile(strings.Replace(path, "asked", "given", 1)); err != nil || a != string(b) {
			t.Errorf("%s: %v\n%s\n%s", path, err, a, b)
		}
	}
	if status, _, errs := drover(t.Context(), "", options...); status != 1 || !strings.Contains(errs, "given already exists") {
		t.Errorf("a directory that exists: %d, %s", status, errs)
	}
	if status, _, errs := drover(t.Context(), "", "init", "other"); status != 2 || !strings.Contains(errs, "--vip is missing") {
		t.Errorf("no terminal for questions: %d, %s", status, errs)
	}
}

// If both real servers run on the directors' hosts, the third vote comes from a witness.
func TestInitWithWitness(t *testing.T) {
	t.Chdir(t.TempDir())
	two := []string{"init", "--vip", "10.0.0.100", "--directors", "10.0.0.11,10.0.0.12", "--servers", "10.0.0.11,10.0.0.12"}
	if status, out, errs := drover(t.Context(), "", two...); status != 2 || !strings.Contains(out, "need a third vote") || !strings.Contains(errs, "--witness is missing") {
		t.Errorf("%d, %s, %s", status, out, errs)
	}
	if status, _, errs := drover(t.Context(), "", append(two, "--witness", "10.0.0.13")...); status != 0 {
		t.Fatal(errs)
	}
	for file, want := range map[string]string{"10.0.0.13/realserver.yaml": "vips: []", "10.0.0.11/director.yaml": "{name: witness1, address: 10.0.0.13, director: false}"} {
		if b, err := os.ReadFile("drover-cluster/" + file); err != nil || !strings.Contains(string(b), want) {
			t.Errorf("%s: %v\n%s", file, err, b)
		}
	}
}

func TestInitRemovesKeysOfInterruptedRuns(t *testing.T) {
	dir := t.TempDir()
	for name, age := range map[string]time.Duration{".drover-init-1": time.Hour, ".drover-init-2": 0} {
		path := filepath.Join(dir, name)
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	if err := writeHosts(filepath.Join(dir, "hosts"), nil); err != nil {
		t.Fatal(err)
	}
	left, _ := filepath.Glob(filepath.Join(dir, ".drover-init-*"))
	if len(left) != 1 || filepath.Base(left[0]) != ".drover-init-2" {
		t.Errorf("remaining: %q, want only the directory of the other run", left)
	}
}
