package layout

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// CONTRIBUTING.md describes every directory at the top of the tree, and ARCHITECTURE.md names only paths that exist.
func TestDirectoriesAreDescribed(t *testing.T) {
	read := func(path string) string {
		return filetest.Read(t, "../../"+path)
	}
	contributing := read("CONTRIBUTING.md")
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if name := e.Name(); e.IsDir() && name != "build" && !strings.HasPrefix(name, ".") && !strings.Contains(contributing, "\n| `"+name+"/` |") {
			t.Errorf("CONTRIBUTING.md does not describe %s/", name)
		}
	}
	paths := 0
	for _, m := range regexp.MustCompile("`([a-z]+(?:/[a-z0-9_*.]+)+)`").FindAllStringSubmatch(read("ARCHITECTURE.md"), -1) {
		paths++
		if _, err := os.Stat("../../" + m[1]); err != nil && !strings.Contains(m[1], "*") {
			t.Errorf("ARCHITECTURE.md names %s: %v", m[1], err)
		}
	}
	if paths < 20 {
		t.Errorf("only %d paths are found in ARCHITECTURE.md", paths)
	}
}

// go doc explains each directory with Go code, except cmd, where each program has its own comment.
func TestDirectoriesHaveAPackageComment(t *testing.T) {
	for dir := range rules {
		if strings.Contains(dir, "/") || dir == "cmd" {
			continue
		}
		found := false
		sourcesBelow(t, dir, func(name, text string) {
			found = found || (path.Dir(name) == dir && strings.HasPrefix(text, "// Package "+dir+" "))
		})
		if !found {
			t.Errorf("%s/doc.go must explain the directory", dir)
		}
	}
}
