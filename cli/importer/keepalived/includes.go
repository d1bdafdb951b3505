package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/textfile"
)

// file reads the file of the command line at depth 0, and otherwise an included one.
func (r *reader) file(path string, from importer.Place, depth int) error {
	if depth > maxDepth {
		return &Error{from, fmt.Sprintf("files include each other more than %d deep", maxDepth)}
	}
	f, err := os.Open(path) // the file of the command line may be a pipe
	if err != nil {
		return err
	}
	content, err := textfile.ReadAll(f, path, importer.MaxFile)
	info, statErr := f.Stat()
	_ = f.Close() // read only
	if err != nil || statErr != nil {
		return cmp.Or(err, statErr)
	}
	outer, open := r.dir, r.open
	defer func() { r.dir, r.open = outer, open }()
	r.open = append(r.open, info)
	r.dir, err = filepath.Abs(filepath.Dir(path))
	if err != nil {
		return err
	}
	return r.text(string(content), path, depth)
}

var includeLine = regexp.MustCompile(`^include[rmwba]?\s+(.*)`)

// includePattern returns the pattern of an include line. Quotes are part of it.
func includePattern(line string) (string, bool) {
	if !strings.HasPrefix(line, "include") {
		return "", false
	}
	m := includeLine.FindStringSubmatch(line)
	if m == nil {
		return "", false
	}
	return m[1], true
}

// classes replaces the classes of glob(7) by ranges.
var classes = strings.NewReplacer("[:digit:]", "0-9", "[:lower:]", "a-z", "[:upper:]", "A-Z", "[:alpha:]", "A-Za-z",
	"[:alnum:]", "A-Za-z0-9", "[:xdigit:]", "A-Fa-f0-9")

func (r *reader) include(pattern, line string, at importer.Place, depth int) error {
	var files []string
	for _, p := range braces(pattern) {
		found, err := importer.Glob(filepath.Dir(at.File), classes.Replace(p))
		if _, unreadable := errors.AsType[*fs.PathError](err); unreadable { // keepalived runs as root
			return &Error{at, fmt.Sprintf("include %s: %v", pattern, err)}
		} else if err != nil {
			r.note(line, at, importer.NotTranslated, err.Error())
		}
		files = append(files, found...)
	}
	if len(files) == 0 {
		why := "no file matches it"
		if strings.ContainsAny(pattern, `"'`) {
			why += ", because keepalived takes the quotes as part of the name"
		}
		r.note(line, at, importer.NotTranslated, why)
	}
	for _, f := range files {
		if why := unreadKind(f); why != "" {
			r.note(line, at, importer.NotTranslated, fmt.Sprintf("keepalived skips %s, because it is %s", f, why))
			continue
		}
		if r.isOpen(f) {
			r.note(line, at, importer.NotTranslated,
				f+" includes itself: keepalived repeats it until it runs out of files, and the import reads it once")
			continue
		}
		if err := r.file(f, at, depth+1); err != nil {
			return fmt.Errorf("%s: include %s: %w", at, pattern, err)
		}
	}
	return nil
}

// isOpen reports whether a file is the current one, or includes it.
func (r *reader) isOpen(path string) bool {
	info, err := os.Stat(path)
	return err == nil && slices.ContainsFunc(r.open, func(o fs.FileInfo) bool { return os.SameFile(o, info) })
}

// unreadKind describes a file that keepalived does not include; "" for others.
func unreadKind(path string) string {
	info, err := os.Stat(path)
	switch {
	case os.IsPermission(err):
		return "" // keepalived runs as root, so reading it is an error
	case err != nil:
		return "a broken link"
	case info.IsDir():
		return "a directory"
	case !info.Mode().IsRegular():
		return "not a regular file"
	case info.Mode()&0o111 != 0:
		return "executable"
	}
	return ""
}

// braces expands {a,b} in a pattern, as the shell does.
func braces(s string) []string {
	open := strings.IndexByte(s, '{')
	if open < 0 {
		return []string{s}
	}
	depth, from := 0, open+1
	var parts []string
	for i := open; i < len(s); i++ {
		switch s[i] {
		case '{':
			depth++
		case ',':
			if depth == 1 {
				parts, from = append(parts, s[from:i]), i+1
			}
		case '}':
			depth--
			if depth > 0 {
				continue
			}
			var out []string
			for _, p := range append(parts, s[from:i]) {
				out = append(out, braces(s[:open]+p+s[i+1:])...)
				if len(out) > 1000 {
					return out
				}
			}
			return out
		}
	}
	return []string{s}
}
