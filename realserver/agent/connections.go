package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/realserver/listening"
)

// serveRecall sends the connections of this host to a director, which corrects its kernel's table with them.
func (m *member) serveRecall(ctx context.Context, from string, request []byte) ([]byte, error) {
	var q gossip.Recall
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if !m.isDirector(from) {
		return nil, fmt.Errorf("%s is not a director of this cluster", from)
	}
	return m.streams.Respond(ctx, q.Stream, func(_ context.Context, emit func([]byte) error) ([]byte, error) {
		var failed error
		rest, err := m.recall(&q, gossip.ChunkSize, func(a *gossip.Recalled) {
			if failed == nil { // the kernel's listing cannot be aborted
				failed = emit(a.Chunk())
			}
			a.Connections, a.Translated = a.Connections[:0], a.Translated[:0]
		})
		return rest.Chunk(), cmp.Or(failed, err)
	})
}

// recall lists the requested connections, including those of containers. Whenever the response has limit of them, shorten must remove some.
func (m *member) recall(q *gossip.Recall, limit int, shorten func(*gossip.Recalled)) (out gossip.Recalled, err error) {
	sockets, err := listening.OpenSockets()
	if err != nil {
		return out, err
	}
	defer sockets.Close()
	addrs, vips := slices.Clone(q.VIPs), make(map[netip.Addr]bool, len(q.VIPs))
	for _, a := range q.VIPs {
		vips[a] = true
	}
	for _, at := range q.Translated {
		if !slices.Contains(addrs, at.Addr()) {
			addrs = append(addrs, at.Addr())
		}
	}
	add := func(c listening.Connection) {
		x := gossip.Connection{Client: c.Client, Virtual: c.Local, Closed: c.ClientClosed(), HeardMS: c.Heard.Milliseconds()}
		if vips[c.Local.Addr()] {
			out.Connections = append(out.Connections, x)
		} else if slices.Contains(q.Translated, c.Local) {
			out.Translated = append(out.Translated, x)
		}
		if len(out.Connections)+len(out.Translated) == limit {
			shorten(&out)
		}
	}
	if err := m.splice.EachConnection(sockets, addrs, add); err != nil {
		return out, err
	}
	translated := make(map[uint16]bool)
	err = listening.EachTranslation(addrs, func(f listening.Translated) {
		if f.Protocol == listening.TCP && vips[f.Local.Addr()] {
			translated[f.Local.Port()] = true
		}
		if f.State != 0 {
			add(f.Connection)
		}
	})
	if err != nil {
		out.More++ // the list may be incomplete
	}
	out.Ports, err = sockets.ListeningPorts(q.VIPs)
	out.Ports = slices.AppendSeq(out.Ports, maps.Keys(translated))
	slices.Sort(out.Ports)
	out.Ports = slices.Compact(out.Ports)
	return out, err
}

// eachConnection calls f for the TCP connections to VIPs, including spliced ones and those of containers. m is nil outside a cluster.
func (m *member) eachConnection(vips []netip.Addr, f func(listening.Connection)) error {
	sockets, err := listening.OpenSockets()
	if err != nil {
		return err
	}
	defer sockets.Close()
	if m != nil {
		err = m.splice.EachConnection(sockets, vips, f)
	} else {
		err = sockets.EachConnection(vips, f)
	}
	return cmp.Or(err, listening.EachTranslation(vips, func(t listening.Translated) {
		if t.State != 0 {
			f(t.Connection)
		}
	}))
}
