//test:pure

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const repository = "../../.."

// call is a use of testselect in a makefile.
type call struct {
	selector string
	command  []string
}

// callsOf returns the calls that make would run for the targets.
func callsOf(t *testing.T, targets ...string) (calls []call) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", append([]string{"--dry-run", "-C", repository}, targets...)...)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
	for _, m := range regexp.MustCompile(`testselect '(.*?)' (.*)`).FindAllStringSubmatch(string(out), -1) {
		calls = append(calls, call{m[1], strings.Fields(m[2])})
	}
	for _, m := range regexp.MustCompile(`testsummary .* --no-print-directory (.*)`).FindAllStringSubmatch(string(out), -1) {
		calls = append(calls, callsOf(t, strings.Fields(m[1])...)...)
	}
	return calls
}

// runsOf returns the calls that run each test.
func runsOf(t *testing.T, packages []*testPackage, calls []call) map[*test][]call {
	t.Helper()
	runs := map[*test][]call{}
	for _, c := range calls {
		found := false
		for _, p := range packages {
			for _, test := range p.compiledBy(c.command) {
				if _, ok := test.match(c.selector); ok {
					runs[test], found = append(runs[test], c), true
				}
			}
		}
		if !found {
			t.Errorf("a target selects the labels %q, which no test has", c.selector)
		}
	}
	return runs
}

func TestTargetsRunEveryTest(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	packages, err := scan(repository)
	if err != nil {
		t.Fatal(err)
	}
	ci := callsOf(t, "test", "test-more")
	all := append(callsOf(t, "soak", "bench", "bench-availability", "generate"), ci...)
	known := []string{"first"}
	for _, c := range all {
		known = append(known, strings.Fields(strings.ReplaceAll(c.selector, "!", ""))...)
	}
	inCI, inAny := runsOf(t, packages, ci), runsOf(t, packages, all)
	for _, p := range packages {
		for _, test := range p.tests {
			if len(inAny[test]) == 0 {
				t.Errorf("%s: no target runs %s: add a directive such as //test:soak-cluster (CONTRIBUTING.md#tests)", p.dir, test.name)
			}
			for label := range test.labels {
				if !slices.Contains(known, label) && !strings.Contains(fmt.Sprint(test.constraint), label) {
					t.Errorf("%s: %s has the directive //test:%s, which no target uses", p.dir, test.name, label)
				}
			}
			modes := map[[2]bool]bool{}
			for _, c := range inCI[test] {
				modes[[2]bool{slices.Contains(c.command, "-race"), slices.Contains(c.command, "-short")}] = true
			}
			if len(modes) < len(inCI[test]) {
				t.Errorf("%s: CI runs %s twice in the same mode: %v", p.dir, test.name, inCI[test])
			}
		}
	}
}
