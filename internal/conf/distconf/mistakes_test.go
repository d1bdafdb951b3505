package distconf

import (
	"regexp"
	"testing"
)

func TestLacksSlash(t *testing.T) {
	for text, want := range map[string]bool{
		"^admin": true, "^(admin|x)": true, "^a|^b": true, "(?i)^[a-z]+": true, `^\w*x`: true,
		"admin": false, "^/admin": false, "^/?admin": false, "^a|b": false, "^a|^/b": false, "^.admin": false, "^a*": false, "(^|/)a": false,
		`^[^a]`: false, `^[^/]`: false, `^\*$`: false, "(?m)^a": false, "(^|)a": false,
	} {
		if got := lacksSlash(regexp.MustCompile(text)); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}

func TestRestrictsPaths(t *testing.T) {
	for routes, want := range map[string]bool{
		"{path: /api, pool: a}":                                        true,
		"{path: /api, pool: a}, {host: other.test, pool: b}":           true,
		"{path: /api, pool: a}, {pool: b}":                             false,
		"{host: a.test, path: /api, pool: a}, {host: a.test, pool: a}": false,
		"{host: a.test, path: /api, pool: a}, {host: a.test, pool: b}": true,
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\n"+
			"pools: [{name: a, real_servers: ['10.0.0.1:80']}, {name: b, real_servers: ['10.0.0.2:80']}]\nroutes: ["+routes+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := f.RestrictsPaths(0); got != want {
			t.Errorf("%s: got %t", routes, got)
		}
	}
}
