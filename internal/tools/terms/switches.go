package main

import (
	"context"
	"encoding/json"
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// switches is the file that is added to a package. DROVER_TERM is the index of the disabled term. The file DROVER_TERM_LOG gets the index
// of each term that has had another value than the one that disables it. Other terms cannot affect the tests of that process, because a
// disabled term is still evaluated.
const switches = `package %s

import (
	termos "os"
	termstrconv "strconv"
	termatomic "sync/atomic"
)

var (
	termIndex, termIndexErr = termstrconv.Atoi(termos.Getenv("DROVER_TERM"))
	termLog, _ = termos.OpenFile(termos.Getenv("DROVER_TERM_LOG"), termos.O_WRONLY|termos.O_APPEND, 0)
	termLogged [%d]termatomic.Bool
)

func termValue[T ~bool](i int, disabled bool, value T) bool {
	if i == termIndex && termIndexErr == nil {
		return disabled
	}
	if termLog != nil && bool(value) != disabled && !termLogged[i].Swap(true) {
		termLog.WriteString(termstrconv.Itoa(i) + "\n")
	}
	return bool(value)
}
`

// compile builds the tests of the package that has the terms, with a switch for each. If it has no tests, the program does not exist.
func compile(ctx context.Context, terms []*term, scratch string) (program string, err error) {
	dir := filepath.Dir(terms[0].file)
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		return "", err
	}
	sources := map[string][]byte{filepath.Join(dir, "term_switches.go"): fmt.Appendf(nil, switches, pkg.Name, len(terms))}
	for _, t := range terms {
		if sources[t.file] != nil {
			continue
		}
		source, err := os.ReadFile(t.file)
		if err != nil {
			return "", err
		}
		sources[t.file] = insertSwitches(source, t.file, terms)
	}
	overlay, err := writeOverlay(sources, scratch)
	if err != nil {
		return "", err
	}
	program = filepath.Join(scratch, pkg.Name+".test")
	cmd := exec.CommandContext(ctx, "go", "test", "-C", dir, "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", program)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("failed to compile the tests of %s: %w\n%s", dir, err, out)
	}
	return program, nil
}

// insertSwitches returns the source of a file with a switch around each of its terms. The lines keep their numbers.
func insertSwitches(source []byte, file string, terms []*term) []byte {
	type insertion struct {
		offset int
		text   string
	}
	var insertions []insertion
	for i, t := range terms {
		if t.file != file {
			continue
		}
		before := fmt.Sprintf(" termValue(%d, %t, ", i, t.disabled)
		insertions = append(insertions, insertion{t.start, before}, insertion{t.end, ")"})
	}
	slices.SortStableFunc(insertions, func(a, b insertion) int { return a.offset - b.offset })
	for _, in := range slices.Backward(insertions) {
		source = slices.Insert(source, in.offset, []byte(in.text)...)
	}
	return source
}

// writeOverlay writes the sources to a directory, and returns the file for the flag -overlay.
func writeOverlay(sources map[string][]byte, scratch string) (string, error) {
	replacements := make(map[string]string)
	for name, source := range sources {
		original, err := filepath.Abs(name)
		if err != nil {
			return "", err
		}
		replacements[original] = filepath.Join(scratch, filepath.Base(name))
		if err := os.WriteFile(replacements[original], source, 0o600); err != nil {
			return "", err
		}
	}
	text, _ := json.Marshal(map[string]any{"Replace": replacements}) // strings cannot fail
	overlay := filepath.Join(scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}
