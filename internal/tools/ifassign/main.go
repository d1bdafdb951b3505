// Command ifassign reports assignments in the initialiser of an if statement, where they are easy to miss. Declarations with := are
// allowed.
//
// Usage:
//
//	ifassign COMMIT
//
// It checks the lines of the work tree that are new since COMMIT, including untracked files.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: ifassign COMMIT")
		os.Exit(2)
	}
	found, err := findNew(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "ifassign:", err)
		os.Exit(2)
	}
	for _, position := range found {
		fmt.Printf("%s: assignment in the initialiser of an if; move it to a line of its own\n", position)
	}
	if len(found) > 0 {
		os.Exit(1)
	}
}

// findNew returns the positions of the assignments that are new since a commit.
func findNew(commit string) (found []token.Position, err error) {
	changed, err := newLines(commit)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for node := range ast.Preorder(file) {
			statement, ok := node.(*ast.IfStmt)
			if !ok {
				continue
			}
			assignment, ok := statement.Init.(*ast.AssignStmt)
			if !ok || assignment.Tok == token.DEFINE {
				continue
			}
			at := files.Position(assignment.Pos())
			if slices.ContainsFunc(changed[name], func(r lineRange) bool { return r.first <= at.Line && at.Line < r.end }) {
				found = append(found, at)
			}
		}
	}
	return found, nil
}

// lineRange is a half-open range of line numbers.
type lineRange struct{ first, end int }

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// newLines returns the added and changed lines of each Go file.
func newLines(commit string) (map[string][]lineRange, error) {
	diff, err := git("diff", "--no-color", "--no-ext-diff", "--no-prefix", "--find-renames", "--unified=0", commit, "--", "*.go")
	if err != nil {
		return nil, err
	}
	changed, file := map[string][]lineRange{}, ""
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

func git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
