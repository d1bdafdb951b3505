package importer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Glob returns the paths that the pattern of an include matches, as glob(3) does. A relative pattern starts at dir.
//
// [filepath.Glob] would match hidden files, read [!a] as "! or a", and ignore directories that this user cannot read.
func Glob(dir, pattern string) ([]string, error) {
	if strings.Contains(pattern, ":]") {
		return nil, errors.New("classes such as [:digit:] are not supported; use a range such as [0-9]")
	}
	if filepath.IsAbs(pattern) {
		dir = "/"
	}
	found := []string{dir}
	for part := range strings.SplitSeq(filepath.Clean(pattern), "/") {
		var next []string
		for _, parent := range found {
			paths, err := matchIn(parent, part)
			switch {
			case err == nil:
				next = append(next, paths...)
			case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
				return nil, err
			}
		}
		found = next
	}
	slices.Sort(found)
	return found, nil
}

// negations converts a pattern for [filepath.Match]. Escaped characters stay as they are.
var negations = strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, "[!", "[^")

// matchIn returns the paths in dir that match a pattern without slashes.
func matchIn(dir, pattern string) (paths []string, err error) {
	if !strings.ContainsAny(pattern, `*?[\`) {
		path := filepath.Join(dir, pattern)
		_, err = os.Stat(path)
		return []string{path}, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	converted := negations.Replace(pattern)
	for _, e := range entries {
		ok, err := filepath.Match(converted, e.Name())
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid pattern", pattern)
		}
		if ok && (e.Name()[0] != '.' || pattern[0] == '.') {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, nil
}
