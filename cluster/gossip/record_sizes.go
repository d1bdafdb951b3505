package gossip

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/phrase"
)

const (
	// maxReadyBytes is the part of an agent's record that is reserved for its ready VIPs.
	maxReadyBytes = cluster.MaxValue - 8<<10
	// maxReasons limits the different reasons in a shortened record.
	maxReasons = 8
	// maxErrorBytes limits each error message in a director's shortened record.
	maxErrorBytes = 200
)

// briefVIP is an [AgentVIP] without empty fields.
type briefVIP struct {
	Address netip.Addr `json:"address"`
	Phase   string     `json:"phase,omitempty"`
	Ready   bool       `json:"ready,omitempty"`
	Reason  string     `json:"reason,omitempty"`
}

// Size returns the bytes that a part of a record needs, with its separator.
func Size(v any) int {
	b, _ := json.Marshal(v) // Publish reports errors
	return len(b) + 1
}

// CheckAgentVIPs returns an error unless an agent can report all of vips as ready.
func CheckAgentVIPs(vips []netip.Addr) error {
	size := 0
	for i, a := range vips {
		size += len(`{"address":"","ready":true},`) + len(a.String())
		if size > maxReadyBytes {
			return fmt.Errorf("%d VIPs exceed the limit of %d that an agent can report with these addresses", len(vips), i)
		}
	}
	return nil
}

// Fit returns the value for the record of a, which all releases decode as an Agent. If a is too large, the record has, as far as they fit:
// the ready VIPs, each reason once, the services that are down, the other VIPs, and the phases of the ready ones. Readers treat a missing
// VIP as not ready, and their checks find the other services that are down. unreported counts the missing VIPs that are ready.
func (a Agent) Fit() (record any, unreported int) {
	if Size(a) <= cluster.MaxValue {
		return a, 0
	}
	out := struct {
		Agent
		VIPs []briefVIP        `json:"vips"`
		Down map[string]string `json:"down"`
	}{Agent: a, Down: make(map[string]string)}
	out.Closed = nil
	e := vipEntries{room: cluster.MaxValue - Size(out), list: make([]briefVIP, len(a.VIPs)), sizes: make([]int, len(a.VIPs))}
	for i, v := range a.VIPs {
		if v.Ready && !e.set(i, briefVIP{Address: v.Address, Ready: true}) {
			unreported++
		}
	}
	e.addReasons(a.VIPs)
	for _, service := range slices.Sorted(maps.Keys(a.Down)) {
		if e.take(Size(service) + Size(a.Down[service])) {
			out.Down[service] = a.Down[service]
		}
	}
	for _, service := range a.Closed {
		if e.take(len(`"closed":[],`) + Size(service)) {
			out.Closed = append(out.Closed, service)
		}
	}
	for _, ready := range []bool{false, true} {
		for i, v := range a.VIPs {
			if v.Ready == ready && e.list[i].Phase == "" {
				e.set(i, briefVIP{Address: v.Address, Phase: v.Phase, Ready: ready})
			}
		}
	}
	out.VIPs = slices.DeleteFunc(e.list, func(v briefVIP) bool { return !v.Address.IsValid() })
	return out, unreported
}

// vipEntries fills the list of a shortened record.
type vipEntries struct {
	room  int // bytes left
	list  []briefVIP
	sizes []int // of the entries in list; 0 for an omitted one
}

func (e *vipEntries) take(size int) bool {
	if size > e.room {
		return false
	}
	e.room -= size
	return true
}

// set replaces an entry if there is room.
func (e *vipEntries) set(i int, v briefVIP) bool {
	size := Size(v)
	if !e.take(size - e.sizes[i]) {
		return false
	}
	e.list[i], e.sizes[i] = v, size
	return true
}

// addReasons completes the first entry with each reason, starting with the VIPs that are not ready.
func (e *vipEntries) addReasons(vips []AgentVIP) {
	sent := make(map[string]bool)
	for _, ready := range []bool{false, true} {
		for i, v := range vips {
			if v.Ready == ready && v.Reason != "" && !sent[v.Reason] && len(sent) < maxReasons {
				sent[v.Reason] = true
				e.set(i, briefVIP(v))
			}
		}
	}
}

// Fit returns d with as many Services and PortLists as fit into a record. Agents do not watch the listeners of the others, which leaves
// them to the health checks. It first truncates error messages, and as a last resort shortens the lists that only refine others.
func (d Director) Fit() *Director {
	d.clipErrors()
	var order map[string][]string
	if d.Routing != nil {
		order = d.Routing.Order
		d.Routing.Order = compactOrder(order, maxOrderBytes)
		if len(d.Routing.Demoted) > 0 && Size(d) > cluster.MaxValue {
			d.Routing.summarizeDemoted()
		}
	}
	// An omitted address causes a false outage on the other directors, so this list keeps a share of the record.
	for Size(d.UnmanagedVIPs) > cluster.MaxValue/4 && Size(d) > cluster.MaxValue {
		d.UnmanagedVIPs = d.UnmanagedVIPs[:len(d.UnmanagedVIPs)*3/4]
	}
	for len(d.Unchecked) > 0 && Size(d) > cluster.MaxValue {
		d.Unchecked = shortened(d.Unchecked)
	}
	for len(d.Services)+len(d.PortLists) > 0 && Size(d) > cluster.MaxValue {
		d.Services, d.PortLists = shortened(d.Services), shortened(d.PortLists)
	}
	if d.Tunnels != nil {
		d.Tunnels = new(*d.Tunnels)
		for t := d.Tunnels; len(t.Pending) > 0 && Size(d) > cluster.MaxValue; {
			t.Pending = t.Pending[:len(t.Pending)*3/4]
		}
	}
	if d.Routing != nil && Size(d) > cluster.MaxValue {
		d.Routing.RouterVIPs = nil
	}
	if d.Routing != nil && Size(d) > cluster.MaxValue {
		d.Routing.Order = compactOrder(order, cluster.MaxValue-Size(d)+Size(d.Routing.Order))
	}
	for len(d.UnmanagedVIPs) > 0 && Size(d) > cluster.MaxValue {
		d.UnmanagedVIPs = d.UnmanagedVIPs[:len(d.UnmanagedVIPs)*3/4]
	}
	return &d
}

// clipErrors truncates the messages that can list VIPs or services. It copies the maps and the Routing that contain them.
func (d *Director) clipErrors() {
	clip := func(s string) string { return phrase.Clip(s, maxErrorBytes) }
	d.Spec.Error, d.TableError = clip(d.Spec.Error), clip(d.TableError)
	unfit, ineligible := make(map[string]string), make(map[string]Ineligibility)
	for group, text := range d.Unfit {
		unfit[group] = clip(text)
	}
	for group, x := range d.Ineligible {
		ineligible[group] = Ineligibility{x.Code, clip(x.Text)}
	}
	d.Unfit, d.Ineligible = unfit, ineligible
	if d.Routing != nil {
		d.Routing = new(*d.Routing)
		d.Routing.Behind, d.Routing.Error = clip(d.Routing.Behind), clip(d.Routing.Error)
	}
}

// shortened returns the first three quarters of each list.
func shortened[T any](lists map[string][]T) map[string][]T {
	out := make(map[string][]T)
	for pool, list := range lists {
		if n := len(list) * 3 / 4; n > 0 {
			out[pool] = list[:n]
		}
	}
	return out
}
