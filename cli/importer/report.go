package importer

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/phrase"
)

// Place is a line of a source file.
type Place struct {
	File string
	Line int
}

func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Outcome is the result for a directive.
type Outcome uint8

// Outcomes of a directive, in ascending order of severity: if there are two, the greater one applies.
const (
	Translated    Outcome = 1 + iota // the specification has the same effect, or Drover does the same by default
	Approximated                     // the specification has a similar effect; the note explains the difference
	NotTranslated                    // the specification has no equivalent; the note suggests an alternative
)

func (o Outcome) String() string {
	switch o {
	case Translated:
		return "translated"
	case Approximated:
		return "approximated"
	case NotTranslated:
		return "not translated"
	}
	return fmt.Sprintf("outcome %d", uint8(o))
}

// Heavier returns the more severe outcome with its reason, and both reasons if the outcomes are the same.
func Heavier(o Outcome, why string, other Outcome, also string) (Outcome, string) {
	switch {
	case other > o:
		return other, also
	case other < o, strings.Contains(why, also):
		return o, why
	case why == "":
		return o, also
	}
	return o, why + "; " + also
}

// Note is the outcome of one directive of the source.
type Note struct {
	Place
	Outcome
	What string // the directive, shortened
	Why  string // empty for most that are translated
}

func (n Note) String() string {
	s := fmt.Sprintf("%s: %s: %s", n.Place, n.Outcome, n.What)
	if n.Why != "" {
		s += ": " + n.Why
	}
	return phrase.Line(s, math.MaxInt) // it quotes the source
}

// Report contains the notes of a source, in its order. A directive that was read several times, for example through a definition, appears
// once for each different note.
type Report []Note

// Count returns the number of directives with that outcome.
func (r Report) Count(o Outcome) int {
	n := 0
	for i := range r {
		if r[i].Outcome == o {
			n++
		}
	}
	return n
}

// Compact returns the report without the repetitions of equal notes.
func (r Report) Compact() Report {
	seen := make(map[Note]bool, len(r))
	return slices.DeleteFunc(slices.Clone(r), func(n Note) bool {
		again := seen[n]
		seen[n] = true
		return again
	})
}
