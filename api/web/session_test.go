package web

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// sessionSite is a site whose changes succeed.
func sessionSite() (*Site, http.Handler) {
	s := New(Options{Kind: "director", Change: func(context.Context, string, json.RawMessage) (any, error) { return "done", nil }})
	o := &httpconf.Options{Written: true, Listen: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:9180")}}
	s.inForce.Store(o)
	return s, s.handler(o, nil)
}

func send(h http.Handler, from, method, path, token, body string) (int, string) {
	r := httptest.NewRequest(method, "http://127.0.0.1:9180"+path, strings.NewReader(body))
	r.RemoteAddr = from
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set(sessionHeader, token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const here, there = "127.0.0.1:50000", "10.0.0.9:50000"
		s, h := sessionSite()
		open := func(from, link string) (token string, status int) {
			status, body := send(h, from, "POST", "/session", "", `{"link":"`+link+`"}`)
			var x struct{ Token string }
			_ = json.Unmarshal([]byte(body), &x)
			return x.Token, status
		}
		newLink := func() string {
			link, err := s.LoginLink("otto")
			if err != nil {
				t.Fatal(err)
			}
			_, secret, _ := strings.Cut(link, "#login=")
			return secret
		}
		change := func(from, token string) int {
			status, _ := send(h, from, "POST", "/change", token, "{}")
			return status
		}
		if got := change(here, ""); got != 403 {
			t.Errorf("without a session: %d", got)
		}
		link := newLink()
		if got := change(here, link); got != 403 {
			t.Errorf("a link is accepted as a session: %d", got)
		}
		if _, status := open(there, link); status != 403 {
			t.Errorf("another host opens the link: %d", status)
		}
		token, status := open(here, link)
		if status != 200 || change(here, token) != 200 {
			t.Errorf("the link opens no session: %d", status)
		}
		if got := change(there, token); got != 403 {
			t.Errorf("another host uses the session: %d", got)
		}
		if _, status := open(here, link); status != 403 {
			t.Errorf("a link works twice: %d", status)
		}
		ended, _ := open(here, newLink())
		if status, _ := send(h, here, "DELETE", "/session", ended, ""); status != 204 || change(here, ended) != 403 {
			t.Errorf("a session works after its logout, which had the status %d", status)
		}
		if got := change(here, token); got != 200 {
			t.Errorf("the logout has ended another session: %d", got)
		}
		late := newLink()
		time.Sleep(linkValid)
		if _, status := open(here, late); status != 403 {
			t.Errorf("an old link works: %d", status)
		}
		time.Sleep(sessionValid)
		if got := change(here, token); got != 403 {
			t.Errorf("an old session works: %d", got)
		}
		for range 3 * maxSessions {
			newLink()
		}
		if n := len(s.sessions.all); n > maxSessions {
			t.Errorf("%d sessions are kept", n)
		}
	})
}

// Otherwise a session could be extended forever.
func TestSessionIsNoLink(t *testing.T) {
	var s sessions
	token := s.add(session{person: person{name: "otto"}, ends: time.Now().Add(time.Hour)})
	if _, _, err := s.open(token); err == nil {
		t.Error("the token of a session opens another one")
	}
}
