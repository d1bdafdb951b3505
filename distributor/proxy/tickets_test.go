package proxy

import (
	"crypto/rand"
	"crypto/tls"
	"io"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// last caches only the most recent session.
type last struct{ s *tls.ClientSessionState }

func (l *last) Get(string) (*tls.ClientSessionState, bool) { return l.s, l.s != nil }
func (l *last) Put(_ string, s *tls.ClientSessionState)    { l.s = s }

// resumes connects to a server with the configuration c. It reports whether the cached session was resumed, and caches the new one.
func resumes(t *testing.T, c *tls.Config, version uint16, cache *last) bool {
	t.Helper()
	l := nettest.Listen(t, "tcp", "127.0.0.1:0")
	here := nettest.Dial(t, l.Addr().String())
	there, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		defer there.Close()
		_, err := io.WriteString(tls.Server(there, c), "x")
		done <- err
	}()
	client := tls.Client(here, &tls.Config{ServerName: "db.example.com", InsecureSkipVerify: true, MaxVersion: version, ClientSessionCache: cache})
	if _, err := io.ReadFull(client, make([]byte, 1)); err != nil { // TLS 1.3 session tickets arrive before the data
		t.Fatal(err)
	}
	here.Close()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return client.ConnectionState().DidResume
}

func TestTicketKeysChangeWhileListenersServe(t *testing.T) {
	t.Parallel()
	cert := certificate(t)
	server := func() (*ticketKeys, *tls.Config) {
		k, c := newTicketKeys(), &tls.Config{Certificates: []tls.Certificate{cert}}
		k.use(c)
		return k, c
	}
	raw := make([]byte, 4*ticketKeySize)
	rand.Read(raw)
	current, previous, next, other := raw[:80], raw[80:160], raw[160:240], raw[240:]
	keys := func(list ...[]byte) (out []byte) {
		for _, k := range list {
			out = append(out, k...)
		}
		return out
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		ka, a := server()
		kb, b := server()
		var s last
		resumes(t, a, version, &s)
		if !resumes(t, a, version, &s) || resumes(t, b, version, &s) {
			t.Errorf("%s: with random keys, a session must be resumed by the server that issued it, and by no other", tls.VersionName(version))
		}
		if err := ka.set(keys(current, previous, next)); err != nil {
			t.Fatal(err)
		}
		if err := kb.set(keys(next, current, other)); err != nil { // one rotation ahead
			t.Fatal(err)
		}
		for _, pair := range [][2]*tls.Config{{a, b}, {b, a}} {
			var s last
			resumes(t, pair[0], version, &s)
			if !resumes(t, pair[1], version, &s) {
				t.Errorf("%s: another server did not resume the session", tls.VersionName(version))
			}
		}
		s = last{}
		resumes(t, a, version, &s)
		ka.forget()
		if resumes(t, a, version, &s) {
			t.Errorf("%s: a removed key is still accepted", tls.VersionName(version))
		}
	}
	k := newTicketKeys()
	for _, n := range []int{0, 79, 81, 17 * 80} {
		if err := k.set(make([]byte, n)); err == nil {
			t.Errorf("%d bytes were accepted as keys", n)
		}
	}
}
