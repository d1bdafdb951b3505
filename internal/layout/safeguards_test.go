package layout

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"testing"
)

// safeguard matches the expressions that hold the kernel, the fence, the checks or the witnesses.
var safeguard = regexp.MustCompile(`(?i)(^k|kernel|fence|health|checks|witnesses)$`)

// assertedTypes returns the types that a type assertion or a type switch tests for, and the value that it tests.
func assertedTypes(n ast.Node) (value ast.Expr, asserted []ast.Expr) {
	switch n := n.(type) {
	case *ast.TypeAssertExpr:
		if n.Type != nil {
			return n.X, []ast.Expr{n.Type}
		}
	case *ast.TypeSwitchStmt:
		for x := range ast.Preorder(n.Assign) {
			if assertion, ok := x.(*ast.TypeAssertExpr); ok {
				value = assertion.X
			}
		}
		for _, clause := range n.Body.List {
			asserted = append(asserted, clause.(*ast.CaseClause).List...)
		}
	}
	return value, asserted
}

// A method that is found by a type assertion is silently lost when its signature changes, or when its value is wrapped.
func TestSafeguardsAreNotFoundByTypeAssertion(t *testing.T) {
	const socketOption = "interface{SetLinger(sec int) error}" // of net.Conn, which is not ours to extend
	interfaces := map[string]bool{}                            // by package and name
	inspect(t, "controller", func(file string, n ast.Node) {
		if s, ok := n.(*ast.TypeSpec); ok {
			_, interfaces[path.Base(path.Dir(file))+"."+s.Name.Name] = s.Type.(*ast.InterfaceType)
		}
	})
	if !interfaces["controller.Kernel"] {
		t.Fatal("the interface controller.Kernel was not found")
	}
	inspect(t, "controller", func(file string, n ast.Node) {
		value, asserted := assertedTypes(n)
		for _, x := range asserted {
			name := types.ExprString(x)
			_, literal := x.(*ast.InterfaceType)
			named := interfaces[name] || interfaces[path.Base(path.Dir(file))+"."+name]
			optional := named || (literal && name != socketOption)
			if optional || safeguard.MatchString(types.ExprString(value)) {
				t.Errorf("%s: %s.(%s): add the methods to the interface, so that the compiler checks them", file, types.ExprString(value), name)
			}
		}
	})
}
