package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
)

// maxTerms is the number of terms that && and || may join.
const maxTerms = 3

// rule reports its violations in a file.
type rule func(file *ast.File, report func(node ast.Node, message string))

// checkAll applies every rule.
func checkAll(file *ast.File, report func(ast.Node, string)) {
	checkAssignments(file, report)
	checkConditions(file, report)
}

// checkAssignments reports assignments in the initialiser of an if statement, where they are easy to miss. Declarations with := are
// allowed.
func checkAssignments(file *ast.File, report func(ast.Node, string)) {
	for node := range ast.Preorder(file) {
		statement, ok := node.(*ast.IfStmt)
		if !ok {
			continue
		}
		if assignment, ok := statement.Init.(*ast.AssignStmt); ok && assignment.Tok != token.DEFINE {
			report(assignment, "assignment in the initialiser of an if; move it to a line of its own")
		}
	}
}

// checkConditions reports conditions with too many terms, and those that rely on the precedence of && over ||.
func checkConditions(file *ast.File, report func(ast.Node, string)) {
	inner := make(map[ast.Node]bool) // the parts of conditions that have been checked
	for node := range ast.Preorder(file) {
		condition := logical(node)
		if condition == nil || inner[node] {
			continue
		}
		parts := operators(condition)
		for _, part := range parts {
			inner[part] = true
		}
		switch terms := len(parts) + 1; {
		case terms > maxTerms:
			report(condition, fmt.Sprintf("condition of %d terms, but at most %d are allowed; give its parts names", terms, maxTerms))
		case slices.ContainsFunc(parts, isMixed):
			report(condition, "&& mixed with ||; add parentheses, or give the parts names")
		}
	}
}

// logical returns a node if its operator is && or ||, and otherwise nil.
func logical(node ast.Node) *ast.BinaryExpr {
	if b, ok := node.(*ast.BinaryExpr); ok && (b.Op == token.LAND || b.Op == token.LOR) {
		return b
	}
	return nil
}

// operators returns the && and || of a condition, also within parentheses and negations. The argument of a call is a condition of its own.
func operators(e ast.Expr) []*ast.BinaryExpr {
	e = ast.Unparen(e)
	if not, ok := e.(*ast.UnaryExpr); ok && not.Op == token.NOT {
		return operators(not.X)
	}
	b := logical(e)
	if b == nil {
		return nil
	}
	return slices.Concat([]*ast.BinaryExpr{b}, operators(b.X), operators(b.Y))
}

// isMixed reports whether an operand has the other operator, without parentheses.
func isMixed(b *ast.BinaryExpr) bool {
	return slices.ContainsFunc([]*ast.BinaryExpr{logical(b.X), logical(b.Y)}, func(x *ast.BinaryExpr) bool { return x != nil && x.Op != b.Op })
}
