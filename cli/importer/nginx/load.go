package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	maxFiles      = 5000
	maxStatements = 200_000
)

// loader reads files with what they include.
type loader struct {
	root       string // directory of the imported file
	complete   bool   // root has a main file, unlike a directory such as conf.d
	mainDir    string // directory of the main file that includes the imported file, or ""
	shallow    bool   // includes within blocks are ignored
	files      int
	statements int
	stack      []string
	read       map[string]bool // by realPath
	missing    map[*directive]error
	unresolved map[*directive]bool // includes with a wildcard that may match elsewhere, as nginx's directory is unknown
}

func newLoader(root string) *loader {
	return &loader{root: root, read: map[string]bool{}, missing: map[*directive]error{}, unresolved: map[*directive]bool{}}
}

// open reads the file or directory at path.
func open(path string) (*loader, []*directive, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	l := newLoader(filepath.Dir(path))
	if st.IsDir() {
		l.root, path = path, filepath.Join(path, "nginx.conf")
	}
	if exists(path) {
		if !isMain(path) {
			l.mainDir = findMainDir(path)
		}
		list, err := l.imported(path)
		return l, list, err
	}
	// Without the main file, it is a directory such as conf.d or sites-enabled.
	files, err := importer.Glob(l.root, "*")
	if err != nil {
		return nil, nil, err
	}
	var out []*directive
	l.mainDir = findMainDir(files...)
	for _, f := range files {
		if st, err := os.Stat(f); err == nil && !st.Mode().IsRegular() {
			continue
		}
		list, err := l.imported(f)
		if err != nil {
			return nil, nil, err
		}
		out = append(out, list...)
	}
	if l.files == 0 {
		return nil, nil, fmt.Errorf("%s has neither nginx.conf nor other files", l.root)
	}
	return l, out, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (l *loader) file(path string) ([]*directive, error) {
	if slices.Contains(l.stack, path) {
		return nil, fmt.Errorf("%s includes itself", path)
	}
	if l.files++; l.files > maxFiles {
		return nil, fmt.Errorf("%s: more than %d files are included", path, maxFiles)
	}
	l.read[realPath(path)] = true
	f, err := textfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // read only
	source, err := importer.ReadSource(f, path)
	if err != nil {
		return nil, err
	}
	list, err := parse(path, strings.Join(source.Lines, "\n"))
	if err != nil {
		return nil, err
	}
	if err := checkEncoding(list); err != nil {
		return nil, err
	}
	l.stack = append(l.stack, path)
	defer func() { l.stack = l.stack[:len(l.stack)-1] }()
	return l.include(list)
}

// imported reads a file that the user has named, or one in such a directory.
func (l *loader) imported(path string) ([]*directive, error) {
	l.complete = isMain(path) || declares(filepath.Join(l.root, "nginx.conf"), "events", "http", "stream")
	return l.file(path)
}

// checkEncoding rejects directives that are not UTF-8, because their translation would match other requests. A realm is only
// displayed.
func checkEncoding(list []*directive) error {
	for _, d := range list {
		if err := importer.RequireUTF8(d.name + " " + strings.Join(d.args, " ")); err != nil && d.name != "auth_basic" {
			return fmt.Errorf("%s: %w", d.Place, err)
		}
		if err := checkEncoding(d.block); err != nil {
			return err
		}
	}
	return nil
}

// include inserts the directives of included files after each include.
func (l *loader) include(list []*directive) (out []*directive, err error) {
	for _, d := range list {
		if l.statements++; l.statements > maxStatements {
			return nil, fmt.Errorf("%s: there are more than %d directives", d.Place, maxStatements)
		}
		out = append(out, d)
		if d.block != nil && !l.shallow {
			if d.block, err = l.include(d.block); err != nil {
				return nil, err
			}
		}
		if d.name != "include" || len(d.args) != 1 || d.braces {
			continue
		}
		files, err := l.find(d.args[0])
		if text, ok := known[filepath.Base(d.args[0])]; ok && err != nil {
			inner, _ := parse(d.args[0], text)
			out = append(out, inner...)
			continue
		} else if err != nil {
			l.missing[d] = err
			continue
		}
		l.unresolved[d] = len(files) == 0 && !l.complete && !l.hasDirectory(d.args[0])
		for _, f := range files {
			inner, err := l.file(f)
			if err != nil {
				return nil, err
			}
			out = append(out, inner...)
		}
	}
	return out, nil
}

// known has the content of the files that distributions and certbot provide, for hosts without them. It omits harmless directives.
var known = map[string]string{
	"mime.types": "", "fastcgi_params": "", "fastcgi.conf": "", "uwsgi_params": "", "scgi_params": "", "ssl-dhparams.pem": "",
	"proxy_params": "proxy_set_header Host $http_host;\nproxy_set_header X-Real-IP $remote_addr;\n" +
		"proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;\nproxy_set_header X-Forwarded-Proto $scheme;\n",
	"options-ssl-nginx.conf": "ssl_protocols TLSv1.2 TLSv1.3;\n",
}

// standardRoot is the directory of nginx in most distributions.
const standardRoot = "/etc/nginx/"

// candidate is a place where included files may be.
type candidate struct{ dir, pattern string }

// candidates returns where to look for a pattern. One with an absolute path may be below the root instead, in a copy of the configuration.
func (l *loader) candidates(pattern string) []candidate {
	belowRoot := !filepath.IsAbs(pattern) || strings.HasPrefix(pattern, standardRoot)
	near := func(rest string) []candidate {
		list := []candidate{{l.root, rest}}
		if l.mainDir != "" && belowRoot {
			list = slices.Insert(list, 0, candidate{l.mainDir, rest}) // where nginx looks
		}
		if l.complete && belowRoot && strings.ContainsAny(pattern, "*?[") {
			return list // a wildcard may match nothing, and the files next to nginx's directory belong to other programs
		}
		return append(list, candidate{filepath.Join(l.root, ".."), rest})
	}
	if !filepath.IsAbs(pattern) {
		return near(pattern)
	}
	list := []candidate{{l.root, pattern}}
	parts := strings.Split(strings.Trim(pattern, "/"), "/")
	for i := 1; i < len(parts); i++ {
		if i == len(parts)-1 && strings.ContainsAny(parts[i], "*?[") && pattern != standardRoot+parts[i] {
			break // it would match all files
		}
		list = append(list, near(filepath.Join(parts[i:]...))...)
	}
	if root, err := filepath.Abs(l.root); err == nil && strings.HasPrefix(pattern, standardRoot) &&
		!strings.HasPrefix(root+"/", standardRoot) {
		return append(list[1:], list[0]) // in a copy, files of this host's own nginx come last
	}
	return list
}

// hasDirectory reports whether the directory of a pattern is known, so that it really has no matches.
func (l *loader) hasDirectory(pattern string) bool {
	return slices.ContainsFunc(l.candidates(pattern), func(c candidate) bool {
		dirs, _ := importer.Glob(c.dir, filepath.Dir(c.pattern))
		return c.dir == l.mainDir || filepath.Dir(c.pattern) != "." && slices.ContainsFunc(dirs, exists)
	})
}

const incomplete = "it might restrict access, so run the import where the configuration is complete"

// find returns the files that a pattern matches.
func (l *loader) find(pattern string) (files []string, failed error) {
	for _, c := range l.candidates(pattern) {
		paths, err := importer.Glob(c.dir, c.pattern)
		failed = cmp.Or(failed, err)
		for _, path := range paths {
			switch st, err := os.Stat(path); {
			case err == nil && !st.IsDir():
				files = append(files, path)
			case err != nil && filepath.Base(filepath.Dir(path)) != "modules-enabled": // Debian's links there only load modules
				return nil, fmt.Errorf("%w; %s", err, incomplete)
			}
		}
		if len(files) > 0 {
			return files, nil
		}
	}
	if failed != nil || strings.ContainsAny(pattern, "*?[") { // nginx accepts a wildcard that matches nothing
		return nil, failed
	}
	return nil, errors.New("no such file; " + incomplete)
}
