package web

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// tokenSuffix follows the name of a user in its token.
const tokenSuffix = "-0123456789abcdef"

// testKeys returns the keys of a listener for lb.example, and the verified certificate of carol.
func testKeys(t *testing.T) (*keys, *tls.ConnectionState) {
	dir := t.TempDir()
	files := access.Files{Cert: filepath.Join(dir, "page.pem"), Key: filepath.Join(dir, "page.key"), Users: filepath.Join(dir, "users"),
		ClientCA: filepath.Join(dir, "carol.pem")}
	page := certtest.New(t, &x509.Certificate{DNSNames: []string{"lb.example"}}, nil)
	certtest.Write(t, &page, files.Cert, files.Key)
	carol := certificate(t, dir, "carol", nil)
	filetest.Write(t, files.Users, "viewer vera vera"+tokenSuffix+"\nadmin adam adam"+tokenSuffix+"\noperator carol\n")
	return &keys{access.NewCredentials(files)}, &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{carol.Leaf}}}
}

// requestTo returns the request "METHOD URL" with the fields "NAME: VALUE".
func requestTo(route string, fields ...string) *http.Request {
	method, url, _ := strings.Cut(route, " ")
	r := httptest.NewRequest(method, url, nil)
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func bearer(user string) string { return "Authorization: Bearer " + user + tokenSuffix }

func basic(user string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+user+tokenSuffix))
}

func TestUsersOfThePage(t *testing.T) {
	k, carol := testKeys(t)
	h := k.identify(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := personOf(r)
		fmt.Fprintf(w, "name=%s operator=%t login=%s", p.name, p.operator, p.login)
	}))
	for _, tc := range []struct {
		path, field string
		certificate *tls.ConnectionState
		want        string
		challenge   bool
	}{
		{"/", "Sec-Fetch-Dest: document", nil, "a client certificate or a token is required", true},
		{"/live", "Sec-Fetch-Dest: empty", nil, "a client certificate or a token is required", false},
		{"/icon.svg", "Sec-Fetch-Dest: image", nil, "name= operator=false login=", false},
		{"/", basic("vera"), nil, "name=vera operator=false login=token", false},
		{"/", bearer("adam"), nil, "name=adam operator=true login=", false},
		{"/", basic(loggedOut), carol, "name=carol operator=true login=", false},
	} {
		w, r := httptest.NewRecorder(), requestTo("GET "+tc.path, tc.field)
		r.TLS = tc.certificate
		h.ServeHTTP(w, r)
		challenge := w.Header().Get("WWW-Authenticate")
		if got := strings.TrimSpace(w.Body.String()); got != tc.want || (challenge != "") != tc.challenge {
			t.Errorf("%s with %s: got %q and the challenge %q, want %q", tc.path, tc.field, got, challenge, tc.want)
		}
	}
}

func TestCredentialsMustKeepTheirUserAndRole(t *testing.T) {
	k, _ := testKeys(t)
	for _, tc := range []struct {
		before access.User
		want   bool
	}{
		{access.User{Name: "vera", Role: access.Viewer}, true},
		{access.User{Name: "vera", Role: access.Admin}, false},
		{access.User{Name: "victor", Role: access.Viewer}, false},
	} {
		if got := k.still(requestTo("GET /", bearer("vera")), &tc.before); got != tc.want {
			t.Errorf("%+v: got %t", tc.before, got)
		}
	}
}
