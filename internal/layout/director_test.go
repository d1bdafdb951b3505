package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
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

// lateAssignments returns the fields of parts that a function assigns, and the setters of parts that it calls. A part is a field of d, or
// a variable that was initialised with one. Closures do not count, because they run later.
func lateAssignments(f *ast.FuncDecl) (late []string) {
	aliases := make(map[string]bool)
	inPart := func(e ast.Expr) bool {
		names := strings.Split(types.ExprString(e), ".")
		return names[0] == "d" && len(names) > 2 || aliases[names[0]] && len(names) > 1
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CallExpr:
			if s, ok := n.Fun.(*ast.SelectorExpr); ok && inPart(s) && strings.HasPrefix(strings.ToLower(s.Sel.Name), "set") {
				late = append(late, types.ExprString(s))
			}
		case *ast.AssignStmt:
			for i, left := range n.Lhs {
				if inPart(left) {
					late = append(late, types.ExprString(left))
				} else if s, ok := n.Rhs[min(i, len(n.Rhs)-1)].(*ast.SelectorExpr); ok && types.ExprString(s.X) == "d" {
					aliases[types.ExprString(left)] = true
				}
			}
		}
		return true
	})
	return late
}

func TestPartsGetTheirInputsAtConstruction(t *testing.T) {
	const wiring, limit = "controller/director/wiring.go", 6
	var functions, late []string
	inspect(t, "controller/director", func(file string, n ast.Node) {
		if f, ok := n.(*ast.FuncDecl); ok && file == wiring {
			functions, late = append(functions, f.Name.Name), append(late, lateAssignments(f)...)
		}
	})
	if !slices.Contains(functions, "New") {
		t.Fatalf("%s does not have New", wiring)
	}
	t.Logf("set after construction: %v", late)
	if len(late) > limit {
		t.Errorf("%s sets %d inputs of parts after their construction, the limit is %d: pass them as options", wiring, len(late), limit)
	}
}

func TestPartsHaveFewMethods(t *testing.T) {
	methods := make(map[string]int)
	inspect(t, "controller/director", func(file string, n ast.Node) {
		if f, ok := n.(*ast.FuncDecl); ok && f.Recv != nil {
			methods[path.Dir(file)+"."+strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
		}
	})
	delete(methods, "controller/director.Director") // the owner of the parts
	if n := methods["controller/director.Specification"]; n == 0 || n > 25 {
		t.Errorf("Specification has %d methods, must have 1 to 25: it only forwards to the packages store and changes", n)
	}
	for name, n := range methods {
		if n > 50 {
			t.Errorf("%s has %d methods, the limit is 50: split it", name, n)
		}
	}
}
