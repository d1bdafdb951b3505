package secrets

import "testing"

func TestHideLines(t *testing.T) {
	for name, tc := range map[string]struct{ line, want string }{
		"without a mapping": {"+ vip: 192.0.2.10\n", "+ vip: 192.0.2.10\n"},
		"without secrets":   {"- route: {path: {exact: '/a'}, header: [X-Key]}", "- route: {path: {exact: '/a'}, header: [X-Key]}"},
		"check": {`# + web: check: {type: http, uri: "/a?key=s", headers: ["X-Key: s"]}` + "\n",
			`# + web: check: {type: http, uri: '/a?(hidden)', headers: ['X-Key: (hidden)']}` + "\n"},
		"script":     {"+ web: check: {command: [/bin/check, -ps]}", "+ web: check: {command: [/bin/check, (hidden)]}"},
		"number":     {"+ route: {query: {name: pin, exact: 1234}, pool: app}", "+ route: {query: {name: pin, exact: (hidden)}, pool: app}"},
		"short form": {`+ route: {redirect: "https://ann:s@a.example/"}`, `+ route: {redirect: 'https://(hidden)'}`},
		"invalid":    {`+ route: {header: {exact: "s`, "+ route: (hidden)"},
	} {
		if got := HideLines(tc.line); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestHideEcho(t *testing.T) {
	const reply = "-ERR unknown command 'auth', with args beginning with: 'ci' 'hunter2' 'hunter22'"
	want := "-ERR unknown command 'auth', with args beginning with: 'ci' '(hidden)' '(hidden)'"
	if got := HideEcho(reply, "AUTH ci hunter2\r\n", "key=hunter22"); got != want {
		t.Errorf("got %s", got)
	}
}
