package edit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/spec"
)

func document(t *testing.T, text string) Document {
	t.Helper()
	f, err := spec.ParseSpec("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return Document{Text: []byte(text), Spec: &f.Spec}
}

func TestKeepDrains(t *testing.T) {
	site := func(options string) string {
		return "# The site.\nvips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, " + options + "}]\n"
	}
	const (
		commanded = `real_servers: [{address: 10.0.0.1, drain: {since: "2026-01-01T00:00:00Z"}}, 10.0.0.2]`
		written   = "real_servers: [{address: 10.0.0.1, drain: true}, 10.0.0.2]"
		plain     = "real_servers: [10.0.0.1, 10.0.0.2]"
		pools     = "listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: a, port: 80}]\nroutes: [{pool: a}]\n"
	)
	for _, tc := range []struct {
		name    string
		current string
		files   []string // applied in this order
		want    string   // the drains that the last one keeps
	}{
		{"a command's drain stays", site(commanded), []string{site(plain), site(plain + ", scheduler: rr")}, "[web/10.0.0.1]"},
		{"on another port, too", site(commanded), []string{strings.Replace(site(plain), "80", "81", 1)}, "[web/10.0.0.1]"},
		{"it ends with its server", site(commanded), []string{site("real_servers: [10.0.0.2]")}, "[]"},
		{"a file's drain follows the file", site(written), []string{site(plain)}, "[]"},
		{"even with a time", site(plain), []string{site(commanded), site(plain)}, "[]"},
		{"a file adopts a command's drain", site(commanded), []string{site(written), site(plain)}, "[]"},
		{"a member of a pool", site("pool: web, " + commanded), []string{site("pool: web")}, "[web/10.0.0.1]"},
		{"a member of the former pool", site("pool: web, " + commanded), []string{site("pool: other")}, "[]"},
		{"distributors", site(plain) + pools + "drained: [s1]\n", []string{site(plain) + pools}, "[s1 in the pools of distributors]"},
		{"distributors, in a file", site(plain), []string{site(plain) + pools + "drained: [s1]", site(plain) + pools}, "[]"},
	} {
		current := document(t, tc.current)
		var kept []string
		for _, file := range tc.files {
			text, names, err := KeepDrains(current, document(t, file), func(*spec.Service, *spec.RealServer) bool { return true })
			if err != nil {
				t.Fatalf("%s: %v", tc.name, err)
			}
			current, kept = document(t, string(text)), names
		}
		text := string(current.Text)
		if fmt.Sprint(kept) != tc.want || strings.Contains(text, "drain") != (len(kept) > 0) || !strings.HasPrefix(text, "# The site.") {
			t.Errorf("%s: kept %v, want %s\n%s", tc.name, kept, tc.want, text)
		}
	}
}
