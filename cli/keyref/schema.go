package keyref

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
)

// object is a schema or a part of one.
type object = map[string]any

// Schema returns the JSON Schema of the file, in draft 7, which editors support best.
//
// It accepts everything that the parser does: null for an optional key, quoted numbers and booleans, and numbers as text. It does not
// check the ranges of quoted numbers and of durations such as 1.5s or 1h30m, or rules that involve several keys.
func (f *File) Schema() []byte {
	b := schemaBuilder{definitions: object{}}
	out := b.mapping(f.root())
	if f.required != nil {
		var sets []object
		for _, keys := range f.required {
			sets = append(sets, object{"required": keys})
		}
		out["anyOf"] = sets
	}
	out["$schema"] = "http://json-schema.org/draft-07/schema#"
	out["title"] = "Drover: " + f.title
	out["definitions"] = b.definitions
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(out); err != nil {
		panic("keyref: " + err.Error())
	}
	return text.Bytes()
}

type schemaBuilder struct{ definitions object }

// define returns a reference to schema. Variants of a mapping that differ get numbered names.
func (b *schemaBuilder) define(name string, schema object) object {
	base := strings.ReplaceAll(name, " ", "_")
	name = base
	for n := 2; b.definitions[name] != nil && !reflect.DeepEqual(b.definitions[name], schema); n++ {
		name = base + "_" + strconv.Itoa(n)
	}
	b.definitions[name] = schema
	return object{"$ref": "#/definitions/" + name}
}

func (b *schemaBuilder) mapping(k *key) object {
	properties, patterns := object{}, object{}
	var required []string
	for _, child := range k.children {
		if pattern, _ := child.namePattern(); pattern != "" {
			patterns[pattern] = b.property(child)
			continue
		}
		properties[child.name] = b.property(child)
		if child.required == "yes" {
			required = append(required, child.name)
		}
	}
	out := object{"type": "object", "properties": properties, "additionalProperties": false}
	if len(patterns) > 0 {
		out["patternProperties"] = patterns
	}
	if required != nil {
		out["required"] = required
	}
	return out
}

func (b *schemaBuilder) property(k *key) object {
	choices := b.element(k)
	if k.list != noList {
		list := object{"type": "array", "items": anyOf(choices)}
		if k.count.max != "" {
			list["minItems"], list["maxItems"] = json.Number(k.count.min), json.Number(k.count.max)
		}
		if k.list == onlyList {
			choices = nil
		}
		choices = append([]object{list}, choices...)
	}
	if k.required != "yes" && k.names == "" {
		choices = orNull(choices)
	}
	out := anyOf(choices)
	if out["$ref"] != nil { // draft 7 ignores the siblings of a reference
		out = object{"allOf": []object{out}}
	}
	out["description"] = strings.ReplaceAll(k.summary(), "`", "")
	out["examples"] = []any{fromYAML(k.exampleValue())}
	if k.def != "" && k.unset == "" {
		out["default"] = fromYAML(k.def)
	}
	return out
}

// element returns the schemas of the forms of a value, or of an element of a list.
func (b *schemaBuilder) element(k *key) (out []object) {
	for _, f := range k.forms {
		switch {
		case f.mapping != "":
			out = append(out, b.define(f.mapping, b.mapping(k)))
			if k.short != nil {
				out = append(out, b.element(k.short)...)
			}
		case f.words != nil:
			out = append(out, object{"enum": enum(f.words)})
		default:
			out = append(out, scalarSchema(f))
			if f.min == "0s" { // 0 needs no unit
				out = append(out, object{"const": 0})
			}
		}
	}
	return out
}

func anyOf(choices []object) object {
	if len(choices) == 1 {
		return maps.Clone(choices[0])
	}
	return object{"anyOf": choices}
}

// orNull adds null to the choices. It extends a single choice if possible, because validators explain a failed anyOf poorly.
func orNull(choices []object) []object {
	if len(choices) == 1 {
		only := maps.Clone(choices[0])
		if values, ok := only["enum"].([]any); ok {
			only["enum"] = append(values, nil)
			return []object{only}
		}
		switch t := only["type"].(type) {
		case string:
			only["type"] = []string{t, "null"}
			return []object{only}
		case []string:
			only["type"] = append(slices.Clone(t), "null")
			return []object{only}
		}
	}
	return append(choices, object{"type": "null"})
}

// enum returns the words, and also their values if YAML reads them as booleans or numbers.
func enum(words []string) (out []any) {
	for _, w := range words {
		if _, err := strconv.ParseFloat(w, 64); err == nil {
			out = append(out, json.Number(w))
		} else if w == "true" || w == "false" {
			out = append(out, w == "true")
		}
		out = append(out, w)
	}
	return out
}

func scalarSchema(f form) object {
	s, out := scalarNamed(f.scalar), object{}
	switch f.scalar {
	case "headers":
		return object{"type": "object", "additionalProperties": object{"type": []string{"string", "number", "boolean", "null"}}}
	case "bool":
		out["type"] = []string{"boolean", "string"}
	case "int":
		out["type"] = []string{"integer", "string"}
	case "size":
		out["type"], out["minimum"] = []string{"integer", "string"}, 0
	case "number":
		out["type"] = []string{"number", "string"}
	case "asdot":
		out["type"], out["exclusiveMinimum"], out["exclusiveMaximum"] = []string{"number", "string"}, 0, 65536
	case "text", "file", "regexp", "name", "label", "title", "netmask":
		out["type"] = []string{"string", "number", "boolean"}
	default:
		out["type"] = "string"
	}
	if s.pattern != "" {
		out["pattern"] = s.pattern
	}
	switch {
	case f.max == "":
	case s.measure == number:
		out["minimum"], out["maximum"] = json.Number(f.min), json.Number(f.max)
	case s.measure == length:
		out["minLength"], out["maxLength"] = json.Number(f.min), json.Number(f.max)
	default:
		out["allOf"] = []object{{"pattern": durationRangePattern(f.bounds)}}
	}
	return out
}

func fromYAML(text string) (v any) {
	if err := yaml.Unmarshal([]byte(text), &v); err != nil {
		panic(fmt.Sprintf("keyref: %s: %v", text, err))
	}
	return v
}
