package proxy

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestClientsCannotSupplyIdentityFields(t *testing.T) {
	t.Parallel()
	auth := backend(t, func(w http.ResponseWriter, r *http.Request) {
		for name := range r.Header {
			if strings.HasPrefix(name, "X-Original") || strings.Contains(r.Header.Get(name), "forged") {
				http.Error(w, name, http.StatusForbidden)
				return
			}
		}
		if r.Header.Get("Authorization") != "Bearer t" || r.Header.Get("X-Verify") != "NONE" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		w.Header().Set("Remote-User", "alice")
	})
	app := backend(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header["X-Authorization"] = r.Header["Authorization"]
		for _, name := range []string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Proto"} {
			delete(r.Header, name)
		}
		fieldsOf(w, r)
	})
	_, at := oneLoop(t, `, request_headers: {set: {X-Verify: "{tls_client_verify}"}}`,
		localPool("app", app, "")+","+localPool("other", app, "")+","+localPool("bare", app, ", client_fields: []")+","+
			localPool("auth", auth, ""),
		`{header: X-User, answer: 418}, {header: X-Real-IP, answer: 418},
		{path: /login, pool: app, forward_auth: {pool: auth, uri: /, copy_headers: [Remote-User>X-User, Authorization]},
			request_headers: {set: {X-Name: "{user}", X-Copy: "{header.X-User}{header.X-Real-IP}"}, remove: X-Debug}},
		{path: /open, pool: app}, {path: /other, pool: other}, {path: /bare, pool: bare}`)
	for _, row := range []struct {
		path   string
		fields []string
		want   string
	}{
		{"/login", []string{"X_Debug: forged"}, "X-Authorization= X-Copy=alice X-Name=alice X-User=alice X-Verify=NONE"},
		{"/open", nil, "X-Authorization=Bearer t X-Verify=NONE"},
		{"/other", nil, "X-Authorization=Bearer t X-Verify=NONE"},
		{"/bare", nil, "X-Authorization=Bearer t X-Real-Ip=forged X-Verify=NONE X.real.ip=forged"},
	} {
		fields := append(row.fields, "Authorization: Bearer t")
		for _, name := range []string{"X-User", "X_User", "X.User", "X-Name", "X-Copy", "X-Verify", "X_Verify", "X-Real-IP", "X.Real.IP"} {
			fields = append(fields, name+": forged")
		}
		if _, got := fetch(t, plainClient(t), "http://"+at+row.path, fields...); got != "shop.example:444 "+row.want {
			t.Errorf("%s: got %s\nwant %s", row.path, got, row.want)
		}
	}
	res, body := fetch(t, plainClient(t), "http://"+at+"/login", "Authorization: Bearer t", "X-Original-URL: /open")
	if res.StatusCode != 200 {
		t.Errorf("got %s: %s", res.Status, body)
	}
}

func TestIdentityFieldsAreRemovedFromTrailers(t *testing.T) {
	t.Parallel()
	app := backend(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = r.Body.Read(make([]byte, 1))
		fmt.Fprint(w, r.Trailer)
	})
	_, at := oneLoop(t, `, request_headers: {set: {X-User: "{user}"}}`, localPool("a", app, ""), "{pool: a}")
	const header = "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
	if got := rawExchange(t, at, header+"0\r\nX-User: a\r\nX-Real-IP: b\r\nX-Sum: 1\r\n\r\n"); !strings.HasSuffix(got, "map[X-Sum:[1]]") {
		t.Errorf("got %q", got)
	}
}

func TestRemovalByPattern(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, `, request_headers: {remove: ['*_*', 'x-b3-*', '*o*'], add: {X_Own: a}}`,
		localPool("a", backend(t, fieldsOf), ", client_fields: []"), "{pool: a}")
	if _, got := fetch(t, plainClient(t), "http://"+at, "X_A: 1", "X-B3-Id: 1", "X-B4: 1"); got != "shop.example:444 X-B4=1 X_own=a" {
		t.Errorf("got %s", got)
	}
}

// A connection on which a user has logged in serves that client connection, and no other.
func TestAuthenticatedConnectionsAreNotShared(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"NTLM", "negotiate"} {
		var users sync.Map // by both addresses: connections to different servers can have the same source port
		h := func(w http.ResponseWriter, r *http.Request) {
			connection := fmt.Sprint(r.Context().Value(http.LocalAddrContextKey), " ", r.RemoteAddr)
			if r.Header.Get("Authorization") != "" {
				users.Store(connection, "alice")
			}
			user, _ := users.Load(connection)
			fmt.Fprint(w, user)
		}
		eachProtocol(t, "", "", "{path: /h1, pool: h1}, {pool: h2}", h, func(t *testing.T, c *http.Client, url string) {
			other := &http.Client{Transport: c.Transport.(*http.Transport).Clone()}
			defer other.CloseIdleConnections()
			_, before := fetch(t, other, url)
			fetch(t, c, url, "Authorization: "+scheme+" dG9rZW4=")
			_, after := fetch(t, other, url)
			if _, own := fetch(t, c, url); before != "<nil>" || after != "<nil>" || own != "alice" {
				t.Errorf("%s: the user is %s, and another client %s, then %s", scheme, own, before, after)
			}
		})
	}
}

// The client stays with the server that has sent the challenge, and its connection ends with the client's.
func TestChallengedConnectionBelongsToItsClient(t *testing.T) {
	t.Parallel()
	h := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/first" {
			w.Header().Set("WWW-Authenticate", `Basic realm="a", Negotiate`)
		}
		fmt.Fprint(w, r.Context().Value(http.LocalAddrContextKey).(net.Addr), r.RemoteAddr)
	}
	pool := fmt.Sprintf("{name: a, balance: roundrobin, real_servers: ['127.0.0.1:%s', '127.0.0.1:%s']}", backend(t, h), backend(t, h))
	p, at := oneLoop(t, "", pool, "{pool: a}")
	c := plainClient(t)
	_, first := fetch(t, c, "http://"+at+"/first")
	if _, second := fetch(t, c, "http://"+at); second != first {
		t.Errorf("the client has moved from %s to %s", first, second)
	}
	c.CloseIdleConnections()
	polltest.Until(t, "the connection is closed", func() bool { return p.Stats().Usage().ServerConnections == 0 })
}

func TestClientsCannotSupplyFieldsWithTheirAddress(t *testing.T) {
	t.Parallel()
	_, at := oneLoop(t, ", forwarded_from: [127.0.0.0/8]", localPool("a", backend(t, fieldsOf), ""),
		`{path: /set, pool: a, request_headers: {set: {X-Client-IP: "{client}", X-Forwarded-For: "{client}"}}}, {pool: a}`)
	_, got := fetch(t, plainClient(t), "http://"+at+"/", "X-Client-IP: forged", "X-Forwarded-For: 192.0.2.1")
	if strings.Contains(got, "forged") || !strings.Contains(got, "192.0.2.1") {
		t.Errorf("got %s", got)
	}
}

func TestClientsCannotOverrideARestrictedPath(t *testing.T) {
	t.Parallel()
	pool := localPool("a", backend(t, fieldsOf), ", client_fields: []")
	for _, row := range []struct {
		listener, routes string
		passed           bool
	}{
		{"", "{path: /admin, answer: 403}, {pool: a}", false},
		{"", "{not: {path: /admin}, pool: a}", false},
		{"", "{path: {exact: /}, pool: a}", false},
		{", forwarded_from: 127.0.0.0/8", "{path: /admin, answer: 403}, {pool: a}", true},
		{"", "{client: 192.0.2.1, answer: 403}, {path: /static, pool: a}, {pool: a}", true},
	} {
		_, at := oneLoop(t, row.listener, pool, row.routes)
		for _, name := range []string{"X-Original-URL", "x-rewrite-url"} {
			if _, got := fetch(t, plainClient(t), "http://"+at+"/", name+": /admin"); strings.Contains(got, "/admin") != row.passed {
				t.Errorf("%s%s: got %s", row.routes, row.listener, got)
			}
		}
	}
}

func TestBlockedClientIsClosedOnTCPListener(t *testing.T) {
	t.Parallel()
	pool := localPool("a", backend(t, echo("a")), "")
	for blocked, served := range map[string]bool{"127.0.0.0/8": false, "192.0.2.1": true} {
		_, at := oneLoop(t, ", protocol: tcp", pool, "{client: "+blocked+", answer: 403}, {pool: a}")
		res, err := plainClient(t).Get("http://" + at)
		if err == nil {
			_ = res.Body.Close()
		}
		if (err == nil) != served {
			t.Errorf("with %s blocked: got %v", blocked, err)
		}
	}
}

func TestOwnClientHeaderOnlyComesFromTrustedProxies(t *testing.T) {
	x := &exchange{site: &site{identity: &identityFields{restrictsPaths: []bool{false}}}}
	x.listener = &distconf.Listener{ClientHeader: "x_client"}
	for _, tc := range []struct {
		name            string
		trusted, hidden bool
	}{{"X_Client", true, false}, {"X_Client", false, true}, {"X.Client", true, true}, {"X-Other", false, false}} {
		var h message.Header
		h.Add([]byte(tc.name), []byte("192.0.2.1"), 0)
		x.trusted = tc.trusted
		if got := x.hideIdentity(&h, true); got != tc.hidden {
			t.Errorf("%+v: hidden: %t", tc, got)
		}
	}
}
