package site

import (
	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/plaintext"
)

// Statement is a directive of the source, and what became of it.
type Statement struct{ importer.Note }

// Done notes that the statement is translated. Why is empty unless the translation is not obvious.
func (s *Statement) Done(why string) { s.note(importer.Translated, why) }

// Close records that the result has a similar effect; why explains the difference.
func (s *Statement) Close(why string) { s.note(importer.Approximated, why) }

// Missing records that the result has no equivalent; why suggests an alternative.
func (s *Statement) Missing(why string) { s.note(importer.NotTranslated, why) }

func (s *Statement) note(o importer.Outcome, why string) {
	if s == nil {
		return
	}
	s.Outcome, s.Why = importer.Heavier(s.Outcome, s.Why, o, why)
}

// Section is a part of the source, such as a server or a backend. Its statements that are not translated exactly are comments where the first
// part of the result is that was made from it.
type Section struct {
	importer.Place
	Title      string
	Statements []*Statement
	written    bool
}

// Add adds a statement.
func (s *Section) Add(at importer.Place, what string) *Statement {
	st := &Statement{importer.Note{Place: at, What: plaintext.Line(what, 160)}}
	s.Statements = append(s.Statements, st)
	return st
}

// Became notes an outcome with its reason.
func (s *Statement) Became(o importer.Outcome, why string) { s.note(o, why) }
