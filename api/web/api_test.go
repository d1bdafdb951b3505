package web

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestRequestsToTheAPI(t *testing.T) {
	k, _ := testKeys(t)
	respond := func(status int) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(status)
			if recorder, _ := w.(*httptest.ResponseRecorder); recorder.Code != status {
				t.Errorf("%s %s was served after its rejection with %d", r.Method, r.URL, recorder.Code)
			}
		})
	}
	const api, page, here = http.StatusAccepted, http.StatusNoContent, " https://localhost/v1/x"
	s, o := site(Options{API: respond(api)}), new(httpconf.Options)
	secure, plain := s.withAPI(o, k, respond(page)), s.withAPI(o, nil, respond(page))
	for _, tc := range []struct {
		name    string
		handler http.Handler
		request *http.Request
		want    int
	}{
		{"page", secure, requestTo("GET https://localhost/"), page},
		{"without TLS", plain, requestTo("GET"+here, bearer("adam")), http.StatusNotFound},
		{"no user", secure, requestTo("GET" + here), http.StatusUnauthorized},
		{"no user, and no JSON", secure, requestTo("POST" + here), http.StatusUnauthorized},
		{"GET", secure, requestTo("GET"+here, basic("adam")), api},
		{"HEAD", secure, requestTo("HEAD"+here, basic("adam")), api},
		{"form", secure, requestTo("POST"+here, basic("adam"), "Content-Type: text/plain"), http.StatusUnsupportedMediaType},
		{"JSON", secure, requestTo("POST"+here, basic("adam"), "Content-Type: application/json; charset=utf-8"), api},
		{"bearer token", secure, requestTo("POST"+here, bearer("adam")), api},
		{"other site", secure, requestTo("POST"+here, bearer("adam"), "Sec-Fetch-Site: cross-site"), http.StatusForbidden},
		{"name in the certificate", secure, requestTo("GET https://lb.example/v1/x", bearer("adam")), api},
		{"unknown name", secure, requestTo("GET https://other.example/v1/x", bearer("adam")), http.StatusMisdirectedRequest},
	} {
		w := httptest.NewRecorder()
		tc.handler.ServeHTTP(w, tc.request)
		if w.Code != tc.want {
			t.Errorf("%s: got %d, want %d: %s", tc.name, w.Code, tc.want, w.Body)
		}
	}
}

// A change that has begun must get its response.
func TestRemovalOfAUserOnlyCancelsItsReads(t *testing.T) {
	for method, want := range map[string]bool{http.MethodGet: true, http.MethodPost: false} {
		synctest.Test(t, func(t *testing.T) {
			k, _ := testKeys(t)
			canceled := false
			s := site(Options{API: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				filetest.Write(t, k.Current().Users, "operator carol\n")
				synctest.Sleep(5 * access.ReloadInterval)
				canceled = r.Context().Err() != nil
			})})
			r := requestTo(method+" https://localhost/v1/x", bearer("adam"))
			s.withAPI(new(httpconf.Options), k, nil).ServeHTTP(httptest.NewRecorder(), r)
			if canceled != want {
				t.Errorf("%s: canceled: %t", method, canceled)
			}
		})
	}
}

func TestEmptyHostIsNeverKnown(t *testing.T) {
	if site(Options{}).known("", &httpconf.Options{Hosts: []string{""}}) {
		t.Error("an empty element of hosts admits requests without a host")
	}
}
