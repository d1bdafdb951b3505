package haproxy

import "testing"

func TestSessionsWithoutCookies(t *testing.T) {
	for lines, want := range map[string]string{
		"stick on req.hdr(X-Id)":                                        "header X-Id",
		"stick match hdr(x-id)\nstick store-request hdr(X-Id)":          "header X-Id",
		"stick match req.hdr(X-Id)\nstick store-response res.hdr(X-Id)": "client ",
		"stick store-response res.hdr(X-Id)\nstick match req.hdr(X-Id)": "client ",
		"stick on hdr(X-Id),lower":                                      "client ",
		"stick on hdr(A)\nstick on hdr(B)":                              "client ",
		"stick on urlp(id)":                                             "client ",
		"balance url_param id":                                          "client ",
		"stick on req.cook(id)\nstick on urlp(id)":                      "client lb_app",
		"stick match req.cook(id)\nstick store-response res.cook(id)":   " lb_app",
	} {
		r := importListen(t, lines)
		p := &r.File.Pools[0]
		if got := string(p.Hash.By) + " " + p.Hash.Name + p.StickyCookie; got != want {
			t.Errorf("%s: got %q, want %q\n%s", lines, got, want, r.Text)
		}
	}
}
