package keyref

import (
	"path"
	"strings"

	"github.com/drover-lb/drover/internal/cmdline/manpage"
)

// ManName returns the name of the file's manual page, without the section.
func (f *File) ManName() string { return manName(f.Kind) }

func manName(kind string) string { return "drover-" + kind + ".yaml" }

// Man returns the manual page of the file, for section 5.
func (f *File) Man() string {
	var p manpage.Page
	p.Title(f.ManName(), 5, f.title)
	p.Section("SYNOPSIS")
	p.Text(roff("`" + f.path + "`"))
	p.Section("DESCRIPTION")
	p.Text(roff("The file is in YAML. Unknown keys are rejected; `drover validate FILE` checks it on any machine. Durations have a unit, " +
		"as in `250ms`, `5s` or `1h30m`. A name such as `a.b` means the key `b` in the mapping `a`, or in each entry of the list `a`."))
	p.Section("KEYS")
	for _, e := range f.entries() {
		lines := strings.Split(e.text, "\n")
		for _, x := range e.facts() {
			lines = append(lines, x.label+": "+x.text)
		}
		if e.elsewhere {
			lines = append(lines, "Keys: see `"+manName(e.page)+"`(5)")
		}
		if e.repeated != nil {
			var paths []string
			for _, k := range e.repeated {
				paths = append(paths, k.path)
			}
			lines = append(lines, "Keys described above: "+strings.Join(paths, ", "))
		}
		if e.see != "" {
			lines = append(lines, "See also: "+path.Join("docs", e.see))
		}
		for i := range lines {
			lines[i] = roff(lines[i])
		}
		p.Text(".TP\n" + roff("`"+e.path+"`") + "\n" + strings.Join(lines, "\n.br\n"))
	}
	p.Section("FILES")
	p.Item("/usr/share/doc/drover", "the referenced pages and examples; below /usr/local after \"make install\"")
	p.Item("/usr/share/drover/schema/"+f.SchemaName(), "the JSON Schema of this file")
	p.Section("SEE ALSO")
	name, section, _ := strings.Cut(f.reader, "(")
	p.Text(roff("`" + name + "`(" + section + ", `drover-validate`(1), `drover-schema`(1)"))
	return p.String()
}

// roff converts a line of Markdown. Code spans become bold, and are not hyphenated.
func roff(line string) string {
	parts := strings.Split(manpage.Escape(line), "`")
	for i := 1; i < len(parts); i += 2 {
		parts[i] = `\fB\%` + parts[i] + `\fR`
	}
	return strings.Join(parts, "")
}
