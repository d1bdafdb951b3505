package main

import (
	"fmt"
	"os"
	"testing"

	"github.com/drover-lb/drover/internal/filetest"
)

func TestOnlyNewAssignmentsAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	const head = "package p\nfunc f(n int) {\nif n = 1; n > 0 {}\n"
	filetest.Write(t, "changed.go", head+"}\n")
	filetest.Write(t, "deleted.go", "package q\n")
	for _, args := range [][]string{
		{"init", "-q"},
		{"add", "."},
		{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "-q", "-m", "base"},
	} {
		if _, err := git(args...); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove("deleted.go"); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, "changed.go", head+"if m := 2; m > 0 {\n} else if n = 3; n > 0 {}\nif n += 4; n > 0 {}\n}\n")
	filetest.Write(t, "untracked.go", head+"}\n")
	found, err := findNew("HEAD")
	if got, want := fmt.Sprint(found), "[changed.go:5:11 changed.go:6:4 untracked.go:3:4]"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	if _, err := findNew("unknown"); err == nil {
		t.Error("an unknown commit is accepted")
	}
}
