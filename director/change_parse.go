package director

import "github.com/drover-lb/drover/controller/spec"

// parse parses a specification. It reuses the unchanged services of the text that was parsed last, or else of this director's file, which
// commands read in its formatted form.
func (s *Specification) parse(name string, text []byte) (*spec.File, error) {
	s.mu.Lock()
	last, own := s.lastParsed, s.own
	s.mu.Unlock()
	if last.file == nil {
		last = parsedText{own.Spec.Format(), own}
	}
	return spec.Reparse(name, text, last.file, last.text)
}
