package server

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestAccessLogInTheCombinedFormat(t *testing.T) {
	dir, at := t.TempDir(), nettest.Free(t).String()
	if err := os.WriteFile(filepath.Join(dir, "users"), []byte("ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n"), 0o600); err != nil { // password
		t.Fatal(err)
	}
	text := fmt.Sprintf(`
distributor: {threads: 1, socket: "", access_log: {path: %s/access.log, format: FORMAT}}
listeners: [{address: 127.0.0.1, port: %s, forwarded_from: [127.0.0.0/8]}]
pools: []
routes: [{basic_auth: %[1]s/users, answer: {body: hello}}]
`, dir, at[len("127.0.0.1:"):])
	rewrite := start(t, strings.ReplaceAll(text, "FORMAT", "combined"))
	eventually(t, "it serves", func() bool { return ask("http://"+at) != "" })
	r, err := http.NewRequest("GET", "http://"+at+"/a?b", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("ann", "password")
	r.Header.Set("User-Agent", "test/1")
	r.Header.Set("Referer", "https://example.com/")
	r.Header.Set("X-Forwarded-For", "192.0.2.7")
	logs := func(line string) func() bool {
		want := regexp.MustCompile(`(?m)^` + line + `$`)
		return func() bool {
			if res, err := http.DefaultClient.Do(r); err == nil {
				res.Body.Close()
			}
			b, _ := os.ReadFile(filepath.Join(dir, "access.log"))
			return want.Match(b)
		}
	}
	eventually(t, "there is a line", logs(`192\.0\.2\.7 - ann \[\d\d/\w{3}/\d{4}:\d\d:\d\d:\d\d [+-]\d{4}\] "GET /a\?b HTTP/1\.1" 200 5 "https://example\.com/" "test/1"`))
	rewrite(strings.ReplaceAll(text, "FORMAT", "json"))
	eventually(t, "a reload changes the format", logs(`\{"time":.*"user":"ann".*\}`))
}

// Clients usually end event streams by cancelling them. The log has the status of the response, and 499 if there was none.
func TestAccessLogOfCancelledResponses(t *testing.T) {
	arrived := make(chan struct{}, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.Header().Set("Content-Type", "text/event-stream")
			w.WriteHeader(http.StatusOK)
			w.(http.Flusher).Flush()
		} else {
			arrived <- struct{}{}
		}
		<-r.Context().Done()
	}))
	t.Cleanup(backend.Close)
	dir, at := t.TempDir(), nettest.Free(t).String()
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: "", access_log: {path: %s/access.log, format: common}}
listeners: [{address: 127.0.0.1, port: %s}]
pools: [{name: app, real_servers: ["%s"]}]
routes: [{path: /ready, answer: {body: ready}}, {pool: app}]
`, dir, at[len("127.0.0.1:"):], backend.Listener.Addr()))
	eventually(t, "it serves", func() bool { return ask("http://"+at+"/ready") != "" })
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true) // cancels requests without closing the connection
	client := http.Client{Transport: &http.Transport{Protocols: protocols}}
	res, err := client.Get("http://" + at + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-arrived
		cancel()
	}()
	r, err := http.NewRequestWithContext(ctx, "GET", "http://"+at+"/silent", nil)
	if err != nil {
		t.Fatal(err)
	}
	if res, err := client.Do(r); err == nil {
		res.Body.Close()
		t.Errorf("got %s", res.Status)
	}
	for path, status := range map[string]string{"/stream": "200", "/silent": "499"} {
		eventually(t, path+" has status "+status, func() bool {
			b, _ := os.ReadFile(filepath.Join(dir, "access.log"))
			return strings.Contains(string(b), `"GET `+path+` HTTP/2.0" `+status+" ")
		})
	}
}
