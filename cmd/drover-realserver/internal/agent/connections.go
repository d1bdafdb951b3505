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

// serveRecall returns the connections of this host to a director that has taken over from a failed one: only the kernel of that one
// may have known their real servers. The most recently active connections come first.
func (m *member) serveRecall(_ context.Context, from string, request []byte) ([]byte, error) {
	var q gossip.Recall
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if !m.isDirector(from) {
		return nil, fmt.Errorf("%s is not a director of this cluster", from)
	}
	list, err := connectionsTo(q.VIPs)
	if err != nil && len(list) == 0 {
		return nil, err
	}
	slices.SortFunc(list, func(a, b local.Connection) int { return cmp.Compare(a.Heard, b.Heard) })
	var out gossip.Recalled
	if err != nil {
		out.More = 1 // the list may be incomplete
	}
	if len(list) > gossip.MaxRecalled {
		out.More = len(list) - gossip.MaxRecalled
		list = list[:gossip.MaxRecalled]
	}
	out.Connections = make([]gossip.Connection, 0, len(list))
	for i := range list {
		c := &list[i]
		out.Connections = append(out.Connections, gossip.Connection{Client: c.Client, Virtual: c.Local, Closed: c.ClientClosed(), HeardMS: c.Heard.Milliseconds()})
	}
	return json.Marshal(out)
}

// connectionsTo lists the TCP connections to VIPs, including those of containers; see [local.Sockets.AllConnections].
func connectionsTo(vips []netip.Addr) ([]local.Connection, error) {
	sockets, err := local.OpenSockets()
	if err != nil {
		return nil, err
	}
	defer sockets.Close()
	return sockets.AllConnections(vips)
}
