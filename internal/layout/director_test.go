package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"strings"
	"testing"
)

// inspect calls f with each syntax node of the packages in a directory and below it, without their tests.
func inspect(t *testing.T, dir string, f func(file string, n ast.Node)) {
	t.Helper()
	sourcesBelow(t, dir, func(name, text string) {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			f(name, n)
		}
	})
}

// mentions reports whether a type expression refers to a type of its own package.
func mentions(e ast.Expr, name string) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			return false
		case *ast.Field:
			found = found || mentions(n.Type, name)
			return false
		case *ast.Ident:
			found = found || n.Name == name
		}
		return true
	})
	return found
}

// The packages below director cannot import it, so only its own types need a test.
func TestNoPartHoldsItsOwner(t *testing.T) {
	inspect(t, "controller/director", func(file string, n ast.Node) {
		part, ok := n.(*ast.TypeSpec)
		if !ok || path.Dir(file) != "controller/director" || part.Name.Name == "Director" {
			return
		}
		for _, owner := range []string{"Director", "Specification"} {
			if mentions(part.Type, owner) {
				t.Errorf("%s: %s holds a %s: pass the inputs that it needs to its constructor", file, part.Name, owner)
			}
		}
	})
}

func TestPartsHaveFewMethods(t *testing.T) {
	methods := make(map[string]int)
	inspect(t, "controller/director", func(file string, n ast.Node) {
		if f, ok := n.(*ast.FuncDecl); ok && f.Recv != nil {
			methods[path.Dir(file)+"."+strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
		}
	})
	if n := methods["controller/director.Specification"]; n == 0 || n > 25 {
		t.Errorf("Specification has %d methods, must have 1 to 25: it only forwards to the packages store and changes", n)
	}
	for name, n := range methods {
		if n > 50 {
			t.Errorf("%s has %d methods, the limit is 50: split it", name, n)
		}
	}
}

// Only the wiring holds a whole director. Other packages take the parts that they use, and may select them in a function PartsOf.
func TestOthersTakePartsOfTheDirector(t *testing.T) {
	inspect(t, "controller", func(file string, n ast.Node) {
		var decl ast.Node
		switch n := n.(type) {
		case *ast.TypeSpec:
			decl = n
		case *ast.FuncDecl:
			if n.Name.Name != "PartsOf" {
				decl = n.Type
			}
		}
		if decl == nil || path.Dir(file) == "controller/server" {
			return
		}
		for x := range ast.Preorder(decl) {
			if s, ok := x.(*ast.StarExpr); ok && types.ExprString(s) == "*director.Director" {
				t.Errorf("%s holds a whole director: pass the parts that it uses, or declare a small interface", file)
			}
		}
	})
}
