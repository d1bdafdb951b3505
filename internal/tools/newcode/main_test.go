package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func git(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput(); err != nil {
		t.Fatalf("git %s: %v\n%s", args, err, out)
	}
}

// commitAll makes the current directory a repository with one commit.
func commitAll(t *testing.T) {
	t.Helper()
	git(t, "init", "-q")
	git(t, "add", ".")
	git(t, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-q", "-m", "base")
}

func TestOnlyNewAssignmentsAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	const head = "package p\nfunc f(n int) {\nif n = 1; n > 0 {}\n"
	filetest.Write(t, "changed.go", head+"}\n")
	filetest.Write(t, "deleted.go", "package q\n")
	commitAll(t)
	if err := os.Remove("deleted.go"); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, "changed.go", head+"if m := 2; m > 0 {\n} else if n = 3; n > 0 {}\nif n += 4; n > 0 {}\n}\n")
	filetest.Write(t, "untracked.go", head+"}\n")
	found, err := findNew(checkAssignments, "HEAD")
	for i := range found {
		found[i], _, _ = strings.Cut(found[i], ": ")
	}
	if got, want := fmt.Sprint(found), "[changed.go:5:11 changed.go:6:4 untracked.go:3:4]"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	if _, err := findNew(checkAssignments, "unknown"); err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("an unknown commit: %v", err)
	}
}

// The settings and the owner of a clone do not change the result.
func TestUnusualClone(t *testing.T) {
	t.Chdir(t.TempDir())
	const old = "var x = a && b || c\n"
	filetest.Write(t, "größe.go", "package p\n"+old)
	commitAll(t)
	git(t, "config", "diff.interHunkContext", "10")
	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "true")
	filetest.Write(t, "größe.go", "package p\nvar w int\n"+old+"var y = a || b && c\n")
	found, err := findNew(checkConditions, "HEAD")
	if err != nil || len(found) != 1 || !strings.HasPrefix(found[0], "größe.go:4:") {
		t.Errorf("got %q, %v; want only line 4", found, err)
	}
}

func TestConditions(t *testing.T) {
	for condition, want := range map[string]string{
		"a && b && c":                  "",
		"a || (b && c)":                "",
		"a && b && f(c || d || e)":     "",
		"a+b+c+d > 0":                  "",
		"a && b && c && d":             "condition of 4",
		"a && !(b || (c && d)) && e":   "condition of 5",
		"f(func() { g(a || b && c) })": "&& mixed with ",
		"a && b || c":                  "&& mixed with ",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\nvar x = "+condition, 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		checkConditions(file, func(_ ast.Node, message string) { got += message[:14] })
		if got != want {
			t.Errorf("%s: got %q, want %q", condition, got, want)
		}
	}
}
