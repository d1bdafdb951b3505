package proxymodel

import (
	"errors"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/phrase"
)

// Statement is a directive of the source with its outcome. Its methods keep the most severe outcome, and do nothing on nil.
type Statement struct {
	importer.Note
	difference string // see Differs
	unneeded   string // see Unneeded
}

// Done records that the directive is translated, or harmless. why is empty unless that is not obvious.
func (s *Statement) Done(why string) { s.Became(importer.Translated, why) }

// Approximate records that the result has a similar effect; why explains the difference.
func (s *Statement) Approximate(why string) { s.Became(importer.Approximated, why) }

// Omit records that the result has no equivalent, and that this opens nothing; why states the consequence.
func (s *Statement) Omit(why string) { s.Became(importer.NotTranslated, why) }

// Became records an outcome with its reason.
func (s *Statement) Became(o importer.Outcome, why string) {
	if s != nil {
		s.Outcome, s.Why = importer.Heavier(s.Outcome, s.Why, o, withoutSecrets(why))
	}
}

// LogsEverything is the reason for a directive that omits requests from the access log. It is not translated, because a condition that
// routes cannot evaluate would then close a site for the sake of its log.
const LogsEverything = "all requests are logged; to omit some, give their route access_log: false"

// Section is a part of the source, such as a server or a backend. Its notes become comments above the first item generated from it.
type Section struct {
	importer.Place
	Title      string
	Statements []*Statement
}

// Add adds a directive. what appears in comments, so it must not contain secrets.
func (s *Section) Add(at importer.Place, what string) *Statement {
	st := &Statement{Note: importer.Note{Place: at, What: phrase.Line(withoutSecrets(what), 120)}}
	s.Statements = append(s.Statements, st)
	return st
}

// secretInURL matches the user information, the query and the inline data of a URL. The groups precede them.
var secretInURL = regexp.MustCompile(`(://)\S*@|(^|\s)[^\s:@/]+:\S*@|([?&])[\w.-]+=\S*|(\bdata:)\S+`)

func withoutSecrets(text string) string { return secretInURL.ReplaceAllString(text, "$1$2$3$4…") }

// ErrUnknown is the reason for a directive that is neither translated nor listed as harmless.
var ErrUnknown = errors.New("the importer does not know this directive, which might restrict, redirect or overwrite")

// Keywords maps the names of directives to an explanation. A name that ends in * is a prefix.
type Keywords map[string]string

// NewKeywords returns the keywords of groups whose names are separated by spaces.
func NewKeywords(groups map[string]string) Keywords {
	out := Keywords{}
	for names, why := range groups {
		for name := range strings.FieldsSeq(names) {
			out[name] = why
		}
	}
	return out
}

// Lookup returns the explanation for a name, or for its longest listed prefix.
func (k Keywords) Lookup(name string) (why string, ok bool) {
	why, ok = k[name]
	for i := min(len(name), 100); i > 0 && !ok; i-- {
		why, ok = k[name[:i]+"*"]
	}
	return why, ok
}

// Has reports whether a name is listed.
func (k Keywords) Has(name string) bool {
	_, ok := k.Lookup(name)
	return ok
}
