// Package newlines finds the lines of Go files that are new since a commit.
package newlines

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// lineRange is a half-open range of line numbers.
type lineRange struct{ first, end int }

// Files has the added and changed lines, by the name of the file.
type Files map[string][]lineRange

// Overlap reports whether any of the lines from first to last of a file is new.
func (f Files) Overlap(name string, first, last int) bool {
	return slices.ContainsFunc(f[name], func(r lineRange) bool { return r.first <= last && first < r.end })
}

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// Since compares the work tree in the current directory, including untracked files, with a commit.
func Since(commit string) (Files, error) {
	diff, err := git("diff", "--no-color", "--no-ext-diff", "--no-prefix", "--find-renames", "-l0", "--unified=0",
		"--inter-hunk-context=0", commit, "--", "*.go")
	if err != nil {
		return nil, fmt.Errorf("cannot compare with commit %s; in a shallow clone, run git fetch --unshallow: %w", commit, err)
	}
	changed, file := Files{}, ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		} else if m := hunkHeader.FindStringSubmatch(line); m != nil && m[2] != "0" {
			first, _ := strconv.Atoi(m[1])
			count, _ := strconv.Atoi(m[2]) // omitted for one line
			changed[file] = append(changed[file], lineRange{first, first + max(count, 1)})
		}
	}
	untracked, err := git("ls-files", "--others", "--exclude-standard", "--", "*.go")
	for line := range strings.Lines(untracked) {
		changed[strings.TrimSpace(line)] = []lineRange{{1, math.MaxInt}}
	}
	return changed, err
}

// git runs git in the current directory, which may belong to another user, and returns its output with unquoted file names.
func git(args ...string) (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	cmd := exec.Command("git", append([]string{"-c", "safe.directory=" + dir, "-c", "core.quotePath=false"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
