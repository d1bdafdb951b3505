package conf

import (
	"fmt"

	"github.com/goccy/go-yaml/ast"
)

// maxNodes limits the size of a document after its aliases are expanded, so that a short file cannot use unlimited memory. 10,000 real
// servers are about 100,000 nodes.
const maxNodes = 4 << 20

// aliases expands the anchors, aliases and merge keys of a document (YAML 1.2.2, 7.1; merge key "<<"). The library only resolves them while
// it decodes a whole document, but [At] decodes parts.
type aliases struct {
	anchors map[string]anchor
	nodes   int
	merged  bool // merge keys were expanded
}

// anchor is a resolved value, with the number of nodes that each alias adds to the document.
type anchor struct {
	value ast.Node
	nodes int // 0 before the first alias
}

func tooLarge(at ast.Node) error {
	return &Error{Pos: posOf(at.GetToken()), Message: fmt.Sprintf("aliases make the document larger than %d values", maxNodes)}
}

// resolve returns n without anchors, aliases and merge keys.
func (a *aliases) resolve(n ast.Node) (ast.Node, error) {
	if a.nodes++; a.nodes > maxNodes {
		return nil, tooLarge(n)
	}
	switch x := n.(type) {
	case *ast.AnchorNode:
		name := x.Name.GetToken().Value
		v, err := a.resolve(x.Value) // before the name is defined: an alias inside of its own anchor is undefined
		if err != nil {
			return nil, err
		}
		a.anchors[name] = anchor{value: v}
		return v, nil
	case *ast.AliasNode:
		name := x.Value.GetToken().Value
		v, ok := a.anchors[name]
		if !ok {
			return nil, &Error{Pos: posOf(x.GetToken()), Message: "*" + name + " is undefined: there is no &" + name + " before it"}
		}
		if v.nodes == 0 {
			v.nodes = countNodes(v.value)
			a.anchors[name] = v
		}
		a.nodes += v.nodes
		if a.nodes > maxNodes {
			return nil, tooLarge(x)
		}
		return v.value, nil
	case *ast.MappingNode:
		return x, a.mapping(x)
	case *ast.MappingValueNode:
		v, err := a.resolve(x.Value)
		x.Value = v
		return x, err
	case *ast.SequenceNode:
		for i, e := range x.Values {
			v, err := a.resolve(e)
			if err != nil {
				return nil, err
			}
			x.Values[i] = v
		}
	}
	return n, nil
}

// countNodes returns the size of a resolved value. That is part of the document, and thus within its limit.
func countNodes(n ast.Node) int {
	count := 1
	switch x := n.(type) {
	case *ast.MappingNode:
		for _, v := range x.Values {
			count += countNodes(v.Value)
		}
	case *ast.MappingValueNode:
		count += countNodes(x.Value)
	case *ast.SequenceNode:
		for _, v := range x.Values {
			count += countNodes(v)
		}
	}
	return count
}

// mapping resolves the values of m and inserts merged keys; the keys of m itself take precedence.
func (a *aliases) mapping(m *ast.MappingNode) error {
	merges := false
	for _, v := range m.Values {
		value, err := a.resolve(v.Value)
		if err != nil {
			return err
		}
		v.Value = value
		merges = merges || v.Key.IsMergeKey()
	}
	if !merges {
		return nil
	}
	a.merged = true
	var own, merged []*ast.MappingValueNode
	has := map[string]bool{}
	for _, v := range m.Values {
		if !v.Key.IsMergeKey() {
			own = append(own, v)
			has[v.Key.GetToken().Value] = true
			continue
		}
		switch x := v.Value.(type) {
		case *ast.MappingNode:
			merged = append(merged, x.Values...)
		case *ast.MappingValueNode:
			merged = append(merged, x)
		default:
			return &Error{Pos: posOf(v.Key.GetToken()), Message: "<< requires a mapping, such as <<: *name"}
		}
	}
	for _, v := range merged {
		if k := v.Key.GetToken().Value; !has[k] {
			has[k] = true
			own = append(own, v)
		}
	}
	m.Values = own
	return nil
}

// ExpandedTree is like [Tree], but expands anchors, aliases and merge keys, as [Parse] does.
func ExpandedTree(content []byte) (ast.Node, error) {
	body, err := Tree(content)
	if err != nil || body == nil {
		return nil, err
	}
	a := aliases{anchors: map[string]anchor{}}
	return a.resolve(body)
}
