package conf

import "github.com/goccy/go-yaml/ast"

// Joined reads a value such as host:80 in a list in brackets. The YAML library parses it as a mapping, although no space follows the colon.
// Joined reports whether n is such a value.
func Joined(n ast.Node, v *Value) bool {
	if m, ok := n.(*ast.MappingNode); ok && len(m.Values) == 1 && (m.Start == nil || m.Start.Value != "{") {
		n = m.Values[0]
	}
	kv, ok := n.(*ast.MappingValueNode)
	if !ok {
		return false
	}
	key, value := kv.Key.GetToken(), kv.Value.GetToken()
	if value == nil || value.Position.Line != key.Position.Line || value.Position.Column != key.Position.Column+len(key.Value)+1 {
		return false
	}
	*v = Value{Text: key.Value + ":" + value.Value, Set: true, Pos: Pos{Line: key.Position.Line, Column: key.Position.Column}}
	return true
}
