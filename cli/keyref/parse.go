package keyref

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// description is a key as written in keys.txt; the package comment explains the fields.
type description struct {
	name     string
	variants []string // nil: all
	include  string   // if set, this entry only stands for the keys of that mapping

	list  listKind
	count bounds // of the list
	forms []form

	def, unset, required, example, with, see, page, names, secret string
	text                                                          string

	public bool // it has "secret: no"
}

type listKind int

const (
	noList listKind = iota
	onlyList
	oneOrList
)

// bounds is an inclusive range as written. The zero value has no limits.
type bounds struct{ min, max string }

// form is one way to write a value. It has either scalar, words or mapping.
type form struct {
	scalar string
	bounds
	words            []string
	mapping, variant string
}

type mapping struct {
	short string // the key that a single value sets; "" if there is no short form
	keys  []*description
}

// catalog has all mappings by name.
type catalog map[string]*mapping

// parse adds the mappings in text, the content of a keys.txt.
func (c catalog) parse(text string) error {
	var current *mapping
	for i, line := range strings.Split(text, "\n") {
		var err error
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			current, err = c.begin(line)
		case current == nil:
			err = errors.New("expected the name of a mapping in brackets")
		default:
			err = current.add(line)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

func (c catalog) begin(line string) (*mapping, error) {
	name, rest, _ := strings.Cut(line[1:], "]")
	if c[name] != nil {
		return nil, fmt.Errorf("the mapping %q is already defined", name)
	}
	c[name] = &mapping{short: strings.TrimPrefix(rest, " short: ")}
	return c[name], nil
}

func (m *mapping) add(line string) error {
	switch {
	case line[0] != ' ':
		head, typ, _ := strings.Cut(line, ": ")
		name, variants, limited := strings.Cut(head, "/")
		d := &description{name: name}
		if limited {
			d.variants = strings.Split(variants, ",")
		}
		m.keys = append(m.keys, d)
		if included, ok := strings.CutPrefix(name, "+"); ok && included != "" {
			d.include = included
			return nil
		}
		return d.parseType(typ)
	case len(m.keys) == 0:
		return errors.New("expected a key")
	}
	return m.keys[len(m.keys)-1].addLine(strings.TrimSpace(line))
}

// addLine adds an attribute or a line of text.
func (d *description) addLine(line string) error {
	name, value, found := strings.Cut(line, ": ")
	switch {
	case d.text != "" && strings.HasPrefix(line, "- "):
		d.text += "\n" + line
	case d.text != "":
		d.text += " " + line
	case !found || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz") != "":
		d.text = line
	case line == "secret: no":
		d.public = true
	default:
		field := map[string]*string{
			"default": &d.def, "unset": &d.unset, "required": &d.required, "example": &d.example,
			"with": &d.with, "see": &d.see, "page": &d.page, "names": &d.names, "secret": &d.secret,
		}[name]
		if field == nil {
			return fmt.Errorf("unknown attribute %q", name)
		}
		*field = value
	}
	return nil
}

func (d *description) parseType(text string) error {
	if head, rest, isList := strings.Cut(text, " of "); isList {
		d.list = onlyList
		if after, single := strings.CutPrefix(head, "one or "); single {
			d.list, head = oneOrList, after
		}
		d.count, text = parseBounds(strings.TrimPrefix(head, "list")), rest
	}
	for part := range strings.SplitSeq(text, " | ") {
		var f form
		switch {
		case strings.HasPrefix(part, "("):
			f.words = strings.Split(strings.Trim(part, "()"), ", ")
		case strings.HasPrefix(part, "{"):
			f.mapping, f.variant, _ = strings.Cut(strings.Trim(part, "{}"), "/")
		default:
			name, limits, _ := strings.Cut(part, " ")
			if scalarNamed(name).noun == "" {
				return fmt.Errorf("unknown type %q", name)
			}
			f.scalar, f.bounds = name, parseBounds(limits)
		}
		d.forms = append(d.forms, f)
	}
	return nil
}

func parseBounds(text string) (b bounds) {
	b.min, b.max, _ = strings.Cut(strings.TrimSpace(text), "..")
	return b
}

// exampleValue returns the example. Without one, it returns a word or boolean, if possible not the default.
func (d *description) exampleValue() string {
	if d.example != "" {
		return d.example
	}
	words := d.forms[0].words
	if d.forms[0].scalar == "bool" {
		words = []string{"true", "false"}
	}
	if i := slices.IndexFunc(words, func(w string) bool { return w != d.def }); i >= 0 {
		return words[i]
	}
	return d.def
}

// namePattern returns the expression for the names of a key, and an example of one. The expression is "" if the name is fixed.
func (d *description) namePattern() (pattern, example string) {
	if d.names == "" {
		return "", d.name
	}
	pattern, example, _ = strings.Cut(d.names, " ")
	return pattern, example
}

// key is a description at one place in a file.
type key struct {
	*description
	path     string // such as services.checks.interval; "" for the file itself
	parent   *key
	mapping  string // the name of the mapping that the value can be; "" if there is none
	children []*key // the keys of that mapping
	short    *key   // the child that a single value sets; nil if there is no short form
}

// resolve returns the key for d, with all keys below it. variants are the variants that apply.
func (c catalog) resolve(d *description, parent *key, variants []string) (*key, error) {
	k := &key{description: d, parent: parent}
	if parent != nil {
		k.path = strings.TrimPrefix(parent.path+"."+d.name, ".")
	}
	for _, f := range d.forms {
		if f.mapping != "" {
			k.mapping = f.mapping
			return k, c.addChildren(k, f.mapping, append(slices.Clone(variants), f.variant))
		}
	}
	return k, nil
}

func (c catalog) addChildren(k *key, name string, variants []string) error {
	m := c[name]
	if m == nil {
		return fmt.Errorf("%s: the mapping %q is not defined", k.path, name)
	}
	for _, d := range m.keys {
		if d.variants != nil && !slices.ContainsFunc(d.variants, func(v string) bool { return slices.Contains(variants, v) }) {
			continue
		}
		if d.include != "" {
			if err := c.addChildren(k, d.include, variants); err != nil {
				return err
			}
			continue
		}
		child, err := c.resolve(d, k, variants)
		if err != nil {
			return err
		}
		k.children = append(k.children, child)
		if d.name == m.short {
			k.short = child
		}
	}
	return nil
}

// descendants returns all keys below k, each followed by its own.
func (k *key) descendants() (out []*key) {
	for _, child := range k.children {
		out = append(append(out, child), child.descendants()...)
	}
	return out
}
