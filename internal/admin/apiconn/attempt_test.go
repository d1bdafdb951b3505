package apiconn

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestListingsMayExceedMaxBody(t *testing.T) {
	body := bytes.Repeat([]byte(" "), MaxBody+1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
	defer s.Close()
	c, err := New([]string{s.URL}, "the director", Credentials{})
	if err != nil {
		t.Fatal(err)
	}
	for path, fits := range map[string]bool{"/v1/cluster": true, "/v1/checks": true, "/v1/events": false} {
		if err := c.Do(t.Context(), Request{Method: http.MethodGet, Path: path}, nil); (err == nil) != fits {
			t.Errorf("%s: got %v, want success: %t", path, err, fits)
		}
	}
}
