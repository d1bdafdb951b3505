package proxy

import (
	"fmt"
	"io"
	"net/http"
	"testing"
)

// One session occupies its server, and its second request waits. That holds up no other request.
func TestHashedSessionWaitsForItsServer(t *testing.T) {
	t.Parallel()
	release, servers := make(chan struct{}), ""
	for _, name := range []string{"a", "b"} {
		servers += fmt.Sprintf("'127.0.0.1:%s', ", backend(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Server", name)
			if r.URL.Path == "/stream" {
				_ = http.NewResponseController(w).Flush()
				<-release
			}
		}))
	}
	p, at := oneLoop(t, "", "{name: a, hash: {by: header, name: S}, max_connections: 1, queue_timeout: 1h, real_servers: ["+servers+"]}",
		"{pool: a}")
	stream := request(t, plainClient(t), http.MethodGet, "http://"+at+"/stream", "S: 1")
	defer stream.Body.Close()
	home := stream.Header.Get("X-Server")
	second := sendRaw(t, at, "GET / HTTP/1.0\r\nS: 1\r\n\r\n")
	awaitWaiting(t, p, 1)
	for _, field := range []string{"S: ", "X: 1"} {
		if res, _ := fetch(t, plainClient(t), "http://"+at, field); res.StatusCode != http.StatusOK || res.Header.Get("X-Server") == home {
			t.Errorf("with %q: got %s from %s", field, res.Status, res.Header.Get("X-Server"))
		}
	}
	close(release)
	if got, err := io.ReadAll(second); !containsAll(string(got), " 200 ", "X-Server: "+home) {
		t.Errorf("got %q and %v, want server %s", got, err, home)
	}
}

func TestRequestsWithoutTheHashedField(t *testing.T) {
	t.Parallel()
	servers := ""
	for _, name := range []string{"a", "b"} {
		servers += fmt.Sprintf("'127.0.0.1:%s', ", backend(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Server", name) }))
	}
	for field, want := range map[string]int{"X-Session": 2, "X-Forwarded-For": 1} {
		_, at := oneLoop(t, "", "{name: a, hash: {by: header, name: "+field+"}, real_servers: ["+servers+"]}", "{pool: a}")
		used := map[string]bool{}
		for range 4 {
			res, _ := fetch(t, plainClient(t), "http://"+at)
			used[res.Header.Get("X-Server")] = true
		}
		if len(used) != want {
			t.Errorf("%s: got %v, want %d servers", field, used, want)
		}
	}
}
