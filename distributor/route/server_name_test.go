package route

import (
	"strings"
	"testing"
)

func TestServerNameRegexp(t *testing.T) {
	routes := table(t, `
  - {server_name: a.test, not: {server_name_regexp: '[A-Z]'}, pool: a}
  - {server_name_regexp: '^db\d*\.', pool: b}
  - {server_name_regexp: '^x*$', pool: b}
  - {pool: c}
`)
	for name, want := range map[string]int{
		"a.test": 0, "A.test": 3, "db1.test": 1, "DB1.test": 3, "": 3,
		strings.Repeat("x", 255): 2, strings.Repeat("x", 256): -1, "dbé.test": -1, "db\n.test": -1,
	} {
		if got, _ := routes.Match(&Request{Listener: 1, ServerName: []byte(name)}); got != want {
			t.Errorf("%q: got route %d, want %d", name, got, want)
		}
	}
}
