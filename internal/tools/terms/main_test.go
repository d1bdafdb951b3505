package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// inTree changes to a new directory with some files.
func inTree(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, files)
}

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func chosen(t *testing.T, s selection) (keys []string) {
	t.Helper()
	terms, err := s.choose(t.Output())
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range terms {
		keys = append(keys, fmt.Sprintf("%s is %t", x.key(), x.disabled))
	}
	return keys
}

func TestTermsAndTheirDisabledValues(t *testing.T) {
	inTree(t, map[string]string{"p/p.go": `package p
const constant = true && false
func (r *T) f() bool {
	if a {}
	switch { case b, !(c || d): }
	switch tag { case e: }
	return a && (g || any(func() bool { return h && i }))
}
func other() bool { return x || y }`})
	want := []string{"a is false", "b is false", "c is false", "d is false", "a #2 is true", "g is false",
		"any((func() bool literal)) is false", "h is true", "i is true"}
	for i := range want {
		want[i] = "p/p.go T.f: " + want[i]
	}
	if got := chosen(t, selection{places: []string{"p/p.go:f"}}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, place := range []string{"q", "p/q.go", "p/p.go:f,renamed"} {
		if _, err := termsAt(place); err == nil {
			t.Errorf("%s does not exist, but is accepted", place)
		}
	}
}

func TestSampleOfNewTerms(t *testing.T) {
	const old, added = "package p\nvar a = b && c\n", "var d = e || f || g || h\n"
	inTree(t, map[string]string{"p/p.go": old})
	script := "git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -q -m old"
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	write(t, map[string]string{"p/p.go": old + added, "p/p_test.go": old, "ptest/p.go": old, "p/tagged.go": "//go:build lab\n\n" + old})
	all := chosen(t, selection{since: "HEAD"})
	if len(all) != 4 || all[0] != "p/p.go var: e is false" {
		t.Fatalf("got %q, want the four new terms of p.go", all)
	}
	samples := make(map[string]bool)
	for seed := range uint64(5) {
		s := selection{since: "HEAD", sample: 2, seed: seed}
		first, second := chosen(t, s), chosen(t, s)
		if len(first) != 2 || !slices.Equal(first, second) {
			t.Errorf("seed %d selects %q, and then %q", seed, first, second)
		}
		samples[fmt.Sprint(first)] = true
	}
	if len(samples) == 1 {
		t.Error("the seed has no effect")
	}
}

func TestListNeedsReasons(t *testing.T) {
	for list, want := range map[string]string{
		"# comment\na\nb\n  why\n\nc\n\twhy": "<nil>",
		"a\n\nb\n  why\n":                    "list:1: add an indented line",
		"a\n  why\nb":                        "list:3: add an indented line",
		"a\n  why\na\n  why\n":               "list:3: line 1 has the same term",
	} {
		inTree(t, map[string]string{"list": list})
		if _, err := readSurvivors("list"); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", list, err, want)
		}
	}
}

const examplePackage = `package p
func Tested(a, b bool) bool { return a && b }
func Flaky(c, d bool) bool { return c || d }
func Spin(n int) {
	for {
		if n == 0 { return }
	}
}
func Count(add func() bool) { if add() { println() } }`

// TestFlaky fails in its second run, which is the first one without a term. TestBroken always fails.
const exampleTests = `package p
import ("os"; "testing")
func TestTested(t *testing.T) { if Tested(false, true) { t.Fail() } }
func TestSpin(t *testing.T) { Spin(0) }
func TestCount(t *testing.T) { n := 0; Count(func() bool { n++; return true }); if n != 1 { t.Fail() } }
func TestBroken(t *testing.T) { Tested(true, false); t.Fail() }
func TestFlaky(t *testing.T) {
	Flaky(true, false)
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, 0), 0o600)
	if len(runs) == 1 { t.Fail() }
}`

func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a package, and waits for an endless loop")
	}
	list := "p/p.go Flaky: d\np/p.go Tested: a\np/p.go Gone: e\n  a reason\n"
	inTree(t, map[string]string{"go.mod": "module m\ngo 1.24\n", "p/p.go": examplePackage, "p/p_test.go": exampleTests, "list": list})
	check := func(place string, wantPassed bool, want ...string) {
		t.Helper()
		var out strings.Builder
		o := &options{selection: selection{places: []string{place}}, survivors: "list", jobs: 2, verbose: true}
		passed, err := run(t.Context(), o, &out)
		if err != nil || passed != wantPassed {
			t.Errorf("got %t and %v, want %t:\n%s", passed, err, wantPassed, &out)
		}
		for _, line := range want {
			if !strings.Contains(out.String(), line) {
				t.Errorf("the output lacks %q:\n%s", line, &out)
			}
		}
	}
	check("p", false, "TestBroken is ignored", "list:2: TestTested catches this term", "list:3: there is no such term",
		"SURVIVED, line 2: p/p.go Tested: b\n", "SURVIVED, line 3: p/p.go Flaky: c\n", "listed, line 3: p/p.go Flaky: d\n",
		"caught by TestSpin, line 6: p/p.go Spin: n == 0\n", "SURVIVED, line 9: p/p.go Count: add()\n",
		"6 terms: 2 caught, 1 listed, 3 survived")
	write(t, map[string]string{"list": "p/p.go Tested: b\n  a reason\n"})
	check("p/p.go:Tested", true)
	write(t, map[string]string{"list": "p/p.go Tested: a\np/p.go Tested: b\n  a reason\n"})
	check("p/p.go:Tested", false, "0 survived")
	if source, _ := os.ReadFile("p/p.go"); string(source) != examplePackage {
		t.Errorf("the source has changed:\n%s", source)
	}
}
