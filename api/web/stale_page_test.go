//go:build soak

package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

const changeButtons = "button[data-change]"

// healthyDaemon returns the options of a director or distributor with a healthy verdict, whose changes succeed.
func healthyDaemon(t *testing.T, kind string) Options {
	o := Options{Kind: kind, Version: "test", Source: recorded(t, "calm"), Parts: slices.Clone(directorParts),
		Change: func(context.Context, string, json.RawMessage) (any, error) {
			return object{"title": "Drain?", "do": "Drain", "says": []string{"It gets no new connections."}}, nil
		}}
	if kind == "distributor" {
		servers := []object{{"name": "a1", "address": "10.0.0.11:80", "state": "up", "active": 0, "since": time.Now()}}
		o.Parts = []Part{fixedPart("verdict", object{"state": "healthy", "counts": "1 pool", "problems": []object{}}),
			fixedPart("status", object{"routes": []object{}, "pools": []object{{"name": "app", "servers": servers}}})}
	}
	return o
}

func fixedPart(name string, v any) Part {
	return Part{Name: name, Get: func(context.Context) (any, error) { return v, nil }}
}

// withPart replaces or adds a part.
func withPart(o Options, p Part) Options {
	o.Parts = append(slices.DeleteFunc(slices.Clone(o.Parts), func(x Part) bool { return x.Name == p.Name }), p)
	return o
}

// openAsOperator serves a site until stop is called, and opens its login link.
func (b *browser) openAsOperator(s *Site, a netip.AddrPort, width int) (stop func()) {
	b.t.Helper()
	stop = runtest.Start(b.t, func(ctx context.Context) { s.Run(ctx, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}}) })
	reach(b.t, a)
	link, err := s.LoginLink("otto")
	if err != nil {
		b.t.Fatal(err)
	}
	b.open(link, width, 900)
	b.awaitText("footer", "may change things")
	return stop
}

// awaitStale waits until the page gives a reason why it is stale, and checks that nothing on it looks live.
func (b *browser) awaitStale(why string) {
	b.t.Helper()
	b.awaitText("#verdict", why)
	shown := b.Run("return [document.title, document.getElementById('verdict').className, document.body.innerText].join('\\n')")
	for _, live := range []string{"Healthy", "is-good", "● live", "may change", "Drain…"} {
		if strings.Contains(shown, live) {
			b.t.Errorf("a stale page has %q:\n%s", live, shown)
		}
	}
	b.Await("return document.title", "Stale")
}

//test:page-test
func TestStoppedDaemonDoesNotLookHealthy(t *testing.T) {
	b := newBrowser(t, false)
	for _, kind := range []string{"director", "distributor"} {
		a := nettest.Free(t)
		stop := b.openAsOperator(New(healthyDaemon(t, kind)), a, 1280)
		b.awaitText("#verdict", "Healthy")
		stop()
		b.awaitStale("The " + kind + " cannot be reached")
		b.awaitText("#verdict", "The data below is from")
		b.picture("stale-" + kind)

		run(t, New(healthyDaemon(t, kind)), httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
		b.awaitText("#verdict", "Healthy")
		b.awaitText("#head", "Session ended: read-only") // with the daemon
		b.awaitCount(changeButtons+", body.stale", 0)
	}
}

// frozenWriter delays the response while frozen is locked, like a stopped process or a lost network.
type frozenWriter struct {
	http.ResponseWriter
	frozen *sync.Mutex
}

func (w frozenWriter) Write(p []byte) (int, error) {
	w.frozen.Lock()
	defer w.frozen.Unlock()
	return w.ResponseWriter.Write(p)
}

func (w frozenWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

//test:page-test
func TestSilentDaemonDoesNotLookHealthy(t *testing.T) {
	var frozen sync.Mutex
	s, o := New(healthyDaemon(t, "director")), httpconf.Options{Written: true}
	run(t, s, o)
	handler := s.handler(&o, nil)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(frozenWriter{w, &frozen}, r)
	}))
	t.Cleanup(front.Close) // after the browser has ended
	b := newBrowser(t, false)
	b.open(front.URL, 1280, 900)
	b.awaitText("#verdict", "Healthy")
	frozen.Lock()
	thaw := sync.OnceFunc(frozen.Unlock)
	defer thaw()
	b.awaitStale("The director does not respond")
	thaw()
	b.awaitText("#verdict", "Healthy")
}

//test:page-test
func TestFailedPartDoesNotLookHealthy(t *testing.T) {
	b := newBrowser(t, false)
	for _, x := range [][2]string{{"director", "services"}, {"director", "cluster"}, {"director", "verdict"}, {"distributor", "status"}} {
		o := withPart(healthyDaemon(t, x[0]), Part{Name: x[1], Get: func(context.Context) (any, error) { return nil, errors.New("it hangs") }})
		a := nettest.Free(t)
		run(t, New(o), httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
		b.open("http://"+a.String(), 1280, 900)
		b.awaitText("#verdict", "Unknown: ")
		b.awaitText("#verdict", "Cause: it hangs")
		if got := b.Run("return document.body.innerText"); strings.Contains(got, "Healthy") || strings.Contains(got, "Standalone") {
			t.Errorf("a %s without its %s shows\n%s", x[0], x[1], got)
		}
	}
	if got := b.Console(); got != "" {
		t.Errorf("the console has\n%s", got)
	}
}

//test:page-test
func TestEndOfASession(t *testing.T) {
	var later atomic.Int64
	b := newBrowser(t, false)
	for _, kind := range []string{"director", "distributor"} {
		s := New(healthyDaemon(t, kind))
		s.sessions.when = func() time.Time { return time.Now().Add(time.Duration(later.Load())) }
		b.openAsOperator(s, nettest.Free(t), 1280)
		later.Add(int64(sessionValid))
		b.awaitText("#head", "Session ended: read-only")
		b.awaitText("footer", "This page is read-only")
		b.awaitText("#verdict", "Healthy")
		b.awaitCount(changeButtons, 0)
		b.picture("session-ended-" + kind)
	}
}

//test:page-test
func TestLogoutOfALink(t *testing.T) {
	b, s := newBrowser(t, false), New(healthyDaemon(t, "director"))
	b.openAsOperator(s, nettest.Free(t), 1280)
	token := b.Run("return sessionStorage.getItem('session')")
	b.Click("#logout")
	b.awaitText("footer", "This page is read-only")
	b.awaitCount(changeButtons+", #logout", 0)
	if who := s.sessions.person(token).name; who != "" {
		t.Errorf("the session of %s continues", who)
	}
}

// openWithToken serves a page with TLS, and logs in as an operator. It returns the file of the users.
func (b *browser) openWithToken(kind string) (users string) {
	b.t.Helper()
	dir, a := b.t.TempDir(), nettest.Free(b.t)
	certificate(b.t, dir, "page", nil)
	users = filepath.Join(dir, "users")
	filetest.Write(b.t, users, "operator otto 0123456789abcdef-o\n")
	run(b.t, New(healthyDaemon(b.t, kind)), httpconf.Options{Written: true, TLS: &httpconf.TLS{Listen: []netip.AddrPort{a},
		Cert: filepath.Join(dir, "page.pem"), Key: filepath.Join(dir, "page.key"), Users: users}})
	b.open("https://otto:0123456789abcdef-o@"+a.String(), 1280, 900)
	b.awaitText("footer", "may change things")
	return users
}

//test:page-test
func TestRevokedToken(t *testing.T) {
	b := newBrowser(t, false)
	for _, kind := range []string{"director", "distributor"} {
		users := b.openWithToken(kind)
		filetest.Replace(t, users, "viewer otto 0123456789abcdef-o\n")
		b.awaitText("footer", "read-only access")
		b.awaitCount(changeButtons, 0)
		filetest.Replace(t, users, "operator otto 0123456789abcdef-o\n")
		b.Click(changeButtons)
		b.awaitText("#ask", "It gets no new connections")
		filetest.Replace(t, users, "operator anna 0123456789abcdef-a\n")
		b.awaitStale("was revoked")
		b.Click("button.do")
		b.awaitText("#ask", "The change failed")
		b.awaitText("#ask", "was revoked")
		b.press(escape)
		b.awaitText("#login", "Log in")
		b.picture("revoked-" + kind)
	}
}

//test:page-test
func TestLogoutOfAToken(t *testing.T) {
	b := newBrowser(t, false)
	b.openWithToken("director")
	b.Click("#logout")
	b.awaitStale("You are not logged in")
	b.awaitText("#login", "Log in")
	b.Run("return Object.assign(new Image(), {src: 'icon.svg?again'}).decode()") // as the browser does when the title changes
	if got := b.Run("return fetch(location.origin + '/metrics').then((r) => r.status)"); got != "401" {
		t.Errorf("after the logout, a request has the status %s", got)
	}
	const countRequests = `const original = fetch; let n = 0; window.fetch = (...args) => (n++, original(...args));
		return new Promise((done) => setTimeout(() => done(n), 3000))`
	if got := b.Run(countRequests); got != "0" {
		t.Errorf("after the logout, the page has sent %s requests, which the audit trail reports as failed logins", got)
	}
}

//test:page-test
func TestStateThatCannotBeDrawnDoesNotLookHealthy(t *testing.T) {
	var broken atomic.Bool
	o := withPart(healthyDaemon(t, "director"), Part{Name: "events", Get: func(context.Context) (any, error) {
		if broken.Load() {
			return []object{{"seq": 1, "when": "no time"}}, nil
		}
		return []object{}, nil
	}})
	b := newBrowser(t, false)
	b.openAsOperator(New(o), nettest.Free(t), 1280)
	broken.Store(true)
	b.awaitStale("The page cannot display")
	broken.Store(false)
	b.awaitText("#verdict", "Healthy")
}
