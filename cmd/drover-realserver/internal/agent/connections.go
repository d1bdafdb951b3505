package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/realserver/local"
)

// serveRecall returns the connections of this host to a director, which corrects its kernel's table with them. The most recently active
// connections come first.
func (m *member) serveRecall(_ context.Context, from string, request []byte) ([]byte, error) {
	var q gossip.Recall
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if !m.isDirector(from) {
		return nil, fmt.Errorf("%s is not a director of this cluster", from)
	}
	out, err := m.recall(&q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// recall lists the requested connections, including those of containers.
func (m *member) recall(q *gossip.Recall) (out gossip.Recalled, err error) {
	sockets, err := local.OpenSockets()
	if err != nil {
		return out, err
	}
	defer sockets.Close()
	addrs := slices.Clone(q.VIPs)
	for _, at := range q.Translated {
		if !slices.Contains(addrs, at.Addr()) {
			addrs = append(addrs, at.Addr())
		}
	}
	list, err := sockets.Connections(addrs)
	if err != nil {
		return out, err
	}
	list = m.splice.Connections(list, q.VIPs)
	out.Ports, err = sockets.ListeningPorts(q.VIPs)
	if err != nil {
		return out, err
	}
	flows, err := local.Translations(addrs)
	if err != nil {
		out.More = 1 // the list may be incomplete
	}
	for i := range flows {
		f := &flows[i]
		if f.Protocol == local.TCP && slices.Contains(q.VIPs, f.Local.Addr()) {
			out.Ports = append(out.Ports, f.Local.Port())
		}
		if f.State != 0 {
			list = append(list, f.Connection)
		}
	}
	slices.Sort(out.Ports)
	out.Ports = slices.Compact(out.Ports)
	addConnections(&out, q, list)
	return out, nil
}

// addConnections adds the requested connections of a list to a response, up to its limit.
func addConnections(out *gossip.Recalled, q *gossip.Recall, list []local.Connection) {
	slices.SortFunc(list, func(a, b local.Connection) int { return cmp.Compare(a.Heard, b.Heard) })
	out.Connections = []gossip.Connection{}
	for i := range list {
		c := &list[i]
		x := gossip.Connection{Client: c.Client, Virtual: c.Local, Closed: c.ClientClosed(), HeardMS: c.Heard.Milliseconds()}
		switch toVIP := slices.Contains(q.VIPs, c.Local.Addr()); {
		case !toVIP && !slices.Contains(q.Translated, c.Local):
		case len(out.Connections)+len(out.Translated) == gossip.MaxRecalled:
			out.More++
		case toVIP:
			out.Connections = append(out.Connections, x)
		default:
			out.Translated = append(out.Translated, x)
		}
	}
}

// connectionsTo lists the TCP connections to VIPs, including spliced ones and those of containers; see [local.Sockets.AllConnections].
// m is nil outside a cluster.
func (m *member) connectionsTo(vips []netip.Addr) ([]local.Connection, error) {
	sockets, err := local.OpenSockets()
	if err != nil {
		return nil, err
	}
	defer sockets.Close()
	list, err := sockets.AllConnections(vips)
	if m != nil {
		list = m.splice.Connections(list, vips)
	}
	return list, err
}
