package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

const module = "github.com/drover-lb/drover/"

// ignored has the directories whose types no daemon serves. Their copies of a type would hide that it has lost a field.
var ignored = []string{".git", "build", "client", "examples", "kubernetes", "lab", "packaging"}

// typeID identifies a declared type.
type typeID struct{ dir, name string }

// declaration is the syntax of a type, with what is needed to resolve the names in it.
type declaration struct {
	expr    ast.Expr
	dir     string
	imports map[string]string // directories by the names of their packages
}

// tree has the types of a source tree. It is only parsed, so the dependencies of an old release need not be available.
type tree map[typeID]declaration

// object is a struct with JSON fields. An unnamed one has the ID of the type that contains it.
type object struct {
	typeID
	fields []string
}

func load(files fs.FS) (tree, error) {
	t := make(tree)
	return t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (slices.Contains(ignored, name) || entry.Name() == "testdata"):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		return t.addFile(name, source)
	})
}

func (t tree) addFile(name string, source []byte) error {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	dir, imports := path.Dir(name), make(map[string]string)
	for _, spec := range file.Imports {
		imported := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), module)
		if spec.Name != nil {
			imports[spec.Name.Name] = imported
		} else {
			imports[path.Base(imported)] = imported
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.TypeSpec); ok {
			t[typeID{dir, spec.Name.Name}] = declaration{spec.Type, dir, imports}
		}
		_, isFunction := n.(*ast.FuncDecl)
		return !isFunction
	})
	return nil
}

// resolve returns the type that an expression in d names; the zero value if it is not a name.
func (d declaration) resolve(expr ast.Node) typeID {
	switch x := expr.(type) {
	case *ast.StarExpr:
		return d.resolve(x.X)
	case *ast.Ident:
		return typeID{d.dir, x.Name}
	case *ast.SelectorExpr:
		if pkg, ok := x.X.(*ast.Ident); ok {
			return typeID{d.imports[pkg.Name], x.Sel.Name}
		}
	}
	return typeID{}
}

// objects returns the objects in some directories, and those that their JSON fields refer to.
func (t tree) objects(in func(dir string) bool) (out []object) {
	seen := make(map[typeID]bool)
	var visit func(id typeID, expr ast.Expr)
	visit = func(id typeID, expr ast.Expr) {
		ast.Inspect(expr, func(n ast.Node) bool {
			if s, ok := n.(*ast.StructType); ok {
				out = append(out, object{id, t.fields(t[id], s)})
				for _, f := range s.Fields.List {
					if jsonName(f) != "" || len(f.Names) == 0 {
						visit(id, f.Type)
					}
				}
				return false
			}
			next := t[id].resolve(n)
			if d, known := t[next]; known && !seen[next] {
				seen[next] = true
				visit(next, d.expr)
			}
			return next == typeID{}
		})
	}
	for id, d := range t {
		if in(id.dir) && !seen[id] {
			seen[id] = true
			visit(id, d.expr)
		}
	}
	slices.SortStableFunc(out, func(a, b object) int { return cmp.Or(cmp.Compare(a.dir, b.dir), cmp.Compare(a.name, b.name)) })
	return slices.DeleteFunc(out, func(o object) bool { return len(o.fields) == 0 })
}

// fields returns the names in the JSON tags of a type in d, including those of embedded types.
func (t tree) fields(d declaration, expr ast.Expr) (names []string) {
	s, isStruct := expr.(*ast.StructType)
	if !isStruct {
		if named, known := t[d.resolve(expr)]; known {
			return t.fields(named, named.expr)
		}
		return nil
	}
	for _, f := range s.Fields.List {
		if name := jsonName(f); name != "" {
			names = append(names, name)
		} else if len(f.Names) == 0 {
			names = append(names, t.fields(d, f.Type)...)
		}
	}
	return names
}

// jsonName returns the name in the JSON tag of a field; "" if there is none.
func jsonName(f *ast.Field) string {
	if f.Tag == nil {
		return ""
	}
	tag, _ := strconv.Unquote(f.Tag.Value) // the parser has validated it
	name, _, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ",")
	if name == "-" {
		return ""
	}
	return name
}
