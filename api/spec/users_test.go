package spec

import (
	"strings"
	"testing"
)

func TestUsersOfScripts(t *testing.T) {
	const services = "vips: [192.0.2.1]\nservices: [{name: web, address: 192.0.2.1, port: 80, real_servers: [192.0.2.2], checks: {type: script, command: [/bin/true], user: "
	for _, tc := range []struct{ director, user, err, warning string }{
		{"scripts: true, script_users: [nobody, checks]", "checks", "", ""},
		{"scripts: true, script_users: nobody", "nobody", "", ""},
		{"scripts: true, script_users: [nobody, checks]", "root", `user: "root" may not run programs on this director: its own file allows nobody, checks (director: script_users)`, ""},
		{"scripts: true", "root", "", "script_users: [nobody]"}, // compatibility with releases without script_users
		{"scripts: true, script_users: []", "nobody", "is empty: write scripts: false", ""},
		{"scripts: true, script_users: ['a b']", "nobody", `"a b" is not a valid user name`, ""},
		{"script_users: [nobody]", "nobody", "director: {scripts: true, script_users: [nobody]}", ""},
	} {
		shared, err := ParseSpec("shared.yaml", []byte(services+tc.user+"}}]\n"))
		if err != nil {
			t.Fatal(err)
		}
		own := "director: {interface: eth0, " + tc.director + "}\n"
		var errs []string
		f, err := Parse("d.yaml", []byte(own+services+tc.user+"}}]\n"))
		if err != nil {
			errs = append(errs, err.Error())
		} else if again, err := Parse("again.yaml", f.Format()); err != nil || again.Director != f.Director {
			t.Errorf("%s: written as %+v, %v", tc.director, again, err)
		}
		if f, err = Parse("d.yaml", []byte(own+"vips: []\nservices: []\n")); err == nil { // the way of a cluster
			if w := strings.Join(texts(f.Warnings), "\n"); (tc.warning == "") != (w == "" || strings.Contains(w, "has no effect")) || !strings.Contains(w, tc.warning) {
				t.Errorf("%s: warnings %q, want %q", tc.director, w, tc.warning)
			}
			_, err = f.With(shared)
		}
		if err != nil {
			errs = append(errs, err.Error())
		}
		if tc.err == "" && len(errs) > 0 || tc.err != "" && (len(errs) != 2 || !strings.Contains(errs[0], tc.err) || !strings.Contains(errs[1], tc.err)) {
			t.Errorf("%s, user %s: %q, want %q", tc.director, tc.user, errs, tc.err)
		}
	}
}

func texts[E error](list []E) (out []string) {
	for _, e := range list {
		out = append(out, e.Error())
	}
	return out
}
