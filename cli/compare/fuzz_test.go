package compare

import (
	"net/url"
	"strings"
	"testing"
)

// The requests are distinct, within the limit, and have HTTP URLs.
func FuzzRead(f *testing.F) {
	f.Add("# requests\n/a\nHEAD https://www.example.com/b?c\n/a\n")
	f.Add(`www.example.com:443 192.0.2.1 - - [01/Mar/2026:12:00:00 +0000] "GET /a HTTP/1.1" 200 5`)
	f.Add(`{"method": "GET", "host": "www.example.com", "uri": "/a"}` + "\n" + `{"request": "POST /b HTTP/1.1"}`)
	base := &url.URL{Scheme: "https", Host: "example.com"}
	f.Fuzz(func(t *testing.T, text string) {
		const limit = 3
		requests, err := Read(strings.NewReader(text), base, limit)
		if err != nil {
			return
		}
		seen := make(map[Request]bool)
		for i, r := range requests.List {
			scheme, _, _ := strings.Cut(strings.ToLower(r.URL), ":")
			if i >= limit || seen[r] || scheme != "http" && scheme != "https" {
				t.Errorf("request %d of %q", i+1, requests.List)
			}
			seen[r] = true
		}
	})
}
