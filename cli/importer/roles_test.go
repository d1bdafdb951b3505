package importer

import "testing"

func TestSelectsRole(t *testing.T) {
	for text, want := range map[string]bool{
		"/primary":                             true,
		"/replica?lag=1MB":                     true,
		"role:master":                          true,
		"curl -f http://localhost:8008/leader": true,
		"/health":                              false,
		"/primary-school":                      false,
		"/branches/master":                     false,
	} {
		if got := SelectsRole(text); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
