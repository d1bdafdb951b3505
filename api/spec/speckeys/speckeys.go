// Package speckeys lists the keys and forms of the replicated specification that some released directors do not support.
package speckeys

import (
	"maps"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// All returns the names of the keys, sorted. Directors announce them, so a name never changes.
func All() []string { return slices.Sorted(maps.Keys(keys)) }

// Used returns the keys that a valid specification uses, with the line of their first use.
func Used(tree ast.Node) map[string]int {
	w := walker{used: make(map[string]int), anchors: make(map[string]*value)}
	w.visit("", w.read(tree), nil)
	return w.used
}

// value is a node of a document, with aliases and merge keys resolved.
type value struct {
	line   int
	text   string            // of a scalar
	fields map[string]*value // of a mapping
	items  []*value          // of a sequence
	list   bool
}

// field returns the text of a field; "" if it is missing.
func (v *value) field(name string) string {
	if f := v.fields[name]; f != nil {
		return f.text
	}
	return ""
}

type walker struct {
	used    map[string]int
	anchors map[string]*value
}

func (w *walker) read(n ast.Node) *value {
	if n == nil {
		return new(value)
	}
	v := &value{line: n.GetToken().Position.Line, fields: make(map[string]*value)}
	switch n := n.(type) {
	case *ast.DocumentNode:
		return w.read(n.Body)
	case *ast.TagNode:
		return w.read(n.Value)
	case *ast.LiteralNode:
		return w.read(n.Value)
	case *ast.AnchorNode:
		v = w.read(n.Value)
		w.anchors[n.Name.GetToken().Value] = v
	case *ast.AliasNode:
		if target := w.anchors[n.Value.GetToken().Value]; target != nil {
			return target
		}
	case *ast.SequenceNode:
		v.list = true
		for _, item := range n.Values {
			v.items = append(v.items, w.read(item))
		}
	case ast.MapNode:
		for i := n.MapRange(); i.Next(); {
			v.set(i.Key().GetToken().Value, w.read(i.Value()))
		}
	default:
		v.text = n.GetToken().Value
	}
	return v
}

// set adds a field to a mapping.
func (v *value) set(key string, field *value) {
	if key != "<<" {
		v.fields[key] = field
		return
	}
	for _, merged := range append([]*value{field}, field.items...) {
		for name, f := range merged.fields {
			if v.fields[name] == nil {
				v.fields[name] = f
			}
		}
	}
}

// visit records the keys in a value. Its path consists of the names of fields, without the indexes of sequences.
func (w *walker) visit(path string, v, parent *value) {
	for _, name := range byPath()[path] {
		if k := keys[name]; (k.form == nil || k.form(v, parent)) && (w.used[name] == 0 || v.line < w.used[name]) {
			w.used[name] = v.line
		}
	}
	for _, item := range v.items {
		w.visit(path, item, parent)
	}
	for name, f := range v.fields {
		w.visit(strings.TrimPrefix(path+"."+name, "."), f, v)
	}
}
