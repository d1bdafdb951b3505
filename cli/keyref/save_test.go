package keyref

import (
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// values returns the example of the key, and each of its words, with the keys that they need next to them.
func (t trial) values() (documents []string) {
	documents = append(documents, t.file.document(t.key, tree(t.key.exampleValue())))
	for _, f := range t.key.forms {
		for _, w := range f.words {
			if !slices.Contains(stricter, t.key.path+" "+w) {
				documents = append(documents, t.file.document(t.key, t.key.element(strconv.Quote(w)), t.needs(w)...))
			}
		}
	}
	return documents
}

// withoutEffect lists the keys that cannot be lost.
var withoutEffect = []string{
	"services.health.sorry_server.name", // documented as unused
	"pools.checks.path",                 // its only value is the default
}

// drover save prints the result of [spec.Spec.Format] for a director whose own file has the services, and commands write new services and
// real servers in that form.
func TestEveryKeySurvivesSave(t *testing.T) {
	eachKey(t, true, func(t trial) {
		if t.file.Kind != "specification" {
			return
		}
		without, _ := t.try(nil) // fails for a required key
		hasEffect := false
		for _, text := range t.values() {
			f, err := spec.ParseSpec("f.yaml", []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			saved := string(f.Spec.Format())
			before, _ := t.file.parse(text)
			if after, err := t.file.parse(saved); err != nil || !reflect.DeepEqual(after, before) {
				t.Errorf("Spec.Format loses a value (%v); see api/spec/format.go and check_format.go:\n%s\nbecomes\n%s", err, text, saved)
			}
			hasEffect = hasEffect || !reflect.DeepEqual(before, without)
		}
		if !hasEffect && !slices.Contains(withoutEffect, t.key.path) {
			t.Error("the example has no effect, so it cannot show that the key is lost")
		}
	})
}
