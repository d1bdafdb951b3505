package nginx

import (
	"path/filepath"
	"slices"
)

// findMainDir returns the nearest directory whose nginx.conf includes one of some files in a directory, or "".
// Other main files above them belong to other instances.
func findMainDir(files ...string) string {
	if len(files) == 0 {
		return ""
	}
	named, _ := filepath.Abs(files[0])
	for _, dir := range slices.Compact([]string{named, realPath(named)}) {
		for dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
			if main := filepath.Join(dir, "nginx.conf"); isMain(main) && includesAny(main, files) {
				return dir
			}
		}
	}
	return ""
}

func includesAny(main string, files []string) bool {
	l := newLoader(filepath.Dir(main))
	l.complete = true
	_, _ = l.file(main) // the files before an error still count
	return slices.ContainsFunc(files, func(f string) bool { return l.read[realPath(f)] })
}

// realPath returns the absolute path of a file without symbolic links, or path if there is none.
func realPath(path string) string {
	abs, _ := filepath.Abs(path)
	if resolved, err := filepath.EvalSymlinks(abs); err == nil {
		return resolved
	}
	return path
}

// isMain reports whether nginx could start from a file. One with only an http or stream block may be included by another.
func isMain(path string) bool { return declares(path, "events") }

// declares reports whether a file has one of the blocks at its top level, directly or through includes.
func declares(path string, blocks ...string) bool {
	l := newLoader(filepath.Dir(path))
	l.complete, l.shallow = true, true
	list, _ := l.file(path)
	return slices.ContainsFunc(list, func(d *directive) bool { return slices.Contains(blocks, d.name) })
}
