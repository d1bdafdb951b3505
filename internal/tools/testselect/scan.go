package main

import (
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

type test struct {
	name       string
	constraint constraint.Expr   // nil if the file has none
	labels     map[string]string // the values are arguments
}

type testPackage struct {
	module, dir string // absolute directories
	tests       []*test
}

// scan returns the packages with tests, whatever their build tags.
func scan(root string) (packages []*testPackage, err error) {
	root, err = filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	modules := map[string]string{}
	err = fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if path == "build" || entry.Name() == "testdata" || path != "." && entry.Name()[0] == '.' {
			return fs.SkipDir
		}
		dir := filepath.Join(root, path)
		modules[dir] = modules[filepath.Dir(dir)]
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			modules[dir] = dir
		}
		p, labels := &testPackage{module: modules[dir], dir: dir}, map[string]string{"all": ""}
		if p.module != root {
			labels["module"] = ""
		}
		err = p.parse(labels)
		if _, first := labels["first"]; first {
			packages = slices.Insert(packages, 0, p)
		} else {
			packages = append(packages, p)
		}
		return err
	})
	return packages, err
}

var (
	testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|[^a-z])`)
	word     = regexp.MustCompile(`!?\w+`)
)

// parse reads the tests. It adds the directives of the package to shared, which all tests get.
func (p *testPackage) parse(shared map[string]string) error {
	names, _ := fs.Glob(os.DirFS(p.dir), "*_test.go") // only fails for malformed patterns
	users := map[string][]string{}                    // for each identifier, the functions that contain it
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		expr := readHeader(file, shared)
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Name.Name == "TestMain" {
				continue
			}
			for node := range ast.Preorder(f) {
				if id, ok := node.(*ast.Ident); ok {
					users[id.Name] = append(users[id.Name], f.Name.Name)
				}
			}
			if f.Recv == nil && testName.MatchString(f.Name.Name) {
				p.tests = append(p.tests, &test{f.Name.Name, expr, directives(f.Doc)})
			}
		}
	}
	more := map[string]bool{}
	markUsers(more, users, "Short")
	for _, t := range p.tests {
		maps.Copy(t.labels, shared)
		if more[t.name] {
			t.labels["more"] = ""
		}
		if t.constraint != nil {
			for _, tag := range word.FindAllString(t.constraint.String(), -1) {
				t.labels[tag] = ""
			}
		}
	}
	return nil
}

// readHeader returns the build constraint, and adds the directives above the package clause to labels.
func readHeader(file *ast.File, labels map[string]string) (expr constraint.Expr) {
	for _, group := range file.Comments {
		if group.Pos() < file.Package {
			maps.Copy(labels, directives(group))
			if e, err := constraint.Parse(group.List[0].Text); err == nil {
				expr = e
			}
		}
	}
	return expr
}

func directives(group *ast.CommentGroup) map[string]string {
	labels := map[string]string{}
	if group != nil {
		for _, c := range group.List {
			if d, ok := ast.ParseDirective(c.Slash, c.Text); ok && d.Tool == "test" {
				labels[d.Name] = d.Args
			}
		}
	}
	return labels
}

// markUsers marks the direct and indirect users of a name. It ignores scopes, so it may mark too many.
func markUsers(marked map[string]bool, users map[string][]string, name string) {
	for _, user := range users[name] {
		if !marked[user] {
			marked[user] = true
			markUsers(marked, users, user)
		}
	}
}

// compiledBy returns the tests whose build constraints a go test command satisfies.
func (p *testPackage) compiledBy(command []string) []*test {
	tags := []string{runtime.GOOS, runtime.GOARCH, "unix"}
	if i := slices.Index(command[:len(command)-1], "-tags"); i >= 0 {
		tags = append(tags, strings.Split(command[i+1], ",")...)
	}
	if slices.Contains(command, "-race") {
		tags = append(tags, "race")
	}
	return slices.DeleteFunc(slices.Clone(p.tests), func(t *test) bool {
		return t.constraint != nil && !t.constraint.Eval(func(tag string) bool { return slices.Contains(tags, tag) })
	})
}
