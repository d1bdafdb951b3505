package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/build"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/tools/newlines"
)

// selection describes the terms to disable.
type selection struct {
	places []string // the arguments of the command
	since  string   // a commit; "" for all terms
	sample int      // 0 for all terms
	seed   uint64
}

// choose returns the selected terms, in the order of their files.
func (s *selection) choose(out io.Writer) (terms []*term, err error) {
	places := s.places
	var changed newlines.Files
	if s.since != "" {
		changed, err = newlines.Since(s.since)
		if err != nil {
			return nil, err
		}
	}
	if len(places) == 0 {
		places = slices.DeleteFunc(slices.Collect(maps.Keys(changed)), func(name string) bool { return !isProductFile(name) })
	}
	for _, place := range places {
		found, err := termsAt(place)
		if err != nil {
			return nil, err
		}
		terms = append(terms, found...)
	}
	if s.since != "" {
		terms = slices.DeleteFunc(terms, func(t *term) bool { return !changed.Overlap(t.file, t.line, t.lastLine) })
	}
	if len(terms) == 0 {
		return nil, errors.New("no term is selected; name a directory or a file, or a commit with -since")
	}
	slices.SortFunc(terms, byPosition)
	terms = slices.CompactFunc(terms, func(a, b *term) bool { return byPosition(a, b) == 0 })
	if s.sample > 0 && s.sample < len(terms) {
		fmt.Fprintf(out, "a sample of %d of %d terms, with seed %d\n", s.sample, len(terms), s.seed)
		rand.New(rand.NewPCG(s.seed, 0)).Shuffle(len(terms), func(i, j int) { terms[i], terms[j] = terms[j], terms[i] })
		terms = slices.SortedFunc(slices.Values(terms[:s.sample]), byPosition)
	}
	return terms, nil
}

func byPosition(a, b *term) int {
	return cmp.Or(cmp.Compare(a.file, b.file), a.start-b.start, b.end-a.end)
}

// isProductFile reports whether a file is compiled without build tags, and is not a part of tests or of the tools for them.
func isProductFile(name string) bool {
	dir := filepath.Dir(name)
	ofTests := slices.ContainsFunc(strings.Split(dir, "/"), func(part string) bool {
		return strings.HasSuffix(part, "test") || slices.Contains([]string{"testdata", "tools", "bench"}, part)
	})
	return !ofTests && isCompiled(name)
}

func isCompiled(name string) bool {
	matches, err := build.Default.MatchFile(filepath.Split(name))
	return err == nil && matches && !strings.HasSuffix(name, "_test.go")
}

// termsAt returns the terms of a directory, a file, or some functions of a file.
func termsAt(place string) (terms []*term, err error) {
	path, functions, _ := strings.Cut(place, ":")
	files := []string{filepath.Clean(path)}
	if filepath.Ext(path) != ".go" {
		files, _ = filepath.Glob(filepath.Join(path, "*.go")) // a malformed pattern matches nothing
	}
	files = slices.DeleteFunc(files, func(name string) bool { return !isCompiled(name) })
	if len(files) == 0 {
		return nil, fmt.Errorf("%s is not a package, or a file that is compiled without build tags", path)
	}
	for _, name := range files {
		found, err := termsOf(name)
		if err != nil {
			return nil, err
		}
		terms = append(terms, found...)
	}
	if functions == "" {
		return terms, nil
	}
	var selected []*term
	for name := range strings.SplitSeq(functions, ",") {
		found := slices.DeleteFunc(slices.Clone(terms), func(t *term) bool { return !strings.HasSuffix("."+t.function, "."+name) })
		if len(found) == 0 {
			return nil, fmt.Errorf("%s has no function %s with a condition", path, name)
		}
		selected = append(selected, found...)
	}
	return selected, nil
}

// byPackage groups terms by their directories.
func byPackage(terms []*term) (groups [][]*term) {
	byDir := make(map[string][]*term)
	for _, t := range terms {
		byDir[filepath.Dir(t.file)] = append(byDir[filepath.Dir(t.file)], t)
	}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		groups = append(groups, byDir[dir])
	}
	return groups
}
