package proxy

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2"

	"github.com/drover-lb/drover/distributor/http1/http1test"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// recordingServer is a server that records all received data.
type recordingServer struct {
	port string
	mu   sync.Mutex
	got  []*[]byte // by connection
}

func newRecordingServer(t *testing.T) *recordingServer {
	w := &recordingServer{}
	w.port = nettest.Port(nettest.Serve(t, "tcp", "127.0.0.1:0", w.serve))
	return w
}

func (w *recordingServer) serve(c net.Conn) {
	got := new([]byte)
	w.mu.Lock()
	w.got = append(w.got, got)
	w.mu.Unlock()
	r := bufio.NewReader(io.TeeReader(c, writerFunc(func(b []byte) {
		w.mu.Lock()
		defer w.mu.Unlock()
		*got = append(*got, b...)
	})))
	for {
		q, err := http.ReadRequest(r)
		if err != nil {
			return
		}
		if _, err := io.Copy(io.Discard, q.Body); err != nil {
			return
		}
		if _, err := io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"); err != nil {
			return
		}
	}
}

type writerFunc func(b []byte)

func (f writerFunc) Write(b []byte) (int, error) { f(b); return len(b), nil }

// seen returns the requests of all connections as a server with these habits interprets them.
func (w *recordingServer) seen(h http1test.Habit) (out []http1test.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range w.got {
		out = append(out, h.Read(*b)...)
	}
	return out
}

// Upgrades to HTTP/2 must not reach a server, because requests on such a connection would bypass all routes.
func TestNoUpgradeToHTTP2(t *testing.T) {
	t.Parallel()
	w := newRecordingServer(t)
	_, at := serve(t, fmt.Sprintf("distributor: {threads: 1, socket: \"\"}\nlisteners: [{address: 127.0.0.1, port: PORT}]\n"+
		"pools: [{name: a, port: %s, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]", w.port))
	sendInPieces(t, at, "GET / HTTP/1.1\r\nHost: a\r\n"+
		"Connection: Upgrade, HTTP2-Settings\r\nUpgrade: H2C\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n\r\n", 1, nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.got) != 1 || strings.Contains(strings.ToLower(string(*w.got[0])), "h2c") {
		t.Errorf("the server got %d connections, including one that asks for HTTP/2", len(w.got))
	}
}

// TestServersSeeWhatClientsSent sends each case of http1test through the proxy, in pieces. Regardless of its habits, the server must see
// exactly the requests that the client has sent.
func TestServersSeeWhatClientsSent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, pieces := range []int{1, 3, 1 << 20} {
		for _, c := range http1test.Requests(t) {
			if c.Sent == http2.ClientPreface {
				continue // HTTP/2 is supported on this listener
			}
			t.Run(fmt.Sprintf("%s in %d", c.Name, pieces), func(t *testing.T) {
				w := newRecordingServer(t)
				_, at := serve(t, fmt.Sprintf("distributor: {threads: 1, socket: \"\"}\nlisteners: [{address: 127.0.0.1, port: PORT}]\n"+
					"pools: [{name: a, port: %s, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]", w.port))
				want := make([]int, len(c.Want), len(c.Want)+1)
				for i := range want {
					want[i] = 200
				}
				if c.End == http1test.Refuse {
					want = append(want, 400)
				}
				if got := sendInPieces(t, at, c.Sent, pieces, rng); !slices.Equal(got, want) {
					t.Errorf("%q\ngot responses %v, want %v", c.Sent, got, want)
				}
				for h := range http1test.AllHabits + 1 {
					got := w.seen(h)
					if len(got) != len(c.Want) {
						t.Fatalf("%q\na server with habits %b sees %+v, want %+v", c.Sent, h, got, c.Want)
					}
					for i, g := range got {
						if x := c.Want[i]; g.Method != x.Method || g.Target != x.Target || g.Body != x.Body {
							t.Fatalf("%q\na server with habits %b sees %+v, want %+v", c.Sent, h, g, x)
						}
					}
				}
			})
		}
	}
}

// sendInPieces sends data in several pieces, and returns the status codes of all responses until the connection is closed.
func sendInPieces(t *testing.T, at, sent string, pieces int, rng *rand.Rand) (statuses []int) {
	t.Helper()
	conn := nettest.Dial(t, at)
	defer conn.Close()
	for n := pieces; len(sent) > 0; n-- {
		size := len(sent)
		if n > 1 {
			size = min(size, 1+rng.IntN(max(2*len(sent)/n, 1)))
		}
		if _, err := io.WriteString(conn, sent[:size]); err != nil {
			break // rejected before all data was sent
		}
		sent = sent[size:]
	}
	conn.CloseWrite()
	r := bufio.NewReader(conn)
	for {
		res, err := http.ReadResponse(r, nil)
		if err != nil {
			if err != io.EOF && err != io.ErrUnexpectedEOF && !strings.Contains(err.Error(), "reset") {
				t.Errorf("invalid response: %v", err)
			}
			return statuses
		}
		if _, err := io.Copy(io.Discard, res.Body); err != nil {
			t.Error(err)
		}
		if res.StatusCode != 100 {
			statuses = append(statuses, res.StatusCode)
		}
	}
}

// TestClientsSeeWhatServersSent makes a server respond with each case of http1test. Data after a response must never be interpreted as the
// next response.
func TestClientsSeeWhatServersSent(t *testing.T) {
	t.Parallel()
	for _, c := range http1test.Responses(t) {
		t.Run(c.Name, func(t *testing.T) {
			_, at := serve(t, fmt.Sprintf("distributor: {threads: 1, socket: \"\"}\nlisteners: [{address: 127.0.0.1, port: PORT}]\n"+
				"pools: [{name: a, port: %s, max_fails: 0, real_servers: [127.0.0.1]}]\nroutes: [{pool: a}]", answers(t, c.Sent, c.Closes)))
			res, body, err := ask(t, at, c.Method, "/case")
			want := c.Status
			if want == 0 {
				want = 502
			}
			switch {
			case res == nil:
				t.Fatalf("%q: no response: %v", c.Sent, err)
			case res.StatusCode != want, (err != nil) != c.Broken:
				t.Errorf("%q\ngot %d %q, %v, want %d, broken %v", c.Sent, res.StatusCode, body, err, want, c.Broken)
			case c.Status != 0 && !c.Broken && body != c.Body:
				t.Errorf("%q\ngot %q, want %q", c.Sent, body, c.Body)
			}
			if res, body, err := ask(t, at, "GET", "/next"); err != nil || body != "next" {
				t.Errorf("%q\nthe next request got %+v %q, %v", c.Sent, res, body, err)
			}
		})
	}
}

// answers starts a server that sends the given data for /case, and a regular response for all other paths. It returns its port.
func answers(t *testing.T, sent string, closes bool) string {
	return nettest.Port(nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		for r := bufio.NewReader(c); ; {
			q, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			answer := "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nnext"
			if q.URL.Path == "/case" {
				answer = sent
			}
			if _, err := io.WriteString(c, answer); err != nil || closes && q.URL.Path == "/case" {
				return
			}
		}
	}))
}

func ask(t *testing.T, at, method, path string) (*http.Response, string, error) {
	t.Helper()
	c := nettest.Dial(t, at)
	defer c.Close()
	if _, err := io.WriteString(c, method+" "+path+" HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(c)
	for {
		res, err := http.ReadResponse(r, &http.Request{Method: method})
		if err != nil {
			return nil, "", err
		}
		if res.StatusCode < 200 {
			continue
		}
		body, err := io.ReadAll(res.Body)
		return res, string(body), err
	}
}
