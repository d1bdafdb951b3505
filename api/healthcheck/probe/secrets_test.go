package probe

import (
	"io"
	"net"
	"strings"
	"testing"
)

func TestSecretsInReasons(t *testing.T) {
	const check = `{type: http, uri: "/health?status=ready&key=sesame", body: ready}`
	for name, tc := range map[string]struct{ response, want string }{
		"a word of the query in the status": {"HTTP/1.1 503 Unavailable\r\n\r\n", "status 503, expected"},
		"a word of the query in the body":   {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nno", `do not match "ready"`},
		"the server repeats the query":      {"unknown:sesame\r\n\r\n", "unknown:(hidden)"},
	} {
		addr := serve(t, func(c net.Conn) {
			_, _ = io.WriteString(c, tc.response)
			_, _ = io.Copy(io.Discard, c)
		})
		if got := ask(t, check, addr); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestSecretInDatagram(t *testing.T) {
	echo := udpServer(t, func(b []byte) [][]byte { return [][]byte{b} })
	got := ask(t, `{type: udp, steps: [{send: 'key=sesame', expect: OK}]}`, echo)
	if want := "received 'key=(hidden)', expected 'OK'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
