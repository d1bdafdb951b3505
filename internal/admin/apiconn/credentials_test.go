package apiconn

import (
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestCredentialsAsPeopleSaveThem(t *testing.T) {
	for name, save := range map[string]func(string) string{
		"UTF-16":          filetest.UTF16,
		"byte-order mark": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"indented":        func(s string) string { return "  " + strings.ReplaceAll(s, "\n", "\n  ") },
	} {
		t.Run(name, func(t *testing.T) {
			s, credentials := serve(t, nil, func(w http.ResponseWriter, r *http.Request) {
				if got := r.Header.Get("Authorization"); got != "Bearer secret" {
					t.Errorf("the director got %q", got)
				}
				w.WriteHeader(http.StatusNoContent)
			})
			filetest.Write(t, credentials.TokenFile, save("secret\n"))
			filetest.Write(t, credentials.CAFile, save(filetest.Read(t, credentials.CAFile)))
			c, err := New([]string{s.URL}, "the director", credentials)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Do(t.Context(), Request{Method: "GET", Path: "/"}, nil); err != nil {
				t.Error(err)
			}
		})
	}
}
