package proxy

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/drover-lb/drover/distributor/requestwatch"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// withMemory is like serve, for a process with this many bytes. The heap of the test does not count.
func withMemory(t *testing.T, available int, file string, changes ...func(*memory)) (*Proxy, string) {
	at := nettest.Free(t)
	p, err := New(parse(t, strings.ReplaceAll(file, "PORT", fmt.Sprint(at.Port()))), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	m := newMemory(available, len(p.workers))
	m.maxHeap, m.workers, m.sockets = math.MaxInt, p.workers, nil
	for _, change := range changes {
		change(m)
	}
	for _, w := range p.workers {
		w.memory = m
		w.Share(m.buffers)
	}
	runtest.Start(t, p.Run)
	return p, at.String()
}

func TestBudgetFallsOnTheClientThatHoldsTheMost(t *testing.T) {
	t.Parallel()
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

func TestBudgetFallsOnTheClientBehindATrustedProxy(t *testing.T) {
	t.Parallel()
	const file = `{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}, routes: [{pool: a}],
		listeners: [{address: 127.0.0.1, port: PORT, forwarded_from: [127.0.0.0/8]}], pools: [%s]}`
	port := backend(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	// Each function starts an upload, and returns one that completes it.
	for name, connect := range map[string]func(*testing.T, string) func(client string, size int) func() string{
		"HTTP/1.1": func(t *testing.T, at string) func(string, int) func() string {
			return func(client string, size int) func() string {
				c := sendRaw(t, at, fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: %s\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s",
					client, size, make([]byte, size)))
				return func() string { _, _ = io.WriteString(c, "\r\n0\r\n\r\n"); return outcomeOn(c) }
			}
		},
		"HTTP/2": func(t *testing.T, at string) func(string, int) func() string {
			c, next := dialFrames(t, at), uint32(1)
			return func(client string, size int) func() string {
				id := next
				next += 2
				_ = c.request(id, "POST", "/", false, "x-forwarded-for", client)
				for range size / 10_000 {
					_ = c.WriteData(id, false, make([]byte, 10_000))
				}
				return func() string { _ = c.WriteData(id, true, nil); return c.await(t, id) }
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := withMemory(t, 4<<20, fmt.Sprintf(file, localPool("a", port, ", buffer_requests: true")))
			upload := connect(t, at)
			bystander := upload("192.0.2.1", 60_000)
			for range 60 {
				upload("192.0.2.2", 30_000)
			}
			polltest.Until(t, "the budget is enforced", func() bool { return p.Stats().Read().Refused["memory_limit"] > 0 })
			if got := bystander(); got != "200" {
				t.Errorf("the bystander got %s", got)
			}
		})
	}
}

// The measurement of the control group is replaced, because a test cannot create one. TestMemoryCap of the program uses a real one.
func TestSocketBuffersHaveABudget(t *testing.T) {
	t.Parallel()
	const budget = 2 << 20
	var measured atomic.Int64
	p, at := withMemory(t, 1<<30, fmt.Sprintf(fourLoops, localPool("a", backend(t, endless), "")), func(m *memory) {
		m.patience = shedInterval
		m.maxSockets, m.sockets = budget, func() int { return int(measured.Load()) }
	})
	bystander := dialFrom(t, 2, at)
	held := func() (n int) {
		p.workers[0].memory.onEachLoop(func(w *worker) {
			w.eachHolder(memoryHolder.socketBytes, func(_ memoryHolder, _ netip.AddrPort, size int) { n += size })
		})
		return n
	}
	for range 20 {
		_, _ = io.WriteString(dialFrom(t, 1, at), "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	}
	polltest.Until(t, "the sockets are full", func() bool { return held() > 2*budget })
	measured.Store(1 << 30)
	polltest.Until(t, "the budget is enforced", func() bool { return held() <= budget && p.Stats().Read().Refused["memory_limit"] > 0 })
	_, _ = io.WriteString(bystander, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	if _, err := bystander.Read(make([]byte, 1)); err != nil {
		t.Errorf("the bystander got %v", err)
	}
}

func TestShortageSparesTransfersThatMove(t *testing.T) {
	const limit, ceiling = 80, 160
	for _, row := range []struct {
		name  string
		sizes []int // of one connection per client; negative if it has stalled
		want  string
	}{
		{"the largest has stalled", []int{-50, 20, 15}, "reset ok ok"},
		{"the largest reads", []int{50, 20, -15}, "barred ok ok"},
		{"one client fills the budget", []int{110, 5}, "barred ok"},
		{"a few clients do", []int{21, 20, 20, 20, 20, 15, 1}, "barred barred barred barred barred barred ok"},
		{"many clients do", slices.Repeat([]int{1}, 100), strings.Repeat("barred ", 99) + "barred"},
		{"a stalled one makes room", []int{23, 22, 21, 20, 19, -14}, "barred barred barred barred barred reset"},
		{"other memory is free", []int{100, 30}, "barred ok"},
		{"the process would be killed", []int{140, 30}, "reset ok"},
	} {
		var all []holding
		used, m := 0, new(memory)
		for i, n := range row.sizes {
			client := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 0)
			all, used = append(all, holding{holder: new(side), client: client, size: max(n, -n), moving: n > 0}), used+max(n, -n)
		}
		victims, b := (&shortage{fair: 2}).decide(slices.Clone(all), used, limit, ceiling)
		m.reliefs[ofBuffers].barred.Store(&b)
		var got []string
		for _, h := range all {
			outcome := map[bool]string{true: "ok", false: "barred"}[m.admits(h.client.Addr())]
			if victims[h.holder].IsValid() {
				outcome = "reset"
			}
			got = append(got, outcome)
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

func TestFullBudgetRefusesRequestsInsteadOfResetting(t *testing.T) {
	t.Parallel()
	const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
	for protocol, refused := range map[string]string{"http": "HTTP/1.1 503", "tcp": ""} {
		var measured atomic.Int64
		file := strings.Replace(fmt.Sprintf(fourLoops, localPool("a", backend(t, endless), "")), "PORT", "PORT, protocol: "+protocol, 1)
		p, at := withMemory(t, math.MaxInt/2, file, func(m *memory) {
			m.patience, m.maxSockets, m.sockets = time.Hour, 64<<10, func() int { return int(measured.Load()) }
		})
		try := func(host byte) string {
			c := dialFrom(t, host, at)
			defer func() { _ = c.Close() }()
			_, _ = io.WriteString(c, request)
			b, _ := io.ReadAll(io.LimitReader(c, 12))
			return string(b)
		}
		download := sendRaw(t, at, request)
		_, _ = io.CopyN(io.Discard, download, 1<<20)
		measured.Store(200 << 10)
		polltest.Until(t, "the largest client is refused", func() bool { return try(1) == refused })
		var watcher requestwatch.Watcher
		polltest.Until(t, "the refusals of the only client are a problem", func() bool {
			try(1)
			problems := watcher.Evaluate(p.Stats().TakeOutcomes(), map[string][]string{"a": {"server"}}, time.Now())
			return len(problems) == 1 && strings.Contains(problems[0].Cause, "short of memory")
		})
		if got := try(2); got != "HTTP/1.1 200" {
			t.Errorf("%s: another client got %q", protocol, got)
		}
		measured.Store(0)
		polltest.Until(t, "the client is admitted again", func() bool { return try(1) == "HTTP/1.1 200" })
		if _, err := io.CopyN(io.Discard, download, 16<<20); err != nil {
			t.Errorf("%s: the download: %v", protocol, err)
		}
	}
}

func TestConnectionsDoNotKeepOldConfigurations(t *testing.T) {
	staff, tcp, port := newAuthority(t, "staff"), free(t), backend(t, lasting)
	cert, key := certificateFiles(t)
	const general = "distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms}"
	file := fmt.Sprintf(`{%s, pools: [%s], routes: [{pool: a}], listeners: [{address: 127.0.0.1, port: %s, protocol: tcp},
		{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}], KEYS}]}`,
		general, localPool("a", port, ""), tcp, cert, key)
	verifying, limited := strings.Replace(file, "KEYS", "client_auth: "+staff.file, 1), "max_connections_per_client: 9"
	for name, files := range map[string][2]string{
		"unchanged": {verifying, verifying},
		"removed": {
			strings.Replace(file, "KEYS", limited, 1), "{" + general + ", listeners: [{address: 127.0.0.2, port: PORT}], routes: [{answer: 204}]}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, at := serve(t, files[0])
			stream := sendRaw(t, "127.0.0.1:"+tcp, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
			_, _ = stream.Read(make([]byte, 1))
			open := append(openLasting(t, at, clientCertificate(t, staff, 1, time.Hour)), stream)
			s := p.current()
			pools, routes, listeners := weak.Make(&s.file.Pools[0]), weak.Make(&s.file.Routes[0]), weak.Make(&s.file.Listeners[0])
			reloadAt(t, p, at, files[1])
			polltest.Until(t, "the configuration is freed", func() bool {
				runtime.GC()
				return pools.Value() == nil && routes.Value() == nil && listeners.Value() == nil
			})
			reloadAt(t, p, at, files[0])
			for i, c := range open {
				polltest.Until(t, "the others still count", func() bool { return p.Pools()[0].Servers[0].Active == len(open)-i })
				_ = c.Close()
			}
		})
	}
}
