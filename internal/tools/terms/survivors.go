package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// readSurvivors returns the line of each key in a list of survivors. One or more keys are followed by their reason, which is indented.
func readSurvivors(name string) (map[string]int, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	listed, unexplained := make(map[string]int), 0
	for i, line := range strings.Split(string(text)+"\n", "\n") {
		switch blank := strings.TrimSpace(line) == ""; {
		case blank && unexplained > 0:
			return nil, fmt.Errorf("%s:%d: add an indented line with the reason why this term changes nothing", name, unexplained)
		case blank, line[0] == '#':
		case line[0] == ' ', line[0] == '\t':
			unexplained = 0
		case listed[line] > 0:
			return nil, fmt.Errorf("%s:%d: line %d has the same term; remove one of them", name, i+1, listed[line])
		default:
			listed[line], unexplained = i+1, i+1
		}
	}
	return listed, nil
}

// report compares the results with the list of survivors.
type report struct {
	out     io.Writer
	file    string
	listed  map[string]int // as from readSurvivors
	verbose bool

	caught, excused, survived int // terms
	stale                     int // lines of the list
}

// checkList reports the listed terms that no longer exist.
func (r *report) checkList() {
	for _, key := range slices.Sorted(maps.Keys(r.listed)) {
		file, _, _ := strings.Cut(key, " ")
		terms, _ := termsOf(file) // a missing file has none
		if !slices.ContainsFunc(terms, func(t *term) bool { return t.key() == key }) {
			r.stale++
			fmt.Fprintf(r.out, "%s:%d: there is no such term; remove or update this line\n", r.file, r.listed[key])
		}
	}
}

// add reports the result of [tryPackage].
func (r *report) add(terms []*term, catches []string) {
	before := r.caught
	for i, t := range terms {
		line, isListed := r.listed[t.key()]
		result := "listed"
		switch {
		case catches[i] != "":
			r.caught++
			result = "caught by " + catches[i]
			if isListed {
				r.stale++
				fmt.Fprintf(r.out, "%s:%d: %s catches this term; remove this line\n", r.file, line, catches[i])
			}
		case isListed:
			r.excused++
		default:
			r.survived++
			result = "SURVIVED"
		}
		if r.verbose || result == "SURVIVED" {
			fmt.Fprintf(r.out, "%s, line %d: %s\n", result, t.line, t.key())
		}
	}
	fmt.Fprintf(r.out, "%s: the tests caught %d of %d terms\n", filepath.Dir(terms[0].file), r.caught-before, len(terms))
}

// finish prints the score, and reports whether the list of survivors is complete and current.
func (r *report) finish() (passed bool) {
	fmt.Fprintf(r.out, "%d terms: %d caught, %d listed, %d survived\n", r.caught+r.excused+r.survived, r.caught, r.excused, r.survived)
	if r.survived > 0 {
		fmt.Fprintf(r.out, "Test each survivor. If it changes nothing, list it in %s with the reason, or delete it but keep its calls.\n", r.file)
	}
	return r.survived+r.stale == 0
}
