package agent

import (
	"context"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/echo"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/realserver"
)

// maxEchoes limits the VIPs from which an agent sends echoes.
const maxEchoes = 16

// sendEchoes tests the path from the VIPs of this host to clients, and reports the echoes that do not return, until ctx ends. The director
// of a VIP decides what follows from them.
func (m *member) sendEchoes(ctx context.Context, status func() realserver.Status) {
	var prober echo.Prober
	defer prober.Close()
	changed, stop := m.node.WatchRecords(echo.Record.Key())
	defer stop()
	wanted, warned := false, false
	for {
		select {
		case <-ctx.Done():
			return
		case <-wakeup.After(echo.Interval):
		}
		select {
		case <-changed:
			wanted = m.echoesWanted(wanted)
		default:
		}
		var probes []echo.Probe
		if wanted {
			probes = echoProbes(status())
		}
		results, err := prober.Round(probes)
		results = slices.DeleteFunc(results, func(r echo.Result) bool { return r.State == echo.OK || r.State == echo.Pending })
		if len(results) == 0 {
			echo.Record.Unpublish(m.node)
		} else {
			err = echo.Record.Publish(m.node, echo.Report{Results: results})
		}
		if err != nil && !warned {
			m.log.Warn("failed to test the path to clients", "error", err)
		}
		warned = err != nil
	}
}

// echoesWanted reports whether all live directors that know echoes send them. Without such a director, the previous result applies.
func (m *member) echoesWanted(wanted bool) bool {
	for _, r := range echo.Record.Raw(m.node) {
		if node, _ := m.node.Member(r.Node); node.Role != cluster.Director || r.State != cluster.Alive {
			continue
		}
		if report, _ := echo.Record.Decode(m.node, &r); !report.Enabled {
			return false
		}
		wanted = true
	}
	return wanted
}

func echoProbes(st realserver.Status) (out []echo.Probe) {
	for _, v := range st.VIPs {
		if v.Bound && len(out) < maxEchoes {
			out = append(out, echo.Probe{Target: echo.Target{Kind: echo.FromVIP, VIP: netip.AddrPortFrom(v.Address, 0)}})
		}
	}
	return out
}
