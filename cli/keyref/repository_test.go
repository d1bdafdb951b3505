package keyref

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

var (
	fenced = regexp.MustCompile("(?ms)^ *```ya?ml\n(.*?)^ *```")
	// indented matches a code block in Markdown, or a block scalar or here document in a lab, that begins with a key.
	indented  = regexp.MustCompile(`(?m)(?:^\n|\|-?\n|<<-? ?'?\w+'?\n)((?: {4,}[a-z_]+:.*\n)(?: {4,}.*\n)*)`)
	rawString = regexp.MustCompile("`([^`]*[a-z]: [^`]*)`")
	inactive  = regexp.MustCompile(`(?m)^#([a-z]|  )`)
	voterName = regexp.MustCompile(`name: ([a-z0-9-]+)`)
	// structural matches errors that the schema must find too.
	structural = regexp.MustCompile(`unknown field|expected a (list|mapping|single value)|is neither true nor false|is not a whole number b|` +
		`has no unit|is not a valid duration|is not an IPv4 or IPv6 address`)
	// hasTopLevelKey avoids parsing most texts that are not configuration files.
	hasTopLevelKey = regexp.MustCompile(`(?m)^\{?(vips|services|cluster|listeners|pools?|routes|director|distributor|bgp|http):`)
)

// documents returns the texts in the repository that may be configuration files, with their paths.
func documents(t *testing.T) map[string]string {
	out := map[string]string{}
	for _, pattern := range []string{"*.yaml", "*.md", "*_test.go", "*.golden"} {
		for _, path := range repositoryFiles(t, pattern) {
			text := filetest.Read(t, filepath.Join(repository, path))
			found := []string{text}
			if strings.HasPrefix(path, "packaging/starter/") {
				found = []string{inactive.ReplaceAllString(text, "$1")}
			}
			var blocks []*regexp.Regexp
			switch {
			case pattern == "*_test.go":
				found, blocks = nil, []*regexp.Regexp{rawString}
			case pattern == "*.md":
				found, blocks = nil, []*regexp.Regexp{fenced, indented}
			case filepath.Base(path) == "lab.yaml":
				found, blocks = nil, []*regexp.Regexp{indented}
			}
			for _, block := range blocks {
				for _, m := range block.FindAllStringSubmatch(text, -1) {
					found = append(found, unindent(m[1]))
				}
			}
			for _, text := range found {
				if hasTopLevelKey.MatchString(text) && !strings.Contains(text, "%d") { // not a format string
					out[text] = path
				}
			}
		}
	}
	return out
}

// unindent removes the indentation of the first line, and ends the text at a line that has less.
func unindent(text string) string {
	indent := text[:len(text)-len(strings.TrimLeft(text, " "))]
	var b strings.Builder
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, indent)
		if !ok && line != "\n" {
			break
		}
		b.WriteString(rest)
	}
	return b.String()
}

// parseOnAnyHost parses a file whose node may be named after its host.
func (f *File) parseOnAnyHost(text string) error {
	_, first := f.parse(text)
	if first == nil || !strings.Contains(text, "voters:") || structural.MatchString(first.Error()) {
		return first
	}
	defer func(own func() string) { clusterconf.HostName = own }(clusterconf.HostName)
	for _, m := range voterName.FindAllStringSubmatch(text, -1) {
		clusterconf.HostName = func() string { return m[1] }
		if _, err := f.parse(text); err == nil {
			return nil
		}
	}
	return first
}

// Each document is tried as each kind of file. The schema accepts it if the parser does, and rejects it if the parser finds an error in
// its structure. Only the parser checks rules that involve several keys.
func TestParserAndSchemaAgree(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	accepted, rejected := 0, 0
	for text, path := range documents(t) {
		valid := false
		for _, f := range Files() {
			err := f.parseOnAnyHost(text)
			switch {
			case err == nil:
				valid = true
				accepted++
				if err := f.validate(text); err != nil {
					t.Errorf("%s as %s: only the schema rejects it: %v", path, f.Kind, err)
				}
			case structural.MatchString(err.Error()):
				rejected++
				if f.validate(text) == nil {
					t.Errorf("%s as %s: only the parser rejects it: %v", path, f.Kind, err)
				}
			}
		}
		if !valid && filepath.Dir(path) == "packaging" && filepath.Ext(path) == ".yaml" {
			t.Errorf("%s is invalid", path)
		}
	}
	t.Logf("both accept %d combinations of document and kind, and reject %d", accepted, rejected)
	if accepted < 200 || rejected < 200 {
		t.Error("too few documents were found")
	}
}
