package firewall

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// maxDefinition limits the bytes of a set that is expanded. Larger ones are block lists.
const maxDefinition = 16 << 10

// definitions has the named limits and sets of nftables in the form in which a rule would contain them. nft lists them before the rules.
type definitions map[reference]json.RawMessage

// reference identifies a limit or a set. The name of a set begins with @.
type reference struct{ family, table, name string }

type namedObject struct {
	Family, Table, Name string
	Flags, Elem         json.RawMessage
}

func (d definitions) addLimit(limit json.RawMessage) {
	var o namedObject
	if json.Unmarshal(limit, &o) == nil {
		d[reference{o.Family, o.Table, o.Name}] = limit
	}
}

// addSet omits a set whose elements can change without a new generation of the rules.
func (d definitions) addSet(set json.RawMessage) {
	var o namedObject
	if len(set) > maxDefinition || json.Unmarshal(set, &o) != nil || o.Elem == nil {
		return
	}
	if !bytes.Contains(o.Flags, []byte("dynamic")) && !bytes.Contains(o.Flags, []byte("timeout")) {
		d[reference{o.Family, o.Table, "@" + o.Name}] = fmt.Appendf(nil, `{"set": %s}`, o.Elem)
	}
}

// expand replaces the names of limits, and of sets of destination addresses or ports, in the expressions of a rule.
func (d definitions) expand(family, table string, rule []expression) {
	lookUp := func(value json.RawMessage) json.RawMessage {
		var name string
		if json.Unmarshal(value, &name) != nil {
			return nil
		}
		return d[reference{family, table, name}]
	}
	for _, e := range rule {
		if limit := lookUp(e["limit"]); limit != nil {
			e["limit"] = limit
		}
		var m struct{ Op, Left, Right json.RawMessage }
		var left struct{ Payload struct{ Field string } }
		if !bytes.Contains(e["match"], []byte(`"@`)) || json.Unmarshal(e["match"], &m) != nil || json.Unmarshal(m.Left, &left) != nil {
			continue
		}
		isDestination := left.Payload.Field == "daddr" || left.Payload.Field == "dport"
		if set := lookUp(m.Right); isDestination && set != nil {
			e["match"] = fmt.Appendf(nil, `{"op": %s, "left": %s, "right": %s}`, m.Op, m.Left, set)
		}
	}
}
