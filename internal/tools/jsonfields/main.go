// Command jsonfields reports the JSON fields of a release that the current tree has lost.
//
// Usage:
//
//	jsonfields OLD_TREE NEW_TREE DIRECTORY...
//
// It takes the structs in these directories of the old tree, and all that their fields refer to. For each, the new tree must have a struct
// with at least the same JSON fields. Types can therefore move, and change their names.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: jsonfields OLD_TREE NEW_TREE DIRECTORY...")
		os.Exit(2)
	}
	if err := run(os.Stdout, os.DirFS(os.Args[1]), os.DirFS(os.Args[2]), os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "jsonfields:", err)
		os.Exit(1)
	}
}

// run prints a line for each struct that has lost fields.
func run(w io.Writer, oldTree, newTree fs.FS, dirs []string) error {
	old, oldErr := load(oldTree)
	current, currentErr := load(newTree)
	if err := errors.Join(oldErr, currentErr); err != nil {
		return err
	}
	released := old.objects(func(dir string) bool { return slices.Contains(dirs, dir) })
	if len(released) == 0 {
		return fmt.Errorf("the old tree has no JSON fields in %s", strings.Join(dirs, ", "))
	}
	offered := current.objects(func(string) bool { return true })
	for _, o := range released {
		if lost := o.lostIn(offered); len(lost) > 0 {
			if _, err := fmt.Fprintf(w, "removed: field of %s.%s: %s\n", o.dir, o.name, strings.Join(lost, ", ")); err != nil {
				return err
			}
		}
	}
	return nil
}

// lostIn returns the fields of o that the most similar of some objects lacks.
func (o object) lostIn(others []object) []string {
	lost := o.fields
	for _, other := range others {
		missing := slices.DeleteFunc(slices.Clone(o.fields), func(name string) bool { return slices.Contains(other.fields, name) })
		order := cmp.Compare(len(missing), len(lost))
		if order < 0 || (order == 0 && other.name == o.name) {
			lost = missing
		}
	}
	return lost
}
