package comparison

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/nginx"
)

// serveSignOn starts a service on port 9009 with the paths of oauth2-proxy and authentik. Its login needs no password.
func serveSignOn(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:9009")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, unknown := r.Cookie("session")
		switch path := r.URL.Path; {
		case !strings.Contains(path, "/auth"):
			back := r.URL.Query().Get("rd")
			if back == "" {
				back = r.Header.Get("X-Auth-Request-Redirect")
			}
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "new", Path: "/"})
			http.Redirect(w, r, back, http.StatusFound)
		case unknown == nil:
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "renewed", Path: "/"})
			w.Header().Set("X-User", "ann")
		case strings.HasSuffix(path, "/caddy"):
			http.Redirect(w, r, "/outpost.goauthentik.io/start?rd="+url.QueryEscape(r.Header.Get("X-Forwarded-Uri")), http.StatusFound)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})}
	go s.Serve(l) //nolint:errcheck // ends with Close
	t.Cleanup(func() { _ = s.Close() })
}

// logsIn follows the redirects like a browser, and returns the page with the cookies that it has afterwards.
func logsIn(t *testing.T) string {
	jar, _ := cookiejar.New(nil)
	client := http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get("http://" + address + "/user?a=b")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return fmt.Sprint(res.StatusCode, " ", string(body), " ", jar.Cookies(res.Request.URL))
}

func TestSingleSignOn(t *testing.T) {
	skipUnlessRequested(t)
	serveSignOn(t)
	const (
		service = `proxy_pass http://127.0.0.1:9009; proxy_set_header Host $http_host;`
		noData  = `proxy_pass_request_body off; proxy_set_header Content-Length "";`
		cookie  = `auth_request_set $renewal $upstream_http_set_cookie; add_header Set-Cookie $renewal;`
		app     = `location / { proxy_pass http://127.0.0.1:9001; auth_request_set $who $upstream_http_x_user; proxy_set_header X-User $who;`
		oauth2  = `location /oauth2/ {` + service + `proxy_set_header X-Auth-Request-Redirect $request_uri; }
			location = /oauth2/auth {` + service + noData + `}` + app + cookie + `auth_request /oauth2/auth;
			auth_request_set $second $upstream_cookie_session_1; if ($second) { add_header Set-Cookie session_1=$second; }`
		back = `?rd=$scheme://$http_host$request_uri;`
		want = "200 ann /user?a=b [session=renewed]"
	)
	frame := "events {} http { " + nginxFiles(t.TempDir()) + "server { listen 8080; %s } }"
	compareBehaviours(t, oldProxy{name: "nginx", args: nginxArgs, read: nginx.Read}, frame, []behaviour{
		{"internal redirect", oauth2 + "error_page 401 = /oauth2/sign_in; }", logsIn, want},
		{"URL", oauth2 + "error_page 401 =403 http://" + address + "/oauth2/sign_in" + back + "}", logsIn, want},
		{"named location", oauth2 + "error_page 401 = @in; } location @in { return 302 /oauth2/sign_in" + back + "}", logsIn, want},
		{"authentik", "location /outpost.goauthentik.io {" + service + cookie + noData + "}" + app + cookie +
			"auth_request /outpost.goauthentik.io/auth/nginx; error_page 401 = @in; }" +
			"location @in { internal; add_header Set-Cookie $renewal; return 302 /outpost.goauthentik.io/start" + back + "}", logsIn, want},
	})
}
