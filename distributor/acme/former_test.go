package acme

import (
	"crypto/tls"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestRestartUsesTheLastServedCertificate(t *testing.T) {
	production, staging := startAuthority(t, "", nil), startAuthority(t, "", nil)
	page := startAuthority(t, "", func(w http.ResponseWriter, _ *http.Request) bool {
		_, _ = w.Write([]byte("<html>"))
		return true
	})
	m := manage(t, production.site(testName))
	for _, a := range []*authority{staging, production, page} {
		settled(t, m)
		serve(t, m, a.site(testName))
	}
	if got := settled(t, m)[0].Error; !strings.HasSuffix(got, "/dir: the response is something else; check the address") {
		t.Errorf("with a web page as the directory: %q", got)
	}
	var used []string
	o := m.o
	o.Use = func(list map[string]*tls.Certificate) { used = slices.Collect(maps.Keys(list)) }
	serve(t, New(o), page.site(testName))
	if len(used) != 1 || !strings.HasPrefix(used[0], production.URL+"/") {
		t.Errorf("got %q, want only the certificate from %s", used, production.URL)
	}
}
