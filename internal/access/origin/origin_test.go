package origin

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOwn(t *testing.T) {
	for _, tc := range []struct {
		header, host string
		want         bool
	}{
		{"127.0.0.1:9180", "d1", true}, {"[::1]:9180", "d1", true}, {"localhost", "d1", true}, {"D1.example.com.:80", "d1.example.com", true},
		{"web", "web.app.example.com", true}, {"web.app", "web.app.example.com", false}, {"web.app.example.com", "web.app.example.com", true},
		{"d1.example.net", "d1.example.com", false}, {"", "", false}, {"example.com", "d1", false},
	} {
		if got := Own(Host(tc.header), tc.host); got != tc.want {
			t.Errorf("%s at %s: %t", tc.header, tc.host, got)
		}
	}
}

func TestProtectSocket(t *testing.T) {
	h := ProtectSocket(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, tc := range []struct {
		method, url, header, value string
		want                       int
	}{
		{"POST", "http://director/v1/maintenance", "", "", 200}, // drover
		{"POST", "http://localhost:8080/v1/maintenance", "", "", 200},
		{"POST", "http://127.0.0.1:8080/v1/maintenance", "Origin", "http://127.0.0.1:8080", 200},
		{"POST", "http://localhost:8080/v1/maintenance", "Sec-Fetch-Site", "cross-site", 403},
		{"POST", "http://localhost:8080/v1/maintenance", "Sec-Fetch-Site", "same-site", 403}, // another port of localhost
		{"POST", "http://localhost:8080/v1/maintenance", "Origin", "https://example.com", 403},
		{"POST", "http://rebound.example.com:8080/v1/maintenance", "Sec-Fetch-Site", "same-origin", 421},
		{"GET", "http://rebound.example.com:8080/v1/spec", "", "", 421},
		{"GET", "http://d1.example.com/metrics", "", "", 200},
		{"GET", "http://localhost:8080/v1/spec", "Sec-Fetch-Site", "cross-site", 200}, // browsers keep the response from the page
	} {
		r := httptest.NewRequest(tc.method, tc.url, nil)
		if tc.header != "" {
			r.Header.Set(tc.header, tc.value)
		}
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, r); w.Code != tc.want {
			t.Errorf("%s %s %s: %s: status %d, want %d", tc.method, tc.url, tc.header, tc.value, w.Code, tc.want)
		}
	}
}
