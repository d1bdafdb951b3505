package proxymodel

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/quoting"
)

// Pair is a key with its value as YAML.
type Pair struct{ Key, Value string }

// Fields is a mapping of arbitrary keys to texts, in a fixed order.
type Fields []Field

// Field is an entry of Fields.
type Field struct {
	Name  string
	Value any
}

// node is a YAML value: a scalar in its final form, a list, or a mapping with a key for each item.
type node struct {
	scalar string
	keys   []string
	items  []node
}

// encode returns the node for a value. A struct is a mapping of its fields that have a yaml tag and are not zero, including the fields of
// embedded structs. Options of the tag:
//
//	short  the field replaces the mapping if no other is set
//	one    a list with one item is written as that item
func encode(v any) node {
	switch x := v.(type) {
	case string:
		return node{scalar: quoting.YAML(x)}
	case time.Duration:
		return node{scalar: FormatDuration(x)}
	case Fields:
		out := node{keys: []string{}}
		for _, f := range x {
			out.add(f.Name, encode(f.Value))
		}
		return out
	}
	switch r := reflect.ValueOf(v); r.Kind() {
	case reflect.Pointer:
		return encode(r.Elem().Interface())
	case reflect.Slice:
		var out node
		for i := range r.Len() {
			out.items = append(out.items, encode(r.Index(i).Interface()))
		}
		return out
	case reflect.Struct:
		out, short := mapping(r)
		if len(out.keys) == 1 && out.keys[0] == short {
			return out.items[0]
		}
		return out
	default:
		return node{scalar: fmt.Sprint(v)}
	}
}

// mapping returns the mapping of a struct, and the key of its short form.
func mapping(r reflect.Value) (out node, short string) {
	out.keys = []string{}
	for i := range r.NumField() {
		f, v := r.Type().Field(i), r.Field(i)
		key, option, tagged := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case f.Anonymous:
			inner, _ := mapping(v)
			out.keys, out.items = append(out.keys, inner.keys...), append(out.items, inner.items...)
		case key == "" && !tagged, v.IsZero(), v.Kind() == reflect.Slice && v.Len() == 0:
		case option == "one" && v.Len() == 1:
			out.add(key, encode(v.Index(0).Interface()))
		default:
			out.add(key, encode(v.Interface()))
		}
		if option == "short" {
			short = key
		}
	}
	return out, short
}

func (n *node) add(key string, value node) {
	n.keys, n.items = append(n.keys, quoting.YAML(key)), append(n.items, value)
}

// Pairs returns the keys of a struct with their values as YAML.
func Pairs(v any) (out []Pair) {
	n, _ := mapping(reflect.ValueOf(v))
	for i, key := range n.keys {
		out = append(out, Pair{key, n.items[i].flow()})
	}
	return out
}

// flow returns the node on one line.
func (n node) flow() string {
	if n.scalar != "" {
		return n.scalar
	}
	parts := make([]string, len(n.items))
	for i, item := range n.items {
		parts[i] = item.flow()
		if n.keys != nil {
			parts[i] = n.keys[i] + ": " + parts[i]
		}
	}
	if n.keys != nil {
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// width is the length above which a line is split.
const width = 140

// write writes the node after lead, such as "  - " or "  key: ": on that line if it fits, otherwise as a block.
func (n node) write(b *strings.Builder, lead string) {
	if line := lead + n.flow(); len(line) <= width || len(n.items) == 0 {
		b.WriteString(line + "\n")
		return
	}
	first := lead // of the first item
	indent := strings.Repeat(" ", len(lead))
	if !strings.HasSuffix(lead, "- ") {
		b.WriteString(strings.TrimSuffix(lead, " ") + "\n")
		indent = strings.Repeat(" ", len(lead)-len(strings.TrimLeft(lead, " -"))+2)
		first = indent
	}
	for i, item := range n.items {
		if n.keys != nil {
			item.write(b, first+n.keys[i]+": ")
		} else {
			item.write(b, first+"- ")
		}
		first = indent
	}
}
