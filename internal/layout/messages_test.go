package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

var (
	phrase       = regexp.MustCompile(`[a-z]{2}[:,]? [a-z]{2}| [a-zA-Z]{2,} |[a-z]{2}[:,] .$`)
	searchFunc   = regexp.MustCompile(`^(Contains|Index|LastIndex|Cut|EqualFold|(Has|Cut|Trim)(Prefix|Suffix))$`)
	sentinelText = regexp.MustCompile(`(^|\.)[eE]rr[A-Z]\w*\.(Text|Error\(\))$`)
	scriptSearch = regexp.MustCompile(`(\.(includes|startsWith|endsWith|indexOf)\(|[=!]== |case )"[^"]*[a-z]{2}:? [a-z][^"]*"`)
)

// Programs read codes, so that rewording a message changes no behaviour. testdata/text_readers.txt lists the files
// that search the text of other programs or of older releases.
func TestNoMessageIsSearched(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	used := map[string]bool{}
	for line := range strings.Lines(filetest.Read(t, "testdata/text_readers.txt")) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && name != "#" {
			used[name] = false
		}
	}
	err := fs.WalkDir(os.DirFS("../.."), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (name == "build" || name == ".git" || d.Name() == "testdata") {
			return fs.SkipDir
		}
		for _, found := range searchesIn(t, name) {
			if _, listed := used[name]; listed {
				used[name] = true
			} else {
				t.Errorf("%s depends on the wording of a message: %s", name, found)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, ok := range used {
		if !ok {
			t.Errorf("%s searches no text: remove it from testdata/text_readers.txt", name)
		}
	}
}

// searchesIn returns the phrases that a source file compares or searches for, and its searches in the text of errors.
func searchesIn(t *testing.T, name string) (found []string) {
	if path.Ext(name) == ".js" {
		return scriptSearch.FindAllString(filetest.Read(t, "../../"+name), -1)
	}
	if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "../../"+name, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		_, isSearch := n.(*ast.CallExpr) // comparing a whole error with the previous one only avoids repeated log lines
		for _, operand := range comparedBy(n) {
			switch x := operand.(type) {
			case *ast.BasicLit:
				if x.Kind == token.STRING && phrase.MatchString(x.Value) {
					found = append(found, x.Value)
				}
			case *ast.SelectorExpr, *ast.CallExpr:
				if text := types.ExprString(x); sentinelText.MatchString(text) || isSearch && strings.HasSuffix(text, ".Error()") {
					found = append(found, text)
				}
			}
		}
	}
	return found
}

// comparedBy returns the operands of a comparison, a case or a search.
func comparedBy(n ast.Node) []ast.Expr {
	switch x := n.(type) {
	case *ast.BinaryExpr:
		if x.Op == token.EQL || x.Op == token.NEQ {
			return []ast.Expr{x.X, x.Y}
		}
	case *ast.CaseClause:
		return x.List
	case *ast.CallExpr:
		if f, ok := x.Fun.(*ast.SelectorExpr); ok && searchFunc.MatchString(f.Sel.Name) {
			return x.Args
		}
	}
	return nil
}
