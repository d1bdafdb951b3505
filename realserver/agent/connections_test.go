package agent

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/gossip/stream"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// These tests count all sockets of the host with an address, so no other package may use 127.83.0.0/24.

// A real server reports its connections to the requested VIPs, and only to directors.
func TestServeRecall(t *testing.T) {
	l := nettest.Listen(t, "tcp", "127.83.0.10:0")
	c := nettest.Dial(t, l.Addr().String())
	m := &member{directorNames: []string{"d1"}}
	ask := func(from, request string) (out gossip.Recalled, err error) {
		t.Helper()
		err = stream.Fetch(t.Context(), func(ctx context.Context, c *stream.Cursor) ([]byte, error) {
			return m.serveRecall(ctx, from, fmt.Appendf(nil, `{"stream": {"id": %d, "chunk": %d}, %s`, c.ID, c.Chunk, request[1:]))
		}, func(chunk []byte, _ bool) error { return out.SetChunk(chunk) })
		return out, err
	}
	got, err := ask("d1", `{"vips": ["127.83.0.10"]}`)
	if err != nil || len(got.Connections) != 1 || got.Connections[0].Client.String() != c.LocalAddr().String() || got.Connections[0].Virtual != netip.MustParseAddrPort(l.Addr().String()) || got.Connections[0].Closed {
		t.Errorf("%+v, %v", got, err)
	}
	port := netip.MustParseAddrPort(l.Addr().String()).Port()
	if !slices.Contains(got.Ports, port) {
		t.Errorf("ports %d, without %d", got.Ports, port)
	}
	got, err = ask("d1", `{"vips": ["127.83.0.11"], "translated": ["`+l.Addr().String()+`"]}`)
	if err != nil || len(got.Connections) != 0 || len(got.Translated) != 1 || slices.Contains(got.Ports, port) {
		t.Errorf("another VIP: %+v, %v", got, err)
	}
	for from, request := range map[string]string{"d1": `{"vips": 7}`, "web2": `{"vips": ["127.83.0.10"]}`} {
		if got, err := ask(from, request); err == nil {
			t.Errorf("%s from %s: %+v", request, from, got)
		}
	}
}

// An agent holds no more connections than fit into a chunk.
func TestRecallInChunks(t *testing.T) {
	l := nettest.Listen(t, "tcp", "127.83.0.12:0")
	for range 7 {
		nettest.Dial(t, l.Addr().String())
	}
	var sizes []int
	rest, err := new(member).recall(&gossip.Recall{VIPs: []netip.Addr{netip.MustParseAddr("127.83.0.12")}}, 3, func(a *gossip.Recalled) {
		sizes, a.Connections = append(sizes, len(a.Connections)), nil
	})
	if err != nil || !slices.Equal(sizes, []int{3, 3}) || len(rest.Connections) != 1 || len(rest.Ports) == 0 {
		t.Errorf("chunks of %d, and then %+v, %v", sizes, rest, err)
	}
}
