package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

const (
	// maxBranches is the maximum number of ifs, loops and cases in a function of the director, unless a comment before it gives a reason
	// for more:
	//
	//	//layout:branches a case for each type of check
	maxBranches = 15
	branchesWhy = "//layout:branches "
)

// ofTheDirector has the directories that contain the director's code.
var ofTheDirector = []string{"cmd/drover-director", "director", "controller", "cluster", "arp", "ipvs"}

// reasons has the reasons for functions and directories without such a comment.
var reasons = map[string]string{
	"ipvs/ipvsadm":                           "implements commands",
	"controller/spec/edit":                   "edits text in many formats",
	"controller/spec/check_format.go fields": "one key after the other",
}

func TestBranchesOfDirectorFunctions(t *testing.T) {
	files := token.NewFileSet()
	functions := 0
	for _, folder := range ofTheDirector {
		err := filepath.WalkDir(filepath.Join("../..", folder), func(path string, _ fs.DirEntry, err error) error {
			place := strings.TrimPrefix(filepath.ToSlash(path), "../../")
			if reasons[place] != "" {
				return filepath.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			f, err := parser.ParseFile(files, path, nil, parser.ParseComments)
			if err != nil {
				return err
			}
			for _, d := range f.Decls {
				fn, ok := d.(*ast.FuncDecl)
				if !ok {
					continue
				}
				functions++
				why := explained(fn.Doc) || reasons[place+" "+fn.Name.Name] != ""
				switch n := branches(fn); {
				case n > maxBranches && !why:
					t.Errorf("%s: %s has %d branches, which exceeds the limit of %d: split it, or add a reason with %s", files.Position(fn.Pos()), fn.Name.Name, n, maxBranches, branchesWhy)
				case n <= maxBranches && why:
					t.Errorf("%s: %s has only %d branches: remove the reason", files.Position(fn.Pos()), fn.Name.Name, n)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if functions < 1000 {
		t.Errorf("found only %d functions", functions)
	}
}

// explained reports whether a comment contains a reason for many branches.
func explained(doc *ast.CommentGroup) bool {
	if doc == nil {
		return false
	}
	for _, c := range doc.List {
		if why, ok := strings.CutPrefix(c.Text, branchesWhy); ok && strings.TrimSpace(why) != "" {
			return true
		}
	}
	return false
}

// branches counts the ifs, loops and cases of a function, including nested functions.
func branches(fn *ast.FuncDecl) (n int) {
	ast.Inspect(fn, func(x ast.Node) bool {
		switch x := x.(type) {
		case *ast.IfStmt, *ast.ForStmt, *ast.RangeStmt:
			n++
		case *ast.CaseClause:
			if x.List != nil {
				n++
			}
		case *ast.CommClause:
			if x.Comm != nil {
				n++
			}
		}
		return true
	})
	return n
}
