package splice

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/linkwatch"
	"github.com/drover-lb/drover/internal/host/offload"
)

// portPause is the time between the changes of two ports of a bond, in which the first can recover from a reset of its link. A switch
// with STP blocks it for 30 s.
const portPause = 35 * time.Second

// cards prepares the interfaces of a distributor's host. Its filter redirects packets before the IP stack has parsed them, and cannot pass
// them on instead. The kernel drops a merged packet then, unless GRO has recorded where its TCP header begins.
type cards struct {
	log *slog.Logger
	// stuck has the interfaces whose LRO has stayed on, by index. They get no second attempt, because each one can reset the link.
	stuck map[int]error
	// lastPort has the time of the last attempt on a port, by the index of its bond or bridge.
	lastPort map[int]time.Time
}

func newCards(log *slog.Logger) *cards { return &cards{log: log, lastPort: make(map[int]time.Time)} }

// prepare turns LRO off on the Ethernet uplinks of n and below them, as Linux does for a router. It returns an error if packets may still
// arrive that cannot be redirected.
func (c *cards) prepare(links []netlink.Link, n *network) error {
	conn, err := offload.Open()
	if err != nil {
		return err
	}
	defer conn.Close()
	var errs []error
	stuck, layers, waiting := make(map[int]error), linkwatch.LayersOf(links), make(map[int]bool)
	isWaiting := func(l netlink.Link) bool { return waiting[l.Attrs().Index] }
	maps.DeleteFunc(c.lastPort, func(_ int, at time.Time) bool { return time.Since(at) >= portPause })
	for _, l := range receivers(links, n) {
		a := l.Attrs()
		if linkwatch.IsEthernetTunnel(l) && !conn.Has(a.Name, offload.GRO) {
			errs = append(errs, fmt.Errorf("GRO is off on the tunnel %[1]s, so uploads would stall; run: ethtool -K %[1]s gro on", a.Name))
		}
		if !conn.Has(a.Name, offload.LRO) || slices.ContainsFunc(layers.Stack(l), isWaiting) { // a bond would pass the change to all ports
			continue
		}
		if _, recovering := c.lastPort[a.MasterIndex]; recovering && c.stuck[a.Index] == nil {
			waiting[a.Index] = true
			errs = append(errs, fmt.Errorf("LRO stays on at %s for up to %s, while another port recovers from that change", a.Name, portPause))
		} else if err := c.stopLRO(conn, a); err != nil {
			stuck[a.Index] = err
			errs = append(errs, err)
		}
	}
	c.stuck = stuck
	return errors.Join(errs...)
}

func (c *cards) stopLRO(conn *offload.Conn, link *netlink.LinkAttrs) error {
	if err := c.stuck[link.Index]; err != nil {
		return err
	}
	if link.MasterIndex != 0 {
		c.lastPort[link.MasterIndex] = time.Now()
	}
	if err := conn.Set(link.Name, offload.LRO, false); err != nil {
		return fmt.Errorf("failed to turn LRO off on %[1]s (%[2]w), so uploads would stall; run: ethtool -K %[1]s lro off", link.Name, err)
	}
	c.log.Info("turned large receive offload (LRO) off for direct return", "interface", link.Name)
	return nil
}

// receivers returns the Ethernet uplinks that are up and the interfaces below them, each once. Lower ones come first, because an upper one
// may only inherit its features.
func receivers(links []netlink.Link, n *network) (list []netlink.Link) {
	layers, seen := linkwatch.LayersOf(links), make(map[int]bool)
	for _, uplink := range links {
		if a := uplink.Attrs(); n.mtus[a.Index] == 0 || a.Flags&net.FlagUp == 0 {
			continue
		}
		for _, l := range slices.Backward(layers.Stack(uplink)) {
			if !seen[l.Attrs().Index] {
				seen[l.Attrs().Index] = true
				list = append(list, l)
			}
		}
	}
	return list
}
