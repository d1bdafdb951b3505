package proxy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestEarlyHintsOnlyReachHTTP2Clients(t *testing.T) {
	t.Parallel()
	server := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</a.css>")
		w.Header().Set("X-Internal", "1")
		w.WriteHeader(http.StatusEarlyHints)
	}
	eachProtocol(t, ", response_headers: {remove: X-Internal}", "", "{path: /h1, pool: h1}, {pool: h2}", server,
		func(t *testing.T, c *http.Client, url string) {
			got := ""
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{Got1xxResponse: func(_ int, h textproto.MIMEHeader) error {
				got += h.Get("Link") + h.Get("X-Internal")
				return nil
			}})
			r, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			read(t, res)
			if want := map[int]string{2: "</a.css>"}[res.ProtoMajor]; got != want {
				t.Errorf("got the hints %q, want %q", got, want)
			}
		})
}

func TestConsumerOfAStreamMayPause(t *testing.T) {
	t.Parallel()
	const size, pause = 24 << 20, 300 * time.Millisecond
	server := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("Accept"))
		_, _ = io.CopyN(w, zeros{}, size)
	}
	for name, c := range map[string]struct {
		contentType, route string
		written, completes bool
	}{
		"events":                 {contentType: "text/event-stream", completes: true},
		"gRPC":                   {contentType: "application/grpc", completes: true},
		"a download":             {contentType: "text/plain"},
		"a timeout in the file":  {contentType: "text/event-stream", written: true},
		"a timeout in the route": {contentType: "text/event-stream", route: ", timeouts: {client: 300ms}"},
	} {
		t.Run(name, func(t *testing.T) {
			cert, key := certificateFiles(t)
			p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ''}, timeouts: {drain: 100ms, client: %s}, pools: [%s],
				listeners: [{address: 127.0.0.1, port: PORT, protocol: https, certificates: [{cert: %s, key: %s}]}], routes: [{pool: a%s}]}`,
				pause, localPool("a", backend(t, server), ""), cert, key, c.route))
			p.workers[0].memory.onEachLoop(func(w *worker) { w.site.file.Timeouts.ClientSet = c.written }) // a short default
			over2 := http2Client(t)
			over1 := &http.Client{Transport: &http.Transport{TLSClientConfig: over2.Transport.(*http.Transport).TLSClientConfig.Clone()}}
			defer over1.CloseIdleConnections()
			for i, client := range []*http.Client{over1, over2} {
				res := request(t, client, http.MethodGet, "https://"+at, "Accept: "+c.contentType)
				if c.completes {
					time.Sleep(4 * pause)
				} else {
					polltest.Until(t, "the response is cut off", func() bool { return p.Stats().Read().Refused["slow_reader"] > uint64(i) })
				}
				n, err := io.Copy(io.Discard, res.Body)
				res.Body.Close()
				if (n == size) != c.completes {
					t.Errorf("%s: got %d bytes and %v", res.Proto, n, err)
				}
			}
		})
	}
}
