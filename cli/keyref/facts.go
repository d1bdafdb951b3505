package keyref

import (
	"fmt"
	"slices"
	"strings"
)

// fact is a labelled line about a key, in Markdown.
type fact struct{ label, text string }

// facts returns the type, default and example of a key.
func (k *key) facts() []fact {
	out := []fact{{"Value", k.typeText()}}
	if k.short != nil {
		out = append(out, fact{"Short form", "the value of `" + k.short.name + "`"})
	}
	switch {
	case k.required != "":
		out = append(out, fact{"Required", k.required})
	case k.def != "" && k.unset != "":
		out = append(out, fact{"Default", "`" + k.def + "`; " + k.unset})
	case k.def != "":
		out = append(out, fact{"Default", "`" + k.def + "`"})
	case k.unset != "":
		out = append(out, fact{"Default", k.unset})
	default:
		out = append(out, fact{"Default", "not set"})
	}
	if k.secret != "" {
		out = append(out, fact{"Secret", secretText(k.secret)})
	}
	_, name := k.namePattern()
	example := "`" + name + ": " + k.exampleValue() + "`"
	if others := k.otherKeys(); others != "" {
		example += ", with `" + others + "`"
	}
	return append(out, fact{"Example", example})
}

// otherKeys returns the keys that the example needs next to it.
func (k *key) otherKeys() string {
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(k.with, "{"), "}"), ", ")
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return strings.HasSuffix(p, ": null") }), ", ")
}

// summary returns the text and the facts, except for the example.
func (k *key) summary() string {
	facts := k.facts()
	out := k.text + "\n"
	for _, f := range facts[:len(facts)-1] {
		out += "\n" + f.label + ": " + f.text
	}
	return out
}

func (k *key) typeText() string {
	var forms []string
	for _, f := range k.forms {
		forms = append(forms, f.text())
	}
	element := strings.Join(forms, ", or ")
	list := "list"
	switch k.count.min {
	case "":
	case "0":
		list += " of up to " + k.count.max
	default:
		list += " of " + k.count.min + " to " + k.count.max
	}
	switch k.list {
	case onlyList:
		if element == "mapping" {
			return strings.Replace(list+" mappings", "list mappings", "list of mappings", 1)
		}
		return list + "; each entry: " + element
	case oneOrList:
		return element + "; one, or a " + list
	default:
		return element
	}
}

func (f form) text() string {
	s := scalarNamed(f.scalar)
	switch {
	case f.mapping != "":
		return "mapping"
	case f.words != nil:
		last := len(f.words) - 1
		return strings.TrimPrefix("`"+strings.Join(f.words[:last], "`, `")+"` or `"+f.words[last]+"`", "`` or ")
	case f.max == "":
		return s.noun
	case s.measure != length:
		return fmt.Sprintf("%s from %s to %s", s.noun, f.min, f.max)
	case f.min == "0":
		return fmt.Sprintf("%s of up to %s bytes", s.noun, f.max)
	}
	return fmt.Sprintf("%s of %s to %s bytes", s.noun, f.min, f.max)
}

// entry is a key in the reference of a file.
type entry struct {
	*key
	elsewhere bool   // the reference of the kind in page describes the keys below it
	repeated  []*key // keys below it that an earlier entry describes, at that place
}

// entries returns the keys of the file in the order of its reference. A description that applies in several places appears once.
func (f *File) entries() (out []entry) {
	first := map[*description]*key{}
	var visit func(k *key)
	visit = func(k *key) {
		first[k.description] = k
		e := entry{key: k, elsewhere: k.page != "" && k.page != f.Kind}
		if e.elsewhere {
			out = append(out, e)
			return
		}
		at := len(out)
		out = append(out, e)
		for _, child := range k.children {
			if earlier := first[child.description]; earlier != nil {
				out[at].repeated = append(out[at].repeated, earlier)
			} else {
				visit(child)
			}
		}
	}
	for _, k := range f.root().children {
		visit(k)
	}
	return out
}

// Describe returns the descriptions of the keys with this name, or whose paths end with it, as plain text; "" if there are none. A
// description that applies in several places appears once.
func Describe(files []*File, name string) string {
	var order []*key
	places := map[*description][]string{}
	for _, f := range files {
		for _, k := range f.root().descendants() {
			if k.path != name && !strings.HasSuffix(k.path, "."+name) {
				continue
			}
			if places[k.description] == nil {
				order = append(order, k)
			}
			places[k.description] = append(places[k.description], k.path+" ("+f.Kind+")")
		}
	}
	var blocks []string
	for _, k := range order {
		lines := append(strings.Split(k.text, "\n"), "")
		for _, f := range k.facts() {
			lines = append(lines, f.label+": "+f.text)
		}
		if k.children != nil {
			lines = append(lines, "Keys: "+strings.Join(names(k.children), ", "))
		}
		block := strings.Join(places[k.description], "\n") + "\n"
		for _, line := range lines {
			block += wrap(strings.ReplaceAll(line, "`", ""), "    ", 80) + "\n"
		}
		blocks = append(blocks, block)
	}
	return strings.Join(blocks, "\n")
}

// Names returns the sorted names of all keys in the files.
func Names(files []*File) (out []string) {
	for _, f := range files {
		out = append(out, names(f.root().descendants())...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func names(keys []*key) (out []string) {
	for _, k := range keys {
		out = append(out, k.name)
	}
	return out
}

// wrap breaks a paragraph or list item into indented lines of at most width columns, unless a word is longer.
func wrap(text, indent string, width int) string {
	next := indent
	if strings.HasPrefix(text, "- ") {
		next += "  "
	}
	var lines []string
	for word := range strings.FieldsSeq(text) {
		switch last := len(lines) - 1; {
		case last < 0:
			lines = append(lines, indent+word)
		case len(lines[last])+1+len(word) > width:
			lines = append(lines, next+word)
		default:
			lines[last] += " " + word
		}
	}
	return strings.Join(lines, "\n")
}
