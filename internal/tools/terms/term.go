package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
)

// term is a part of a condition.
type term struct {
	file     string
	function string // with the type of its receiver; "var" outside of functions
	text     string // on one line, with a number if the function has it more than once

	start, end     int // offsets in the file
	line, lastLine int
	disabled       bool // its value while it is disabled
}

// key identifies a term, even if its lines move.
func (t *term) key() string { return t.file + " " + t.function + ": " + t.text }

// termsOf returns the terms of a file in their order; none if it is generated.
func termsOf(name string) (terms []*term, err error) {
	source, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution|parser.ParseComments)
	if err != nil || ast.IsGenerated(file) {
		return nil, err
	}
	seen := make(map[string]int)
	for _, declaration := range file.Decls {
		visitTerms(declaration, func(e ast.Expr, disabled bool) {
			from, to := files.Position(e.Pos()), files.Position(e.End())
			t := &term{file: name, function: nameOf(declaration), text: types.ExprString(e),
				start: from.Offset, end: to.Offset, line: from.Line, lastLine: to.Line, disabled: disabled}
			seen[t.key()]++
			if n := seen[t.key()]; n > 1 {
				t.text += fmt.Sprintf(" #%d", n)
			}
			terms = append(terms, t)
		})
	}
	return terms, nil
}

func nameOf(d ast.Decl) string {
	f, ok := d.(*ast.FuncDecl)
	switch {
	case !ok:
		return "var"
	case f.Recv == nil:
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// visitTerms calls visit for each term in a declaration, with the value that disables it.
func visitTerms(d ast.Decl, visit func(e ast.Expr, disabled bool)) {
	values := make(map[ast.Node]bool)
	mark := func(disabled bool, parts ...ast.Expr) {
		for _, e := range parts {
			if !isCompound(e) {
				values[e] = disabled
			}
		}
	}
	ast.Inspect(d, func(node ast.Node) bool {
		if disabled, isTerm := values[node]; isTerm {
			visit(node.(ast.Expr), disabled)
		}
		switch n := node.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.BinaryExpr:
			if isCompound(n) {
				mark(n.Op == token.LAND, n.X, n.Y)
			}
		case *ast.IfStmt:
			mark(false, n.Cond)
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				if n.Tag == nil {
					mark(false, clause.(*ast.CaseClause).List...)
				}
			}
		}
		return true
	})
}

// isCompound reports whether the operator of an expression is && or ||, also within parentheses and negations.
func isCompound(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		return e.Op == token.NOT && isCompound(e.X)
	case *ast.BinaryExpr:
		return e.Op == token.LAND || e.Op == token.LOR
	}
	return false
}
