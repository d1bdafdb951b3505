package firewall

import (
	"fmt"
	"strings"
	"testing"
)

func TestNamedLimitsAndSets(t *testing.T) {
	object := func(kind, table, fields string) string {
		return fmt.Sprintf(`{%q: {"family": "inet", "table": %q, "name": "x", %s}}`, kind, table, fields)
	}
	const over, named = `{"limit": {"rate": 9, "inv": true}}, `, `{"limit": "x"}, `
	toPorts, toAddresses := nftMatch(payload("tcp", "dport"), "==", `"@x"`)+over, nftMatch(payload("ip", "daddr"), "==", `"@x"`)+over
	for name, x := range map[string]struct {
		object, rule string
		want         bool
	}{
		"a limit":            {object("limit", "t", `"rate": 9, "inv": true`), named, true},
		"a limit on drops":   {object("limit", "t", `"rate": 9`), named, false},
		"ports":              {object("set", "t", `"elem": [22, {"range": [80, 90]}]`), toPorts, true},
		"other ports":        {object("set", "t", `"elem": [22]`), toPorts, false},
		"all other ports":    {object("set", "t", `"elem": [22]`), strings.Replace(toPorts, "==", "!=", 1), true},
		"addresses":          {object("set", "t", `"elem": ["10.0.0.100"]`), toAddresses, true},
		"another table":      {object("set", "u", `"elem": [80]`), toPorts, false},
		"a dynamic set":      {object("set", "t", `"flags": ["dynamic"], "elem": [80]`), toPorts, false},
		"a set with timeout": {object("set", "t", `"flags": ["timeout"], "elem": [80]`), toPorts, false},
		"a large set":        {object("set", "t", `"elem": [`+strings.Repeat("22, ", maxDefinition)+`80]`), toPorts, false},
	} {
		chains, err := parseNFTables([]byte(`{"nftables": [` + x.object + `,
			{"chain": {"family": "inet", "table": "t", "name": "c", "hook": "input"}},
			{"rule": {"family": "inet", "table": "t", "chain": "c", "expr": [` +
			nftMatch(`{"ct": {"key": "state"}}`, "in", `"new"`) + x.rule + nftDrop + `]}}]}`))
		if _, r := LimitOfNew(chains, toWeb()); err != nil || (r != nil) != x.want {
			t.Errorf("%s: found: %t, %v", name, r != nil, err)
		}
	}
}
