// Command testselect runs go test on the tests that have certain labels, in all modules below the current directory.
//
// Usage:
//
//	testselect 'LABEL...' go test [FLAG...]
//
// A test must have each LABEL, or lack it if it is written as !LABEL. These labels exist:
//
//   - all: every test
//   - the words of the file's build constraint, such as kernel
//   - more: the test calls testing.Short, directly or through the test files of its package
//   - module: the test is in a nested module
//   - WORD: the test has the directive "//test:WORD [ARGUMENT...]". Above a package clause, it applies to the whole package. A test that
//     is selected by WORD gets the arguments.
//
// Packages with the label first are started before the others. It is an error if no test is selected.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: testselect 'LABEL...' go test [FLAG...]")
		os.Exit(2)
	}
	commands, err := plan(".", os.Args[1], os.Args[2:])
	for _, cmd := range commands {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		err = errors.Join(err, cmd.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testselect:", err)
		os.Exit(1)
	}
}

// batch is one run of go test, which applies the same pattern and arguments to all of its packages.
type batch struct {
	module, args    string
	dirs, run, skip []string
}

// plan returns the commands that run the selected tests, and no others.
func plan(root, selector string, command []string) (commands []*exec.Cmd, err error) {
	packages, err := scan(root)
	if err != nil {
		return nil, err
	}
	var batches []*batch
	for _, p := range packages {
		for _, b := range p.batches(selector, command) {
			i := slices.IndexFunc(batches, b.fits)
			if i < 0 {
				batches = append(batches, b)
				continue
			}
			to := batches[i]
			to.dirs, to.run, to.skip = append(to.dirs, b.dirs...), append(to.run, b.run...), append(to.skip, b.skip...)
		}
	}
	if len(batches) == 0 {
		return nil, fmt.Errorf("no test has the labels %s", selector)
	}
	for _, b := range batches {
		pattern := "-run=^(" + strings.Join(b.run, "|") + ")$"
		if len(b.skip) < len(b.run) { // an argument is limited to 128 KiB
			pattern = "-skip=^(" + strings.Join(b.skip, "|") + ")$"
		}
		cmd := exec.Command(command[0], slices.Concat(command[1:2], b.dirs, []string{pattern}, command[2:], strings.Fields(b.args))...)
		cmd.Dir = b.module
		commands = append(commands, cmd)
	}
	return commands, nil
}

// fits reports whether two batches can be merged. Different packages can have tests of the same name.
func (b *batch) fits(other *batch) bool {
	overlap := func(x, y []string) bool {
		return slices.ContainsFunc(x, func(name string) bool { return slices.Contains(y, name) })
	}
	return b.module == other.module && b.args == other.args && !overlap(b.run, other.skip) && !overlap(b.skip, other.run)
}

// batches returns a batch for each set of arguments that the selected tests have.
func (p *testPackage) batches(selector string, command []string) (batches []*batch) {
	tests := p.compiledBy(command)
	for _, t := range tests {
		if args, ok := t.match(selector); ok && !slices.ContainsFunc(batches, func(b *batch) bool { return b.args == args }) {
			batches = append(batches, &batch{module: p.module, args: args, dirs: []string{p.dir}})
		}
	}
	for _, b := range batches {
		for _, t := range tests {
			if args, ok := t.match(selector); ok && args == b.args {
				b.run = append(b.run, t.name)
			} else {
				b.skip = append(b.skip, t.name)
			}
		}
	}
	return batches
}

// match reports whether the test is selected, and with which arguments.
func (t *test) match(selector string) (args string, ok bool) {
	for term := range strings.FieldsSeq(selector) {
		label, negated := strings.CutPrefix(term, "!")
		if _, has := t.labels[label]; has == negated {
			return "", false
		}
		args += " " + t.labels[label]
	}
	return args, true
}
