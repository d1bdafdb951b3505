package lab

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/topology"
)

// maxChanges is the maximum number of changes in a ledger.
const maxChanges = 1 << 18

// change is an entry of a ledger: an address if addr is valid, otherwise a cable.
type change struct {
	at     time.Duration
	host   string
	link   int    // index of the address's interface
	ifname string // of the cable; "" for an address on an interface without a cable, and for all cables
	addr   netip.Addr
	on     bool // the host has the address, or the cable is connected
	power  bool // the host was switched on or off: without power it has no addresses
}

// ledger records which host had which address on an interface other than loopback, and the state of all cables.
type ledger struct {
	cables map[string]int // number of cables per host

	mu      sync.Mutex // guards the following fields
	changes []change
	err     error // some changes may be missing
}

func (l *ledger) add(c change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.changes) == maxChanges {
		l.err = fmt.Errorf("more than %d changes", maxChanges)
		return
	}
	c.at = probe.Now()
	l.changes = append(l.changes, c)
}

// address records an event from the kernel.
func (l *ledger) address(c topology.AddressChange, err error) {
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.err = err
		return
	}
	l.add(change{host: c.Host, link: c.Link, ifname: c.Interface, addr: c.Addr, on: c.Has})
}

// holding is the result of a ledger for an address: the reachable hosts that had it.
type holding struct {
	overlap     time.Duration // total time in which several hosts had it
	overlapFrom time.Duration // start of the first overlap
	gap         time.Duration // longest time in which no host had it
	hosts       []string      // all hosts that had it
	last        []string      // hosts that had it at the end
}

// holding returns the holders of an address in a window.
func (l *ledger) holding(addr netip.Addr, w probe.Window) (holding, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return holding{}, fmt.Errorf("the holders of %s are not known exactly: %w", addr, l.err)
	}
	return holders(l.changes, l.cables, addr, w), nil
}

// holders evaluates the changes, which are sorted by time.
func holders(changes []change, cables map[string]int, addr netip.Addr, w probe.Window) holding {
	type state struct {
		on  map[int]string  // interfaces with the address, and their cables
		cut map[string]bool // by interface
	}
	states := map[string]*state{}
	has := func(host string, s *state) bool {
		for _, ifname := range s.on {
			cut := s.cut[ifname]
			if ifname == "" { // without its own cable, it is reachable through any of them
				cut = true
				for i := range cables[host] {
					cut = cut && s.cut[fmt.Sprintf("eth%d", i)]
				}
			}
			if !cut {
				return true
			}
		}
		return false
	}
	var out holding
	now := func() []string {
		var hosts []string
		for h, s := range states {
			if has(h, s) {
				hosts = append(hosts, h)
			}
		}
		slices.Sort(hosts)
		return hosts
	}
	last, from, empty := []string(nil), w.From, time.Duration(0)
	segment := func(to time.Duration) { // last has been valid since from
		to = min(to, w.To)
		if to <= from {
			return
		}
		for _, h := range last {
			if !slices.Contains(out.hosts, h) {
				out.hosts = append(out.hosts, h)
			}
		}
		if len(last) > 1 {
			if out.overlap == 0 {
				out.overlapFrom = from
			}
			out.overlap += to - from
		}
		if empty += to - from; len(last) > 0 {
			empty = 0
		}
		out.gap = max(out.gap, empty)
		from = to
	}
	for _, c := range changes {
		if c.at > w.To {
			break
		}
		if c.addr.IsValid() && c.addr != addr {
			continue
		}
		segment(c.at)
		s := states[c.host]
		if s == nil {
			s = &state{map[int]string{}, map[string]bool{}}
			states[c.host] = s
		}
		switch {
		case c.addr.IsValid() && c.on:
			s.on[c.link] = c.ifname
		case c.addr.IsValid():
			delete(s.on, c.link)
		default:
			if c.power {
				clear(s.on)
			}
			for i := range cables[c.host] {
				if name := fmt.Sprintf("eth%d", i); c.ifname == "" || c.ifname == name {
					s.cut[name] = !c.on
				}
			}
		}
		last = now()
	}
	segment(w.To)
	slices.Sort(out.hosts)
	out.last = last
	return out
}

type rawHolders struct {
	Address           conf.Value `yaml:"address"`
	Since             conf.Value `yaml:"since"`
	Hosts             conf.List  `yaml:"hosts"`
	MaxOverlap        conf.Value `yaml:"max_overlap"`
	MaxGap            conf.Value `yaml:"max_gap"`
	MaxAddressOverlap conf.Value `yaml:"max_address_overlap"`
}

// checkHolders limits the time in which several hosts, or none, answer for an address. The addresses on the interfaces are reported as well,
// but only limited on request: an address that no host can reach does no harm.
type checkHolders struct {
	addr                  netip.Addr
	since                 string
	hosts                 []string // allowed holders; empty: any
	probes                []string
	overlap, gap, address time.Duration // upper limits
	words                 []string
}

// claimants returns the probes that send requests for an address.
func (b *builder) claimants(addr netip.Addr) []string {
	var out []string
	for _, h := range b.Hosts {
		for _, p := range h.Run {
			if p.Probe != nil && p.Probe.Kind == "arp" && p.Probe.Address == addr {
				out = append(out, p.Ref())
			}
		}
	}
	return out
}

// watched reads an address for which at least one probe sends requests.
func (b *builder) watched(r *conf.Reader, v conf.Value, pos conf.Pos) (netip.Addr, []string) {
	r.Required(v, "address", pos)
	addr := r.Addr(v, "address")
	probes := b.claimants(addr)
	if addr.IsValid() && len(probes) == 0 {
		r.Errorf(v.Pos, "address", "no probe of kind arp sends requests for %s, which is required to detect several answers", addr)
	}
	return addr, probes
}

func (b *builder) holders(r *conf.Reader, c conf.At[rawHolders]) Check {
	out := checkHolders{since: b.since(r, c.V.Since)}
	out.addr, out.probes = b.watched(r, c.V.Address, c.Pos)
	for _, v := range c.V.Hosts {
		out.hosts = append(out.hosts, b.knownHost(r, v, "hosts", v.Pos))
	}
	bound := func(v conf.Value, field, words string) time.Duration {
		if v.Set {
			out.words = append(out.words, words+v.Text)
		}
		return r.Duration(v, field, 0, maxTime, math.MaxInt64)
	}
	out.overlap = bound(c.V.MaxOverlap, "max_overlap", "answered by several for at most ")
	out.gap = bound(c.V.MaxGap, "max_gap", "unanswered for at most ")
	out.address = bound(c.V.MaxAddressOverlap, "max_address_overlap", "on several hosts for at most ")
	if len(out.hosts) > 0 {
		out.words = append(out.words, "only by "+strings.Join(out.hosts, ", "))
	}
	if len(out.words) == 0 {
		r.Errorf(c.Pos, "", "is empty: requires at least one of max_overlap, max_gap, max_address_overlap, hosts")
	}
	return out
}

func (c checkHolders) describe() string {
	return c.addr.String() + ": " + strings.Join(c.words, ", ") + suffix(" since ", c.since)
}

func (c checkHolders) check(_ context.Context, r *run) (string, bool) {
	got, err := r.holders(c.addr, c.probes, r.window(c.since))
	if err != nil {
		return err.Error(), false
	}
	ok := got.Overlap <= c.overlap && got.Silence <= c.gap && got.AddressOverlap <= c.address
	for _, h := range got.Hosts {
		ok = ok && (len(c.hosts) == 0 || slices.Contains(c.hosts, h))
	}
	return got.String(), ok
}

// HoldersReport is the result for the holders of an address.
type HoldersReport struct {
	Address netip.Addr `json:"address"`
	Hosts   []string   `json:"hosts"` // reachable hosts that answered or had the address
	// Overlap is the time in which more than one host answered. Its resolution is Coarsest, the longest time between two requests.
	Overlap  time.Duration `json:"overlap"`
	Several  int           `json:"several"`
	Requests int           `json:"requests"`
	Changes  int           `json:"changes"` // number of changes of the answering host
	Silence  time.Duration `json:"silence"` // longest time without an answer
	Coarsest time.Duration `json:"coarsest"`
	// AddressOverlap is the time in which more than one host had the address on an interface with a connected cable. Such a host does not
	// necessarily answer.
	AddressOverlap time.Duration `json:"address_overlap"`
}

func (h HoldersReport) String() string {
	who := "no host"
	if len(h.Hosts) > 0 {
		who = strings.Join(h.Hosts, ", ")
	}
	return fmt.Sprintf("%s; several answered for %s (%d of %d requests, at most %s apart), none for %s; on the interfaces of several for %s",
		who, round(h.Overlap), h.Several, h.Requests, round(h.Coarsest), round(h.Silence), round(h.AddressOverlap))
}

var errNotAsked = errors.New("no requests were sent: the probe is not running")

// holders combines the results of the probes for an address with the ledger; with several probes, the worst result counts.
func (r *run) holders(addr netip.Addr, probes []string, w probe.Window) (HoldersReport, error) {
	out := HoldersReport{Address: addr}
	hosts := map[string]bool{}
	for _, ref := range probes {
		c := r.procs[ref].series.Claims(w)
		if c.Requests == 0 {
			continue
		}
		for mac := range c.ByMAC {
			hosts[r.owner(mac)] = true
		}
		if c.Several > out.Several || out.Requests == 0 {
			out.Overlap, out.Several = c.Overlap, c.Several
		}
		out.Requests += c.Requests
		out.Changes = max(out.Changes, c.Changes)
		out.Silence, out.Coarsest = max(out.Silence, c.Silence), max(out.Coarsest, c.Coarsest)
	}
	if out.Requests == 0 {
		return out, errNotAsked
	}
	had, err := r.ledger.holding(addr, w)
	if err != nil {
		return out, err
	}
	out.AddressOverlap = had.overlap
	for _, h := range had.hosts {
		hosts[h] = true
	}
	for h := range hosts {
		out.Hosts = append(out.Hosts, h)
	}
	slices.Sort(out.Hosts)
	return out, nil
}
