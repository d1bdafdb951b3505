package phrase

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRequestError(t *testing.T) {
	for response, want := range map[string]string{
		"":                              "the server has closed the connection",
		"SSH-2.0\r\n":                   `malformed HTTP response "SSH-2.0"`,
		"HTTP/1.0 200 OK\r\n\r\n<html>": "it is not JSON; check the address",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(c, response)
				_ = c.Close()
			}
		}))
		t.Cleanup(s.Close)
		res, err := s.Client().Get(s.URL)
		if err == nil {
			err = json.NewDecoder(res.Body).Decode(new(any))
			_ = res.Body.Close()
		}
		if got := RequestError(err); got.Error() != want || !errors.Is(got, err) {
			t.Errorf("%q: got %q, want %q, which wraps %q", response, got, want, err)
		}
	}
}
