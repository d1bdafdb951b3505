package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
)

// importListen imports a listen section with more lines.
func importListen(t *testing.T, lines string) importtest.Result {
	t.Helper()
	return importtest.Import(t, Read, "listen app\n mode http\n bind :80\n"+lines+"\n server s 10.0.0.1:80\n")
}

func TestCookieFlags(t *testing.T) {
	const replace = "\nhttp-response replace-header Set-Cookie "
	for lines, want := range map[string]string{
		replace + `(.*) "\1; Secure; HttpOnly"`:                                "{secure: true, http_only: true}",
		replace + `^((?:.(?!\ [Ss]ecure))*)$ \1;\ Secure`:                      "{secure: true}",
		replace + `(.*) \1;Secure if !{ res.hdr(Set-Cookie) -m sub Secure }`:   "{secure: true}",
		replace + `(.*) \1;Secure if { ssl_fc }`:                               "",
		replace + `(.*) \1;SameSite=None` + replace + `(.*) \1;SameSite=Lax`:   "{same_site: lax}",
		`http-after-response replace-value set-cookie (.*) "\1 ; Partitioned"`: "{partitioned: true}",

		replace + `(^a.*) \1;Secure` + replace + `^(b=.*) \1;HttpOnly`: "[{regexp: '^a', secure: true}, {regexp: '^b$', http_only: true}]",
		replace + `(.*) \1;Secure` + replace + `^(b=.*) \1;HttpOnly`:   "[{regexp: '^b$', secure: true, http_only: true}, {secure: true}]",
	} {
		r := importListen(t, lines)
		if got := r.CookieFlags(); got != want || r.Outcome(importtest.Request{Target: "/"}) != "app /" {
			t.Errorf("%s: got %s, want %s\n%s", lines, got, want, r.Text)
		}
	}
}

func TestFlagsOfOwnCookies(t *testing.T) {
	for lines, want := range map[string]string{
		`cookie S insert attr "SameSite=Strict" attr Secure`: "sticky: {cookie: S, secure: true, same_site: strict,",

		"http-response add-header Set-Cookie a=1\nhttp-response replace-header Set-Cookie (.*) \\1;Secure": "Set-Cookie: a=1;Secure",
	} {
		if r := importListen(t, lines); !strings.Contains(r.Text, want) {
			t.Errorf("%s: want %s in\n%s", lines, want, r.Text)
		}
	}
}
