package conf

import (
	"strings"
	"testing"
)

type rawRule struct {
	Name    Value     `yaml:"name"`
	Clients List      `yaml:"clients"`
	Servers List      `yaml:"servers"`
	Empty   EmptyKeys `yaml:"-"`
}

func restrictionsOf(t *testing.T, text string) Errors {
	t.Helper()
	var raw struct {
		Rules []At[rawRule] `yaml:"rules"`
	}
	r, err := Parse("f", []byte(text), &raw)
	if err != nil {
		t.Fatal(err)
	}
	for i, rule := range raw.Rules {
		r.In("rules[%d] (%q)", i, rule.V.Name.Text).RejectEmpty(rule.V.Empty, "clients")
	}
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	return r.Restrictions()
}

func TestEmptyRestrictionIsReportedWithItsLine(t *testing.T) {
	for value, empty := range map[string]bool{
		"": true, "[]": true, "~": true, `""`: true, "[null]": true, "\n      -\n": true, "*none": true, "!!null null": true,
		"a": false, "[a]": false, "0": false, "false": false,
	} {
		err := restrictionsOf(t, "rules:\n  - servers: &none []\n    clients: "+value+"\n").Refusal()
		if (err != nil) != empty || (empty && !strings.HasPrefix(err.Error(), `f:3:5: rules[0] (""): clients: is empty`)) {
			t.Errorf("clients: %s: got %v", value, err)
		}
	}
}

func TestRefusalAfterOmitsKnownRestrictions(t *testing.T) {
	stored := restrictionsOf(t, "rules: [{name: a, clients: []}]")
	for text, refused := range map[string]bool{
		"rules: [{name: b},\n {name: a, clients: []}]":            false,
		"rules: [{name: a, clients: x}]":                          false,
		"rules: [{name: b, clients: []}]":                         true,
		"rules: [{name: a, clients: []}, {name: a, clients: []}]": true,
	} {
		if err := restrictionsOf(t, text).RefusalAfter(stored); (err != nil) != refused {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
