package keyref

import (
	_ "embed" // for allKeys
	"slices"
	"sync"
)

//go:embed all_keys.txt
var allKeys string

// File is a kind of configuration file.
type File struct {
	Kind string // as in "drover validate --as"

	path     string     // the usual one
	reader   string     // the manual page of the program that reads it, such as drover-director(8)
	title    string     // a noun phrase
	required [][]string // sets of top-level keys; a file must have all keys of one set
	catalog  func() catalog
}

// embedded parses the descriptions on first use, so that they cost other commands nothing.
var embedded = sync.OnceValue(func() catalog {
	c := catalog{}
	if err := c.parse(allKeys); err != nil {
		panic("keyref: all_keys.txt: " + err.Error())
	}
	return c
})

// Files returns all kinds of files.
func Files() []*File { return filesOf(embedded) }

func filesOf(c func() catalog) []*File {
	return []*File{
		{Kind: "specification", path: "site.yaml", reader: "drover-apply(1)", catalog: c,
			required: [][]string{{"vips", "services"}, {"listeners"}},
			title:    "the specification that the directors of a cluster replicate"},
		{Kind: "director", path: "/etc/drover/director.yaml", reader: "drover-director(8)", catalog: c,
			title: "the configuration of a director"},
		{Kind: "realserver", path: "/etc/drover/realserver.yaml", reader: "drover-realserver(8)", catalog: c,
			title: "the configuration of the agent on a real server"},
		{Kind: "distributor", path: "/etc/drover/distributor.yaml", reader: "drover-distributor(8)", catalog: c,
			title: "the configuration of a distributor"},
	}
}

// Kinds returns the kinds of all files.
func Kinds() (out []string) {
	for _, f := range Files() {
		out = append(out, f.Kind)
	}
	return out
}

// Find returns the file of a kind; nil if there is none.
func Find(kind string) *File {
	all := Files()
	if i := slices.IndexFunc(all, func(f *File) bool { return f.Kind == kind }); i >= 0 {
		return all[i]
	}
	return nil
}

// SchemaName returns the file name of the JSON Schema.
func (f *File) SchemaName() string { return f.Kind + ".schema.json" }

// EditorComment returns the line that makes editors load the schema from the directory of the file.
func (f *File) EditorComment() string {
	return "# yaml-language-server: $schema=" + f.SchemaName() + "\n"
}

// root returns the top-level mapping. It panics if the descriptions are inconsistent, which the tests rule out.
func (f *File) root() *key {
	k, err := f.catalog().resolve(&description{forms: []form{{mapping: f.Kind + " file"}}}, nil, []string{f.Kind})
	if err != nil {
		panic("keyref: " + err.Error())
	}
	return k
}
