// Package arpclaims finds the hosts that claim an address on a link.
package arpclaims

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

const (
	// Limits for finding the name of a host that answers.
	arpMaxHosts    = 1024
	arpHostsAtOnce = 32
	arpHostWait    = 500 * time.Millisecond
	arpHostAsk     = 150 * time.Millisecond
)

// ParseHosts reads addresses and prefixes.
func ParseHosts(list []string) ([]netip.Addr, error) {
	var out []netip.Addr
	add := func(a netip.Addr) error {
		if len(out) == arpMaxHosts {
			return fmt.Errorf("--hosts names more than %d addresses", arpMaxHosts)
		}
		out = append(out, a.Unmap())
		return nil
	}
	for _, s := range list {
		if p, err := netip.ParsePrefix(s); err == nil {
			p = p.Masked()
			for a := p.Addr(); a.IsValid() && p.Contains(a); a = a.Next() {
				if err := add(a); err != nil {
					return nil, err
				}
			}
			continue
		}
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" {
			return nil, fmt.Errorf("--hosts: %q is neither an address nor a prefix", s)
		}
		if err := add(a); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Report is the result of drover arp.
type Report struct {
	VIP       netip.Addr  `json:"address"`
	Interface string      `json:"interface"`
	Source    *netip.Addr `json:"source,omitempty"` // source address of the requests
	Questions int         `json:"questions"`
	Seconds   float64     `json:"seconds"`
	Claimants []claimant  `json:"claimants"`
	Truncated bool        `json:"truncated,omitempty"`
	Elsewhere []string    `json:"also_on_this_host,omitempty"` // other interfaces of this host that have the VIP
}

// name adds the other addresses of the claimants: from the kernel's neighbour table, and for MACs that are not in it, by resolving the given hosts.
func (r *Report) name(ctx context.Context, hosts []netip.Addr) error {
	ifi, err := net.InterfaceByName(r.Interface)
	if err != nil {
		return err
	}
	neighbours, err := dump.All(func() ([]netlink.Neigh, error) { return netlink.NeighList(ifi.Index, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("failed to list the neighbours on %s: %w", r.Interface, err)
	}
	for _, n := range neighbours {
		if a, ok := netip.AddrFromSlice(n.IP); ok && n.State&(netlink.NUD_FAILED|netlink.NUD_INCOMPLETE) == 0 {
			r.also(n.HardwareAddr, a.Unmap())
		}
	}
	nameless := func(c claimant) bool { return !c.ThisHost && len(c.Addresses) == 0 }
	if !slices.ContainsFunc(r.Claimants, nameless) {
		return nil
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var errs []error
	slots := make(chan struct{}, arpHostsAtOnce)
	for _, h := range hosts {
		if h == r.VIP || h.IsUnspecified() || h.IsMulticast() || h.IsLoopback() {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			hostCtx, cancel := context.WithCancel(ctx)
			defer cancel()
			p := arp.Prober{Interval: arpHostAsk, Notify: func(frame.MAC, frame.Kind, time.Duration) { cancel() }}
			res, err := p.Probe(hostCtx, r.Interface, h, arpHostWait)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			}
			for _, a := range res.Answers {
				r.also(a.MAC[:], h)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// also records that the host with mac also has addr.
func (r *Report) also(mac net.HardwareAddr, addr netip.Addr) {
	for i := range r.Claimants {
		c := &r.Claimants[i]
		if addr != r.VIP && slices.Equal(c.MAC[:], mac) && !slices.Contains(c.Addresses, addr) {
			c.Addresses = append(c.Addresses, addr)
			slices.SortFunc(c.Addresses, netip.Addr.Compare)
		}
	}
}

// verdict summarises the report in one line.
func (r *Report) verdict() string {
	switch n := len(r.Claimants); n {
	case 0:
		return fmt.Sprintf("no host answers for %s on %s: clients there cannot reach it", r.VIP, r.Interface)
	case 1:
		return fmt.Sprintf("1 host answers for %s on %s", r.VIP, r.Interface)
	default:
		return fmt.Sprintf("%d hosts answer for %s on %s: clients will reach either", n, r.VIP, r.Interface)
	}
}

func (r *Report) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(r)
}

func (r *Report) WriteTable(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if len(r.Claimants) > 0 {
		fmt.Fprintln(w, "MAC\tFIRST\tCOUNT\tHOST")
	}
	for _, c := range r.Claimants {
		host := "unknown (name candidates with --hosts)"
		if len(c.Addresses) > 0 {
			names := make([]string, len(c.Addresses))
			for i, a := range c.Addresses {
				names[i] = a.String()
			}
			host = "also " + strings.Join(names, ", ")
		}
		if c.ThisHost {
			fmt.Fprintf(w, "%s\t-\t-\tthis host, %s\n", c.MAC, host)
			continue
		}
		if c.Unasked > 0 {
			host += fmt.Sprintf("; %d of %d unasked", c.Unasked, c.Count)
		}
		fmt.Fprintf(w, "%s\t%.1fms\t%d\t%s\n", c.MAC, c.FirstMS, c.Count, host)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if r.Truncated {
		fmt.Fprintf(out, "more than %d hosts answered; only the first are listed\n", arp.MaxAnswers)
	}
	for _, dev := range r.Elsewhere {
		fmt.Fprintf(out, "this host has it on %s\n", dev)
	}
	_, err := fmt.Fprintln(out, r.verdict())
	return err
}

// claimant is a host that claims the VIP.
type claimant struct {
	MAC       frame.MAC    `json:"mac"`
	ThisHost  bool         `json:"this_host,omitempty"` // it has the VIP on the interface itself, and was not queried
	FirstMS   float64      `json:"first_ms"`            // after the first request
	LastMS    float64      `json:"last_ms"`
	Count     int          `json:"count"`
	Unasked   int          `json:"unasked"`   // how many of these were unsolicited, such as announcements
	Addresses []netip.Addr `json:"addresses"` // other addresses of the host
}

func ms(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond)) / float64(time.Millisecond)
}

// Find sends requests for vip, and identifies the hosts that answer.
func Find(ctx context.Context, vip netip.Addr, iface string, p arp.Prober, wait time.Duration, hosts []netip.Addr) (*Report, error) {
	mine, err := devicesWith(vip)
	if err != nil {
		return nil, err
	}
	if iface == "" {
		if iface, err = interfaceFor(vip, mine); err != nil {
			return nil, err
		}
	}
	res, err := p.Probe(ctx, iface, vip, wait)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	r := &Report{VIP: vip, Interface: iface, Questions: res.Asked, Seconds: wait.Seconds(), Truncated: res.More, Claimants: []claimant{}}
	if res.Source.IsValid() {
		r.Source = &res.Source
	}
	for _, dev := range mine {
		if dev != iface {
			r.Elsewhere = append(r.Elsewhere, dev)
			continue
		}
		ifi, err := net.InterfaceByName(dev)
		if err != nil {
			return nil, err
		}
		mac, _ := frame.MACFrom(ifi.HardwareAddr)
		r.Claimants = append(r.Claimants, claimant{MAC: mac, ThisHost: true, Addresses: ownAddresses(ifi, vip)})
	}
	for _, a := range res.Answers {
		r.Claimants = append(r.Claimants, claimant{MAC: a.MAC, FirstMS: ms(a.First), LastMS: ms(a.Last), Count: a.Count, Unasked: a.Unasked, Addresses: []netip.Addr{}})
	}
	return r, r.name(ctx, hosts)
}

// devicesWith returns the interfaces of this host that have an address.
func devicesWith(addr netip.Addr) ([]string, error) {
	ifs, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var out []string
	for _, i := range ifs {
		addrs, err := hostaddr.Of(&i)
		if err != nil {
			return nil, fmt.Errorf("failed to list the addresses of %s: %w", i.Name, err)
		}
		if hostaddr.Has(addrs, addr.Unmap().WithZone("")) {
			out = append(out, i.Name)
		}
	}
	return out, nil
}

func ownAddresses(ifi *net.Interface, except netip.Addr) []netip.Addr {
	out := []netip.Addr{}
	addrs, _ := hostaddr.Of(ifi)
	for _, p := range addrs {
		if p.Addr() != except {
			out = append(out, p.Addr())
		}
	}
	return out
}

// interfaceFor returns the interface on which to send requests for vip.
func interfaceFor(vip netip.Addr, mine []string) (string, error) {
	for _, dev := range mine {
		if ifi, err := net.InterfaceByName(dev); err == nil {
			if _, ok := frame.Ethernet(ifi); ok {
				return dev, nil
			}
		}
	}
	if len(mine) > 0 {
		// The VIP is local and therefore routed to lo: use the interface whose subnet contains it.
		ifs, err := net.Interfaces()
		if err != nil {
			return "", err
		}
		for _, i := range ifs {
			if _, ok := frame.Ethernet(&i); !ok {
				continue
			}
			if addrs, _ := hostaddr.Of(&i); slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return p.Contains(vip) }) {
				return i.Name, nil
			}
		}
		return "", fmt.Errorf("this host has %s itself, on %s: choose the link to query with -i", vip, strings.Join(mine, ", "))
	}
	hop, err := hostaddr.NextHop(nil, vip, netip.Addr{})
	if errors.Is(err, unix.ENETUNREACH) {
		return "", fmt.Errorf("this host has no route to %s: choose the link to query with -i", vip)
	}
	if err != nil {
		return "", fmt.Errorf("failed to look up the route to %s: %w", vip, err)
	}
	if !hop.Direct(vip) {
		return "", fmt.Errorf("%s is reached through the router %s, so its hosts are on another link: "+
			"run this there, or choose the link to query with -i", vip, hop.Gateway)
	}
	ifi, err := net.InterfaceByIndex(hop.Link)
	if err != nil {
		return "", fmt.Errorf("failed to find interface %d, to which %s is routed: %w", hop.Link, vip, err)
	}
	return ifi.Name, nil
}
