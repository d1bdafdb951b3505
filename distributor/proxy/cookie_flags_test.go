package proxy

import (
	"net/http"
	"slices"
	"testing"
)

func TestCookieFlags(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, r *http.Request) { w.Header()["Set-Cookie"] = r.Header["X-Cookie"] })
	_, at := oneLoop(t, "", localPool("a", port, ""), `{pool: a, rewrite_cookie_path: {from: /old, to: /new}, cookie_flags: [
		{name: plain, secure: false, same_site: unset}, {regexp: ^app_, http_only: true}, {path: /old, partitioned: true},
		{path: /, secure: true, http_only: true, same_site: strict}]}`)
	var fields, want []string
	for _, row := range [][2]string{
		{"s=1; Path=/", "s=1; Path=/; Secure; HttpOnly; SameSite=Strict"},
		{"s=1;path=/a;SECURE; samesite = None;", "s=1;path=/a; Secure; HttpOnly; SameSite=Strict"},
		{"secure=httponly; Path=/secure", "secure=httponly; Path=/secure; Secure; HttpOnly; SameSite=Strict"},
		{"PLAIN=1; Secure; SameSite=Lax; Path=/", "PLAIN=1; Path=/"},
		{"app_a=; Expires=Thu, 01 Jan 1970 00:00:00 GMT", "app_a=; Expires=Thu, 01 Jan 1970 00:00:00 GMT; HttpOnly"},
		{"s=1; Path=/old/a", "s=1; Path=/new/a; Partitioned"},
		{"s=app_;", "s=app_;"},
	} {
		fields, want = append(fields, "X-Cookie: "+row[0]), append(want, row[1])
	}
	res, _ := fetch(t, plainClient(t), "http://"+at, fields...)
	if got := res.Header["Set-Cookie"]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCookieFlagsOfTheManual(t *testing.T) {
	t.Parallel()
	port := backend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Set-Cookie"] = []string{"XSRF-TOKEN=1", "s=2"}
	})
	_, at := serveExample(t, "distributor-routing.md", "cookie_flags", "", port)
	res, _ := fetch(t, plainClient(t), "http://"+at)
	if got := res.Header["Set-Cookie"]; !slices.Equal(got, []string{"XSRF-TOKEN=1; Secure", "s=2; Secure; HttpOnly; SameSite=Lax"}) {
		t.Errorf("got %q", got)
	}
}
