package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// Kind is an entry of the catalogue.
type Kind struct {
	Code     string // appears in JSON and in metrics, and must not change
	Severity Severity
	// The summary is the number of problems with Noun, followed by Phrase; without a noun, only the phrase.
	Noun, Phrase string
	// Grace is how long the problem must last before it has its severity.
	Grace time.Duration
	// Undoes is set if the problem can fail a verification even if it is not critical.
	Undoes bool
	// Routine is set if the restart of a daemon causes the problem for a few seconds, so that its notification can wait.
	Routine bool
	// Manual describes the cause in docs/reference/problems.md.
	Manual string
}

// catalogue has one kind for each code.
var catalogue = make(map[string]*Kind)

func define(k Kind) *Kind {
	if catalogue[k.Code] != nil {
		panic("problem: two kinds have the code " + k.Code)
	}
	catalogue[k.Code] = &k
	return &k
}

// Kinds returns the catalogue, sorted by code.
func Kinds() []*Kind {
	return slices.SortedFunc(maps.Values(catalogue), func(a, b *Kind) int { return cmp.Compare(a.Code, b.Code) })
}

// variant returns a kind with the same code and another summary.
func (k Kind) variant(noun, phrase string) *Kind {
	k.Noun, k.Phrase = noun, phrase
	return &k
}

// Kind returns the catalogue's entry for the code of p. For a code of a later version, it only has that code.
func (p *Problem) Kind() *Kind { return cmp.Or(catalogue[p.Code], &Kind{Code: p.Code}) }

// New returns a problem of this kind.
func (k *Kind) New(d Details) Problem {
	d.Code, d.Severity, d.Summary = k.Code, cmp.Or(d.Severity, k.Severity), strings.TrimSpace(k.Noun+" "+k.Phrase)
	return Problem(d)
}

// Newf returns a problem of this kind that only has a text.
func (k *Kind) Newf(format string, args ...any) Problem {
	return k.New(Details{Text: fmt.Sprintf(format, args...)})
}

// Each returns a problem of this kind for each text.
func (k *Kind) Each(texts ...string) (out []Problem) {
	for _, text := range texts {
		out = append(out, k.New(Details{Text: text}))
	}
	return out
}

// Summarize describes n problems of this kind in a few words.
func (k *Kind) Summarize(n int) string {
	if k.Noun == "" {
		return k.Phrase
	}
	return phrase.Plural(n, k.Noun) + " " + k.Phrase
}

// OfValidity returns the kind for a warning about a certificate that is still valid, or not.
func OfValidity(valid bool) *Kind {
	if valid {
		return CertificateExpires
	}
	return CertificateExpired
}
