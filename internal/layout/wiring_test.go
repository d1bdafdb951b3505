package layout

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// setter matches the names of methods that complete a part after its construction.
var setter = regexp.MustCompile(`^([sS]et|Use|Share|Attach)([A-Z]|$)`)

// runtimeUpdates are calls that look like those of setters, but pass on news while the director runs, or data that a part keeps.
var runtimeUpdates = []string{"d.Eligibility.setTracker", "d.Controller.SetRole", "d.recall.SetFile"}

// construction follows a function that fills the fields of a struct with parts. It finds what keeps that from being a straight line.
type construction struct {
	owner   string                   // the type of the struct
	fields  map[string]bool          // whether each has been assigned
	methods map[string]*ast.FuncDecl // of the struct
	active  map[string]bool          // the methods that are being followed
	faults  []string
}

// followConstruction returns the faults of the function entry, which builds the type owner in the variable receiver. decls has the
// declarations of its package.
func followConstruction(decls []ast.Node, owner, entry, receiver string) []string {
	c := &construction{owner: owner, fields: map[string]bool{}, methods: map[string]*ast.FuncDecl{}, active: map[string]bool{}}
	var start *ast.FuncDecl
	for _, n := range decls {
		switch n := n.(type) {
		case *ast.TypeSpec:
			c.declare(n)
		case *ast.FuncDecl:
			if n.Recv == nil && n.Name.Name == entry {
				start = n
			} else if n.Recv != nil && types.ExprString(n.Recv.List[0].Type) == "*"+owner {
				c.methods[n.Name.Name] = n
			}
		}
	}
	if start == nil || len(c.fields) == 0 {
		return []string{fmt.Sprintf("%s or %s was not found", entry, owner)}
	}
	c.follow(start.Body, receiver)
	return slices.Compact(c.faults)
}

// declare records the fields of the owner that refer to parts. Others, such as locks, are ready without an assignment.
func (c *construction) declare(s *ast.TypeSpec) {
	fields, ok := s.Type.(*ast.StructType)
	if !ok || s.Name.Name != c.owner {
		return
	}
	for _, f := range fields.Fields.List {
		for _, name := range f.Names {
			c.fields[name.Name] = strings.HasPrefix(types.ExprString(f.Type), "sync.")
		}
	}
}

func (c *construction) failf(format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf(format, args...))
}

// follow visits code in the order of its execution, but treats a closure or a method value as if it were called at once.
func (c *construction) follow(code ast.Node, receiver string) {
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, value := range n.Rhs {
				c.follow(value, receiver)
			}
			for _, left := range n.Lhs {
				c.assign(strings.Split(types.ExprString(left), "."), receiver)
			}
			return false
		case *ast.CompositeLit:
			c.literal(n, receiver)
			return false
		case *ast.SelectorExpr:
			c.use(n, receiver)
		}
		return true
	})
}

func (c *construction) literal(lit *ast.CompositeLit, receiver string) {
	for _, element := range lit.Elts {
		c.follow(element, receiver)
	}
	if lit.Type == nil || types.ExprString(lit.Type) != c.owner {
		return
	}
	for _, element := range lit.Elts {
		c.fields[types.ExprString(element.(*ast.KeyValueExpr).Key)] = true
	}
}

func (c *construction) assign(names []string, receiver string) {
	switch {
	case names[0] != receiver:
	case len(names) == 2:
		c.fields[names[1]] = true
	case len(names) > 2:
		c.failf("%s is set after the construction of its part", strings.Join(names, "."))
	}
}

func (c *construction) use(s *ast.SelectorExpr, receiver string) {
	text, name := types.ExprString(s), s.Sel.Name
	if types.ExprString(s.X) != receiver {
		ofPart := strings.HasPrefix(text, receiver+".")
		if ofPart && setter.MatchString(name) && !slices.Contains(runtimeUpdates, text) {
			c.failf("%s completes a part after its construction", text)
		}
		return
	}
	if assigned, isField := c.fields[name]; isField && !assigned {
		c.failf("%s is used before it is built", text)
	}
	if m := c.methods[name]; m != nil && !c.active[name] {
		c.active[name] = true
		c.follow(m.Body, m.Recv.List[0].Names[0].Name)
		delete(c.active, name)
	}
}

func TestPartsAreBuiltInAStraightLine(t *testing.T) {
	for _, tc := range []struct{ dir, owner, entry, receiver string }{
		{"controller/director", "Cluster", "OpenCluster", "c"},
		{"controller/director", "Director", "New", "d"},
		{"controller/server", "wiring", "Run", "d"},
	} {
		var decls []ast.Node
		inspect(t, tc.dir, func(file string, n ast.Node) {
			if path.Dir(file) == tc.dir {
				decls = append(decls, n)
			}
		})
		// The stages run when all parts are built.
		decls = slices.DeleteFunc(decls, func(n ast.Node) bool {
			f, ok := n.(*ast.FuncDecl)
			return ok && f.Name.Name == "stages"
		})
		for _, fault := range followConstruction(decls, tc.owner, tc.entry, tc.receiver) {
			t.Errorf("%s: %s: pass a part its inputs as options, and let news travel through values and channels", tc.dir, fault)
		}
	}
}

func TestConstructionFindsCircles(t *testing.T) {
	const owner = `package p
type owner struct{ a, b *part }
func (o *owner) notify() { o.b.Wake() }
func build() { d := &owner{}; %s }`
	for code, want := range map[string]string{
		"d.b = newB(); d.a = newA(d.notify, func() { d.b.Wake() })": "",
		"d.a = newA(func() { d.b.Wake() }); d.b = newB()":           "d.b is used before it is built",
		"d.a = newA(d.notify); d.b = newB()":                        "o.b is used before it is built",
		"d.a = newA(func() { d.a.Wake() })":                         "d.a is used before it is built",
		"d.a = newA(); d.b = newB(); d.a.SetB(d.b)":                 "d.a.SetB completes a part after its construction",
		"d.a = newA(); d.b = newB(); d.a.b = d.b":                   "d.a.b is set after the construction of its part",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", fmt.Sprintf(owner, code), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		faults := followConstruction(slices.Collect(ast.Preorder(file)), "owner", "build", "d")
		if got := strings.Join(faults, "; "); got != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}
