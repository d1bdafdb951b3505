// Package antispoof limits the effect of the sysctl accept_local to the VIPs.
//
// A director needs that setting to receive replies from a VIP that it holds. It also disables the kernel's protection against outside
// packets with any other address of the host as their source, which programs may trust. A BPF filter restores that protection. It only
// drops packets that the kernel would drop without the setting. Packet sockets still see them, and so the echoes of a director return.
//
// The filter stays when the process dies, like the setting.
package antispoof

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// allInterfaces is the name under which a setting applies to every interface.
	allInterfaces = "all"
	// settleGap is the minimum time between two updates that notifications trigger.
	settleGap = 100 * time.Millisecond
)

// Guard keeps the filter running. It loads programs in its own goroutine, so that a host with many interfaces delays no takeover.
type Guard struct {
	changed chan struct{}          // capacity 1
	wanted  atomic.Pointer[target] // nil before the first call of Set
	err     atomic.Pointer[error]

	// Only the goroutine of Run uses the following fields.

	target
	host     *tcfilter.Host // nil until it is needed
	set      tcfilter.Set
	programs map[int]program // by the index of a VRF; 0 for the default one
}

// target has the arguments of [Guard.Set].
type target struct {
	interfaces []string
	exempt     map[netip.Addr]bool
}

// program is the filter for some addresses.
type program struct {
	*tcfilter.Program
	addresses []netip.Addr // sorted
}

// New returns a guard that leaves the filters of a predecessor as they are until Set is called.
func New() *Guard {
	return &Guard{changed: make(chan struct{}, 1), set: tcfilter.Set{Filter: tcfilter.OwnSources}}
}

// Set guards the named interfaces, or with the name "all" every one, and repairs their filters. Packets from the exempt addresses pass.
// It does not block.
func (g *Guard) Set(interfaces []string, exempt map[netip.Addr]bool) {
	g.wanted.Store(&target{interfaces, exempt})
	wakeup.Signal(g.changed)
}

// Err returns why an interface is not guarded.
func (g *Guard) Err() error {
	if err := g.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Run applies the calls of Set, and follows the changes of addresses and interfaces. When ctx ends, it applies the last call, and returns.
func (g *Guard) Run(ctx context.Context, log *slog.Logger) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() {
		if err := hostaddr.Watch(ctx, settleGap, func() { wakeup.Signal(g.changed) }); err != nil {
			log.Warn("outside packets from a new address of this host are only dropped after the next reconciliation", "error", err)
		}
	})
	defer g.close()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-g.changed:
		}
		if t := g.wanted.Load(); t != nil {
			g.target = *t
			err := g.update()
			g.err.Store(&err)
		}
	}
}

// close releases the resources of the process, and removes the queueing disciplines that are no longer used.
func (g *Guard) close() {
	if g.host == nil {
		return
	}
	for _, l := range g.host.Links {
		_ = g.host.RemoveDiscipline(l) // an empty one does no harm
	}
	g.set.Close()
	g.host.Close()
}

func (g *Guard) update() (err error) {
	if len(g.interfaces) == 0 && g.set.Idle() {
		return nil
	}
	if g.host == nil {
		g.host, err = tcfilter.Connect()
		if err != nil {
			return err
		}
	}
	if err := g.host.Refresh(); err != nil {
		return err
	}
	byLink, err := hostaddr.ByLink()
	if err != nil {
		return fmt.Errorf("failed to list the addresses: %w", err)
	}
	vrfs := vrfsOf(g.host.Links)
	g.updatePrograms(byLink, vrfs)
	want := make(map[int]*tcfilter.Program)
	for _, l := range g.host.Links {
		if index := l.Attrs().Index; g.guards(l, vrfs[index] != 0) {
			want[index] = g.programs[vrfs[index]].Program
		}
	}
	_, failed := g.set.Apply(g.host, want)
	for _, index := range slices.Sorted(maps.Keys(failed)) {
		if want[index] != nil { // a host without BPF also fails to look for the filters of a predecessor
			err = errors.Join(err, failed[index])
		}
	}
	return err
}

// updatePrograms replaces the programs whose addresses have changed. An address of another VRF is not local, so each VRF has its own.
func (g *Guard) updatePrograms(byLink map[int][]netip.Prefix, vrfs map[int]int) {
	byVRF := make(map[int][]netip.Addr)
	for link, prefixes := range byLink {
		for _, p := range prefixes {
			a := p.Addr()
			if guarded := a.Is4() && !a.IsLoopback(); guarded && !g.exempt[a] { // the kernel still drops packets from loopback addresses
				byVRF[vrfs[link]] = append(byVRF[vrfs[link]], a)
			}
		}
	}
	next := make(map[int]program, len(byVRF))
	for vrf, addresses := range byVRF {
		slices.SortFunc(addresses, netip.Addr.Compare)
		addresses = slices.Compact(addresses)
		next[vrf] = g.programs[vrf]
		if !slices.Equal(next[vrf].addresses, addresses) {
			next[vrf] = program{newProgram(addresses), addresses}
		}
	}
	g.programs = next
}

// vrfsOf returns the index of the VRF of each interface that is one, or belongs to one.
func vrfsOf(links []netlink.Link) map[int]int {
	out := make(map[int]int)
	for _, l := range links {
		if l.Type() == "vrf" {
			out[l.Attrs().Index] = l.Attrs().Index
		}
	}
	for _, l := range links {
		if a := l.Attrs(); out[a.MasterIndex] == a.MasterIndex && a.MasterIndex != 0 {
			out[a.Index] = a.MasterIndex
		}
	}
	return out
}

// guards reports whether an interface needs the filter.
func (g *Guard) guards(l netlink.Link, inVRF bool) bool {
	a := l.Attrs()
	internal := a.EncapType == "loopback" || l.Type() == "dummy" || l.Type() == "vrf"
	port := a.MasterIndex != 0 && !inVRF // its packets pass the filter of the bridge or bond
	switch {
	case internal || port:
		return false
	case slices.Contains(g.interfaces, a.Name):
		return true
	}
	return slices.Contains(g.interfaces, allInterfaces) && !acceptsLocal(a.Name)
}

// acceptsLocal reports whether an interface has accept_local for itself. Programs such as Cilium set it for their own devices.
func acceptsLocal(name string) bool {
	value, _ := os.ReadFile(filepath.Join(sysctl.DefaultRoot, "net/ipv4/conf", name, "accept_local"))
	return strings.TrimSpace(string(value)) == "1"
}
