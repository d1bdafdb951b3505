package routes

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"
)

// schemas derives JSON Schemas from Go types, by the rules of encoding/json. The struct tag doc is the description of a field. Fields of
// requests must have it, and can have the tags required:"true", enum:"A,B" and range:"MIN..MAX".
type schemas struct {
	encodings map[reflect.Type]reflect.Type
	named     map[string]object // the components
	types     map[string]reflect.Type
	err       error
}

func newSchemas(encodings map[reflect.Type]reflect.Type) *schemas {
	return &schemas{encodings: encodings, named: make(map[string]object), types: make(map[string]reflect.Type)}
}

// of returns the schema of the values that a type is encoded as.
func (s *schemas) of(t reflect.Type) object {
	_, described := s.encodings[t]
	switch methods := reflect.PointerTo(t); {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[json.RawMessage]():
		return object{}
	case described:
	case methods.Implements(reflect.TypeFor[json.Marshaler]()):
		s.err = errors.Join(s.err, fmt.Errorf("%v has a MarshalJSON method: add its encoding to Info.Encodings", t))
		return object{}
	case methods.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{"type": "string"}
	}
	return s.ofKind(t)
}

func (s *schemas) ofKind(t reflect.Type) object {
	switch t.Kind() {
	case reflect.Struct:
		return s.component(t, "", func() object { return s.ofStruct(cmp.Or(s.encodings[t], t)) })
	case reflect.Pointer:
		return object{"anyOf": []object{s.of(t.Elem()), {"type": "null"}}}
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			return object{"type": []string{"string", "null"}, "contentEncoding": "base64"}
		}
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case reflect.Interface:
		return object{}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return object{"type": "integer", "format": "int64"}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return object{"type": "integer", "format": "int64", "minimum": 0}
	default:
		s.err = errors.Join(s.err, fmt.Errorf("%v has no JSON encoding", t))
		return object{}
	}
}

// ofRequest returns the schema of a request body, a struct. Unknown fields are rejected.
func (s *schemas) ofRequest(t reflect.Type) object {
	return s.component(t, "Request", func() object {
		out := s.ofStruct(t)
		properties, _ := out["properties"].(object)
		required := []string{}
		for _, f := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			field, ok := properties[cmp.Or(name, f.Name)].(object)
			if !ok {
				continue
			}
			if err := constrain(field, f.Tag); err != nil {
				s.err = errors.Join(s.err, fmt.Errorf("%v.%s: %w", t, f.Name, err))
			}
			if f.Tag.Get("required") == "true" {
				required = append(required, name)
			}
		}
		out["required"], out["additionalProperties"] = required, false
		return out
	})
}

// constrain adds the allowed values to the schema of a field of a request.
func constrain(field object, tag reflect.StructTag) error {
	if tag.Get("doc") == "" {
		return errors.New("a field of a request needs the tag doc")
	}
	if words := tag.Get("enum"); words != "" {
		field["enum"] = strings.Split(words, ",")
	}
	if low, high, ok := strings.Cut(tag.Get("range"), ".."); ok {
		field["minimum"], field["maximum"] = json.Number(low), json.Number(high)
	}
	return nil
}

// schemaPrefixes has what precedes the name of a type in the name of its schema, for packages where that is not their own name. Generated
// clients name their types after the schemas, so these names must not change.
var schemaPrefixes = map[string]string{
	"admin":          "",
	"agentconf":      "Realserver",
	"api":            "",
	"directorstatus": "Controller",
	"doctor":         "",
	"gossip":         "",
	"healthcheck":    "Health",
	"problem":        "",
}

// component returns a reference to the schema of a named type, which build returns.
func (s *schemas) component(t reflect.Type, suffix string, build func() object) object {
	if t.Name() == "" {
		return build()
	}
	name := strings.TrimSuffix(t.Name(), suffix) + suffix
	pkg := path.Base(t.PkgPath())
	prefix, listed := schemaPrefixes[pkg]
	if !listed {
		prefix = strings.ToUpper(pkg[:1]) + pkg[1:]
	}
	name = prefix + name
	switch other, known := s.types[name]; {
	case !known:
		s.types[name] = t
		s.named[name] = build()
	case other != t:
		s.err = errors.Join(s.err, fmt.Errorf("%v and %v both have the schema name %s", other, t, name))
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s *schemas) ofStruct(t reflect.Type) object {
	properties, required := object{}, []string{}
	var embedded []reflect.Type
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			embedded = append(embedded, f.Type)
		case f.IsExported() && name != "-":
			optional := strings.Contains(options, "omitzero") || strings.Contains(options, "omitempty") && f.Type.Kind() != reflect.Struct
			name = cmp.Or(name, f.Name)
			properties[name] = s.ofField(&f, optional)
			if !optional {
				required = append(required, name)
			}
		}
	}
	for _, e := range embedded {
		required = append(required, s.promoteFields(e, properties)...)
	}
	out := object{"type": "object", "properties": properties}
	if len(required) > 0 {
		out["required"] = slices.Sorted(slices.Values(required))
	}
	return out
}

// promoteFields adds the fields of an embedded type to properties, unless they are hidden there, and returns the required ones.
func (s *schemas) promoteFields(t reflect.Type, properties object) (required []string) {
	optional := t.Kind() == reflect.Pointer
	if optional {
		t = t.Elem()
	}
	inner := s.ofStruct(t)
	fields, _ := inner["properties"].(object)
	always, _ := inner["required"].([]string)
	for name, schema := range fields {
		if properties[name] != nil {
			continue
		}
		properties[name] = schema
		if !optional && slices.Contains(always, name) {
			required = append(required, name)
		}
	}
	return required
}

// ofField returns the schema of a field. An optional one is omitted instead of being null.
func (s *schemas) ofField(f *reflect.StructField, optional bool) object {
	t := f.Type
	if optional && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	out := s.of(t)
	if types, nullable := out["type"].([]string); nullable && optional && t == f.Type {
		out["type"] = types[0]
	}
	if doc := f.Tag.Get("doc"); doc != "" {
		out["description"] = doc
	}
	return out
}
