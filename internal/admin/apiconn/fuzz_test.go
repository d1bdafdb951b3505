package apiconn

import (
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/http/httpguts"
)

// Requests go to another host only over HTTPS, and addresses never contain credentials.
func FuzzParseURL(f *testing.F) {
	for _, seed := range []string{"https://d1:9443/", "HTTP://[::1]:80", "http://localhost.example", "https://u:p@d1", "https://d1/v1", "d1"} {
		f.Add(seed)
	}
	f.Add("https://d1:9443?")
	f.Add("https://d1:9443/#")
	f.Fuzz(func(t *testing.T, address string) {
		e, err := parseURL(address)
		if err != nil {
			return
		}
		u, err := url.Parse(e.base + "/v1/status")
		if err != nil || u.User != nil || !strings.HasSuffix(u.Path, "/v1/status") {
			t.Fatalf("%q gives the request URL %v, %v", address, u, err)
		}
		ip, _ := netip.ParseAddr(u.Hostname())
		if IsRemote(address) != (u.Scheme == "https") || u.Scheme != "https" && u.Hostname() != "localhost" && !ip.IsLoopback() {
			t.Errorf("%q sends requests to %s", address, u)
		}
	})
}

func FuzzToken(f *testing.F) {
	for _, seed := range []string{"drover_ABC\r\n", "admin ann token", "a\x00b", "a\r\nX-Role: admin", "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := (&Credentials{Token: text}).token()
		if err == nil && (!httpguts.ValidHeaderFieldValue(token) || token != strings.TrimSpace(text)) {
			t.Errorf("%q gives the token %q", text, token)
		}
	})
}
