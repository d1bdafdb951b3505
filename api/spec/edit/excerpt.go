package edit

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
)

// excerpt is a changed document without the unchanged services. Parsing it verifies a change in a fraction of the time that the whole
// document takes.
type excerpt struct {
	text     []byte
	services []int // indices of its services in the whole document
}

// excerptOf returns the excerpt of a document that the cuts of p change. It returns nil if the change affects more than the settings and
// real servers of services, or if the document is not in block style. In a tree without aliases, the elements of a list in block style are
// independent of each other.
func (p *patcher) excerptOf(tree ast.Node, old, want *spec.Spec) *excerpt {
	before, after := *old, *want
	before.Services, after.Services = nil, nil
	seq := elements(pair(pairs(tree), "services"))
	if seq == nil || seq.IsFlowStyle || len(seq.Values) != len(old.Services) || len(old.Services) != len(want.Services) || !before.Equal(&after) {
		return nil
	}
	q := *p
	q.cuts = slices.Clone(p.cuts)
	out := new(excerpt)
	for i := range old.Services {
		o, w := &old.Services[i], &want.Services[i]
		if o.Key != w.Key || o.Name != w.Name || !o.SamePools(w) {
			return nil // others may refer to it
		}
		if i == len(old.Services)-1 || !o.Equal(w) { // the end of the last service is unknown
			out.services = append(out.services, i)
			continue
		}
		from, to := q.element(seq.Values[i]), q.element(seq.Values[i+1])
		if from < 0 || to < from {
			return nil
		}
		q.cuts = append(q.cuts, cut{from, to, ""})
	}
	out.text = q.apply()
	return out
}

// element returns the start of the line on which an element of a list in block style begins; -1 if anything else precedes it there.
func (p *patcher) element(n ast.Node) int {
	start := p.start(n)
	line := p.lines[p.line(start)]
	if strings.TrimSpace(string(p.src[line:start])) != "-" {
		return -1
	}
	return line
}

// confirms reports whether the excerpt has the expected values, and returns the warnings about its services.
func (e *excerpt) confirms(want *spec.Spec) (warnings conf.Errors, ok bool) {
	if e == nil || bytes.Equal(e.text, nil) {
		return nil, false
	}
	read, err := spec.ParseSpec("", e.text)
	if err != nil {
		return nil, false
	}
	part := *want
	part.Services = make([]spec.Service, len(e.services))
	for j, i := range e.services {
		part.Services[j] = want.Services[i]
	}
	if !read.Spec.Equal(&part) {
		return nil, false
	}
	for _, w := range read.Warnings {
		for j, i := range e.services {
			if rest, is := strings.CutPrefix(w.Place, fmt.Sprintf("services[%d]", j)); is {
				moved := *w
				moved.Place = fmt.Sprintf("services[%d]%s", i, rest)
				warnings = append(warnings, &moved)
			}
		}
	}
	return warnings, true
}
