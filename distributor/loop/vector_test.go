package loop

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// vectorWriter responds to the first data with its content, in a mixture of single writes and vectors, and then closes.
type vectorWriter struct {
	echoing
	content []byte
	random  *rand.Rand
}

func (w *vectorWriter) Data([]byte) {
	for len(w.content) > 0 {
		if w.random.IntN(4) == 0 {
			w.Write(w.next())
		} else {
			w.WriteVector([][]byte{w.next(), w.next(), w.next()})
		}
	}
	w.Close()
}

func (w *vectorWriter) next() []byte {
	sizes := []int{0, 9, 300, 5000, maxRecord - 9, maxRecord, maxRecord + 1, 70_000}
	n := min(sizes[w.random.IntN(len(sizes))], len(w.content))
	b := w.content[:n]
	w.content = w.content[n:]
	return b
}

// The larger contents exceed the socket's buffer, so that some vectors are written while the connection is blocked.
func TestWriteVectorKeepsOrderAndReturnsBuffers(t *testing.T) {
	certificate := certtest.New(t, &x509.Certificate{DNSNames: []string{"a"}}, nil)
	l, err := New(0, Probe() == nil, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- l.Run() }()
	for i, size := range []int{1, 20_000, 100_000, 1 << 20, 2 << 20, 1 << 20} {
		content := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(content)
		fd, peer := pairOf(t)
		l.Do(func() {
			w := &vectorWriter{content: content, random: rand.New(rand.NewPCG(1, uint64(i)))}
			if err := l.Adopt(&w.Conn, fd, w); err != nil {
				t.Error(err)
			}
			cfg := &tls.Config{Certificates: []tls.Certificate{certificate}, DynamicRecordSizingDisabled: true}
			w.Secure(cfg, func(tls.ConnectionState, error) {})
		})
		if got := requestOverTLS(t, peer); !bytes.Equal(got, content) {
			t.Errorf("got %d bytes that differ from the %d that were written", len(got), size)
		}
	}
	l.Do(l.Finish)
	if err := <-ended; err != nil || l.Buffered() != 0 {
		t.Errorf("the loop has ended with %v and %d bytes in buffers", err, l.Buffered())
	}
}

// requestOverTLS sends a byte, returns the whole response, and closes fd.
func requestOverTLS(t *testing.T, fd int) []byte {
	file := os.NewFile(uintptr(fd), "peer")
	c, err := net.FileConn(file)
	_ = file.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	client := tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	if _, err := client.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(client)
	if err != nil {
		t.Error(err)
	}
	return got
}

func TestRecordCursorFindsTheEndsInAnyPieces(t *testing.T) {
	var stream []byte
	ends := map[int]bool{}
	for _, n := range []int{0, 1, 300, 0, 17} {
		stream = append(append(stream, 23, 3, 3, byte(n>>8), byte(n)), make([]byte, n)...)
		ends[len(stream)] = true
	}
	for piece := 1; piece <= len(stream); piece++ {
		var r recordCursor
		found := 0
		for at := 0; at < len(stream); {
			n, complete := r.advance(stream[at:min(at+piece, len(stream))])
			at += n
			if complete != ends[at] {
				t.Fatalf("pieces of %d: complete is %t at %d", piece, complete, at)
			}
			if complete {
				found++
			}
		}
		if found != len(ends) {
			t.Fatalf("pieces of %d: found %d records of %d", piece, found, len(ends))
		}
	}
}
