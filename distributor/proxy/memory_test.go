package proxy

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/nettest"
	"github.com/drover-lb/drover/internal/polltest"
	"github.com/drover-lb/drover/internal/runtest"
)

// withMemory is like serve, for a process with this many bytes. The heap of the test does not count.
func withMemory(t *testing.T, available int, file string) (*Proxy, string) {
	before := availableMemory
	availableMemory = func() int { return available }
	defer func() { availableMemory = before }()
	at := nettest.Free(t)
	p, err := New(parse(t, strings.ReplaceAll(file, "PORT", fmt.Sprint(at.Port()))), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	p.workers[0].memory.maxHeap = math.MaxInt
	runtest.Start(t, p.Run)
	return p, at.String()
}

func TestBudgetFallsOnTheClientThatHoldsTheMost(t *testing.T) {
	const budget = 8 << 20
	chunked := func(size int) string {
		return fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s", size, make([]byte, size))
	}
	cookie := "GET / HTTP/1.1\r\nHost: a\r\nCookie: " + strings.Repeat("x", 16_000)
	for _, row := range []struct {
		name, sends string
		connections int
	}{
		{"large uploads", chunked(2 << 20), 16},
		{"uploads that are smaller than that of the bystander", chunked(60_000), 300},
		{"incomplete headers", cookie + cookie[len(cookie)-16_000:], 500},
	} {
		t.Run(row.name, func(t *testing.T) {
			port := backend(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
			p, at := withMemory(t, 4*budget, fmt.Sprintf(fourLoops, localPool("a", port, ", buffer_requests: true")))
			upload := dialFrom(t, 2, at)
			_, _ = io.WriteString(upload, chunked(200_000))
			for range row.connections {
				_, _ = io.WriteString(dialFrom(t, 1, at), row.sends)
			}
			header := dialFrom(t, 3, at)
			_, _ = io.WriteString(header, cookie)
			polltest.Until(t, "the budget is enforced", func() bool {
				refused := p.Stats().Read().Refused
				return p.Ping(t.Context()) == nil && refused["memory_limit"]+refused["too_large"] > 0 && p.Stats().Usage().Buffered <= budget+1<<20
			})
			_, _ = io.WriteString(upload, "\r\n0\r\n\r\n")
			_, _ = io.WriteString(header, "\r\n\r\n")
			if a, b := outcomeOn(upload), outcomeOn(header); a != "200" || b != "200" {
				t.Errorf("the bystanders got %s and %s", a, b)
			}
		})
	}
}

func TestLargeHeapClosesConnectionsOfTheLargestClient(t *testing.T) {
	p, at := oneLoop(t, "", "", "{answer: 204}")
	bystander := dialFrom(t, 2, at)
	for range 100 {
		getOn(dialFrom(t, 1, at), "/")
	}
	runtime.GC()
	p.workers[0].Do(func() { p.workers[0].memory.maxHeap = 1 })
	polltest.Until(t, "the client has lost connections", func() bool {
		return getOn(bystander, "/") == "204" && p.Stats().Usage().ClientConnections == 1+fairHeap/connectionCost
	})
}
