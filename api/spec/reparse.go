package spec

import (
	"bytes"
	"slices"

	"github.com/drover-lb/drover/api/spec/internal/outline"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// Reparse returns the same as [ParseSpec], but parses only the services whose text differs from an earlier version of the document. old is
// the result of parsing oldContent. The other services share their memory with old, so neither file may be modified.
func Reparse(name string, content []byte, old *File, oldContent []byte) (*File, error) {
	if f := parseChanged(ParseSpec, name, content, old, oldContent); f != nil {
		return f, nil
	}
	return ParseSpec(name, content)
}

// parser is [Parse] or [ParseSpec].
type parser func(name string, content []byte) (*File, error)

// parseChanged implements Reparse and Loader. It returns nil if the whole document must be parsed, which includes all invalid ones.
func parseChanged(parse parser, name string, content []byte, old *File, oldContent []byte) *File {
	if len(oldContent) == 0 || len(old.Warnings) >= conf.MaxErrors || !conf.WithinSizeLimits(content) {
		return nil
	}
	before, after := outline.Of(oldContent), outline.Of(content)
	if before == nil || after == nil || !before.SameFrame(after) || len(before.Services) != len(old.Spec.Services) {
		return nil
	}
	origins := matchServices(before.Services, after.Services)
	needed := interdependent(old)
	var changed outline.Excerpt
	for i, origin := range origins {
		if origin < 0 || needed[origin] || i == len(origins)-1 && changed == nil { // the list must not be empty
			changed, origins[i] = append(changed, i), -1
		}
	}
	f := parseExcerpt(parse, name, after, changed)
	if f == nil {
		return nil
	}
	parsed, taken := f.Spec.Services, newIdentities(f.Spec.Services)
	f.Spec.Services = make([]Service, len(origins))
	for i, origin := range origins {
		switch {
		case origin < 0:
			f.Spec.Services[i], parsed = parsed[0], parsed[1:]
		case taken.conflict(&old.Spec.Services[origin]):
			return nil
		default:
			f.Spec.Services[i] = old.Spec.Services[origin]
		}
	}
	return f
}

// matchServices returns the index in before of each text in after; -1 if it is new. No index occurs twice.
func matchServices(before, after [][]byte) []int {
	origins := make([]int, len(after))
	unmatched := make(map[string]int)
	for i, text := range before {
		if i >= len(after) || !bytes.Equal(text, after[i]) {
			unmatched[string(text)] = i
		}
	}
	for i, text := range after {
		if i < len(before) && bytes.Equal(text, before[i]) {
			origins[i] = i
		} else if origin, ok := unmatched[string(text)]; ok {
			origins[i] = origin
			delete(unmatched, string(text))
		} else {
			origins[i] = -1
		}
	}
	return origins
}

// interdependent returns the indices of the services that must be parsed even if their text is unchanged: those with warnings, those that
// affect the choice of firewall marks, and those that other keys refer to.
func interdependent(f *File) map[int]bool {
	out := make(map[int]bool)
	for _, w := range f.Warnings {
		if i, ok := outline.ServiceAt(w.Place); ok {
			out[i] = true
		}
	}
	derivesMarks := false
	for i := range f.Spec.Services {
		derivesMarks = derivesMarks || f.Spec.Services[i].MultiPort()
	}
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		if (derivesMarks && s.FWMark != 0) || slices.ContainsFunc(f.Spec.Tickets, func(t PoolTickets) bool { return s.HasPool(t.Pool) }) {
			out[i] = true
		}
	}
	return out
}

// parseExcerpt parses some services of a document; nil if they are invalid. Warnings refer to the whole document.
func parseExcerpt(parse parser, name string, doc *outline.Outline, e outline.Excerpt) *File {
	f, err := parse(name, e.Text(doc))
	if err == nil && len(f.Warnings) > 0 {
		f, err = parse(name, e.PaddedText(doc))
	}
	if err != nil || len(f.Spec.Services) != len(e) {
		return nil
	}
	for _, w := range f.Warnings {
		w.Place = e.Place(w.Place)
	}
	return f
}

// identities has the keys, names and ports of some services, which no other service may have.
type identities struct {
	keys  map[ipvs.Key]bool
	names map[string]bool
	ports []Ports
}

func newIdentities(services []Service) *identities {
	x := &identities{keys: make(map[ipvs.Key]bool), names: make(map[string]bool)}
	for i := range services {
		s := &services[i]
		x.keys[s.Key], x.names[s.Name] = true, true
		if s.MultiPort() {
			x.ports = append(x.ports, s.Ports)
		}
	}
	return x
}

// conflict reports whether s may be invalid next to the services, or may affect their firewall marks.
func (x *identities) conflict(s *Service) bool {
	return x.keys[s.Key] || x.names[s.Name] ||
		slices.ContainsFunc(x.ports, func(p Ports) bool { return s.FWMark != 0 || p.Addr == s.Addr && p.Contains(s.Port) })
}
