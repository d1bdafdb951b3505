// Command newcode applies the rules of style to the lines of the work tree that are new since a commit, including untracked files.
//
// Usage:
//
//	newcode COMMIT
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"slices"

	"github.com/drover-lb/drover/internal/tools/newlines"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: newcode COMMIT")
		os.Exit(2)
	}
	found, err := findNew(checkAll, os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "newcode:", err)
		os.Exit(2)
	}
	for _, line := range found {
		fmt.Println(line)
	}
	if len(found) > 0 {
		os.Exit(1)
	}
}

// findNew returns the violations of a rule that have a line which is new since a commit, each after its position.
func findNew(check rule, commit string) (found []string, err error) {
	changed, err := newlines.Since(commit)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		check(file, func(node ast.Node, message string) {
			from, to := files.Position(node.Pos()), files.Position(node.End())
			if changed.Overlap(name, from.Line, to.Line) {
				found = append(found, fmt.Sprintf("%s: %s", from, message))
			}
		})
	}
	return found, nil
}
