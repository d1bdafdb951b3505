// Package bgpconf reads the `bgp:` mapping of a director's file, which configures the routers to which anycast VIPs are advertised.
//
// It has no side effects: it takes values, and reports errors with line and column. Package speaker manages the sessions.
package bgpconf

import (
	"fmt"
	"math"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// Limits and defaults.
const (
	DefaultSocket = "/run/drover/speaker.sock"
	DefaultPort   = 179 // RFC 4271, section 8.2.1

	// DefaultBFD detects a lost host within 0.9 s, as three consecutive packets must be missing. Shorter intervals take directors out of service that are only busy.
	DefaultBFD      = 300 * time.Millisecond
	DefaultHoldTime = 9 * time.Second
	// DefaultConnectRetry is the interval between attempts to connect to a router without a session. With shorter intervals, an unreachable router
	// cannot be distinguished from one that refuses to answer.
	DefaultConnectRetry = 5 * time.Second
	// DefaultRestart is how long routers keep the routes of a speaker that has disappeared.
	DefaultRestart = 30 * time.Second
	// MaxRestart is less than the time for which an address stays on a host without a running director.
	MaxRestart = 40 * time.Second

	maxPeers       = 32
	maxCommunities = 32
	maxInterface   = 15  // bytes, IFNAMSIZ less its final zero
	maxSocket      = 107 // bytes, sun_path less its final zero
)

// Options are the settings of one director.
type Options struct {
	AS       uint32
	RouterID netip.Addr // IPv4; invalid: derived from an address of the director
	Peers    []Peer
	// Communities are attached to each route; see [ParseCommunity].
	Communities []uint32
	HoldTime    time.Duration // whole seconds
	// ConnectRetry is the time between two attempts to connect to a router, in whole seconds.
	ConnectRetry time.Duration
	BFD          time.Duration // interval between packets; 0: no BFD
	Restart      time.Duration // whole seconds
	Socket       string        // of the speaker
	// LargeCommunities are the large communities of the `communities` setting.
	LargeCommunities Communities
	Advertisements   []Advertisement
	Aggregates       []Aggregate
}

// Peer is a router.
type Peer struct {
	Address      netip.Addr // with a zone if it is link-local; [Unnumbered] for an unnumbered one
	AS           uint32
	Port         uint16
	PasswordFile string        // "" for none (RFC 2385)
	Multihop     bool          // the router is not on a network of this host
	LocalAddress netip.Addr    // local address of the session; invalid: chosen by the routing table
	HoldTime     time.Duration // whole seconds; 0: the value in Options
	ConnectRetry time.Duration // whole seconds; 0: the value in Options
	BFD          time.Duration // interval between packets; 0: the value in Options; negative: no BFD
	Communities  Communities   // attached to the routes for this router, in addition to those in Options
	TTLSecurity  bool          // GTSM (RFC 5082): both ends send TTL 255, and drop packets with less
	DualStack    bool          // the router receives the VIPs of both address families
	NextHop      netip.Addr    // for VIPs of the other family; invalid: an address of the interface
}

// Unnumbered returns the placeholder address for the router on an interface, whose link-local address the speaker discovers.
func Unnumbered(link string) netip.Addr { return netip.MustParseAddr("fe80::").WithZone(link) }

// IsUnnumbered reports whether an address is such a placeholder.
func IsUnnumbered(a netip.Addr) bool {
	return a.Zone() != "" && a.WithZone("") == netip.MustParseAddr("fe80::")
}

// Name returns the router's name in the file: its address, or the interface of an unnumbered one.
func (p *Peer) Name() string {
	if IsUnnumbered(p.Address) {
		return p.Address.Zone()
	}
	return p.Address.String()
}

// Raw is the mapping as written, to embed in the raw struct of a file.
type Raw struct {
	AS             conf.Value                           `yaml:"as"`
	RouterID       conf.Value                           `yaml:"router_id"`
	Peers          conf.At[[]conf.At[rawPeer]]          `yaml:"peers"`
	Communities    conf.List                            `yaml:"communities"`
	Advertisements conf.At[[]conf.At[rawAdvertisement]] `yaml:"advertisements"`
	Aggregates     conf.At[[]conf.At[rawAggregate]]     `yaml:"aggregates"`
	HoldTime       conf.Value                           `yaml:"hold_time"`
	ConnectRetry   conf.Value                           `yaml:"connect_retry"`
	BFD            conf.Value                           `yaml:"bfd"`
	Restart        conf.Value                           `yaml:"graceful_restart"`
	Socket         conf.Value                           `yaml:"socket"`
}

type rawPeer struct {
	Address      conf.Value `yaml:"address"`
	AS           conf.Value `yaml:"as"`
	Port         conf.Value `yaml:"port"`
	PasswordFile conf.Value `yaml:"password_file"`
	Multihop     conf.Value `yaml:"multihop"`
	Interface    conf.Value `yaml:"interface"`
	LocalAddress conf.Value `yaml:"local_address"`
	HoldTime     conf.Value `yaml:"hold_time"`
	ConnectRetry conf.Value `yaml:"connect_retry"`
	BFD          conf.Value `yaml:"bfd"`
	Communities  conf.List  `yaml:"communities"`
	TTLSecurity  conf.Value `yaml:"ttl_security"`
	DualStack    conf.Value `yaml:"dual_stack"`
	NextHop      conf.Value `yaml:"next_hop"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// Read converts the mapping to Options; it returns nil if there is none. Errors are reported to r, the reader of the whole file; path is the location of that file.
func Read(r *conf.Reader, raw conf.At[Raw], path string) *Options {
	if !raw.Set {
		return nil
	}
	w, in := &raw.V, r.In("bgp")
	o := &Options{
		HoldTime:     in.WholeSeconds(w.HoldTime, "hold_time", 3*time.Second, time.Hour, DefaultHoldTime),
		Restart:      in.WholeSeconds(w.Restart, "graceful_restart", time.Second, MaxRestart, DefaultRestart),
		ConnectRetry: connectRetry(in, w.ConnectRetry, DefaultConnectRetry),
		BFD:          DefaultBFD,
		Socket:       in.String(w.Socket, DefaultSocket),
	}
	if in.Required(w.AS, "as", raw.Pos) {
		o.AS = as(in, w.AS)
	}
	o.BFD = max(bfd(in, w.BFD, DefaultBFD), 0)
	if w.RouterID.Set {
		if o.RouterID = in.Addr(w.RouterID, "router_id"); o.RouterID.IsValid() && (!o.RouterID.Is4() || o.RouterID.IsUnspecified()) {
			in.Errorf(w.RouterID.Pos, "router_id", "%s is not a router id: must have the form of an IPv4 address", o.RouterID)
		}
	}
	if s := o.Socket; !strings.HasPrefix(s, "/") || len(s) > maxSocket {
		in.Errorf(w.Socket.Pos, "socket", "%q is not an absolute path of at most %d bytes", s, maxSocket)
	}
	all := communities(in, w.Communities)
	o.Communities = all.Standard()
	for _, x := range all.Large() {
		o.LargeCommunities += Communities(fmt.Sprintf(" %d:%d:%d", x[0], x[1], x[2]))
	}
	o.LargeCommunities = Communities(strings.TrimSpace(string(o.LargeCommunities)))
	o.peers(in, w, raw.Pos, path)
	o.advertisements(in, w.Advertisements)
	o.aggregates(in, w.Aggregates)
	return o
}

func (o *Options) peers(r *conf.Reader, w *Raw, pos conf.Pos, path string) {
	if len(w.Peers.V) == 0 {
		if w.Peers.Pos != (conf.Pos{}) {
			pos = w.Peers.Pos
		}
		r.Errorf(pos, "peers", "is required: the routers, each with address and as")
		return
	}
	if n := len(w.Peers.V); n > maxPeers {
		r.Errorf(w.Peers.Pos, "peers", "%d are too many: must be at most %d", n, maxPeers)
		return
	}
	known := make(map[netip.Addr]int)
	for i, v := range w.Peers.V {
		in := r.In("peers[%d]", i)
		at, field := v.V.Address, "address"
		if v.V.Interface.Set {
			at, field = v.V.Interface, "interface"
		}
		if !v.V.Interface.Set && !in.Required(v.V.Address, "address", v.Pos) || !in.Required(v.V.AS, "as", v.Pos) {
			continue
		}
		p := peer(in, &v.V, path)
		if !p.Address.IsValid() {
			continue
		}
		if first, again := known[p.Address]; again {
			in.Errorf(at.Pos, field, "%s is already a peer in line %d", p.Name(), first)
			continue
		}
		known[p.Address] = at.Pos.Line
		o.Peers = append(o.Peers, p)
	}
}

// peer reads a router. Its address is invalid if the setting is.
func peer(r *conf.Reader, v *rawPeer, path string) Peer {
	p := Peer{AS: as(r, v.AS), Port: uint16(r.Int(v.Port, "port", 1, math.MaxUint16, DefaultPort)), PasswordFile: r.String(v.PasswordFile, ""),
		Multihop: r.Bool(v.Multihop, "multihop", false), TTLSecurity: r.Bool(v.TTLSecurity, "ttl_security", false), DualStack: r.Bool(v.DualStack, "dual_stack", false),
		Communities: communities(r, v.Communities), BFD: bfd(r, v.BFD, 0), HoldTime: r.WholeSeconds(v.HoldTime, "hold_time", 3*time.Second, time.Hour, 0),
		ConnectRetry: connectRetry(r, v.ConnectRetry, 0)}
	if v.PasswordFile.Set && p.PasswordFile == "" {
		r.Errorf(v.PasswordFile.Pos, "password_file", "is empty: must be the path of a file with the password")
	}
	r.RejectEmpty(v.Empty, "password_file", "ttl_security") // the session stays: only this router can be its other end
	if p.PasswordFile != "" && !filepath.IsAbs(p.PasswordFile) {
		p.PasswordFile = filepath.Join(filepath.Dir(path), p.PasswordFile)
	}
	if p.TTLSecurity && p.Multihop {
		r.Errorf(v.TTLSecurity.Pos, "ttl_security", "requires a router on a network of this host, and cannot be used with multihop")
	}
	p.address(r, v)
	return p
}

// address reads the addresses of both ends of the session.
func (p *Peer) address(r *conf.Reader, v *rawPeer) {
	switch {
	case v.Interface.Set && v.Address.Set:
		r.Errorf(v.Interface.Pos, "interface", "is for an unnumbered router, and cannot be used with address")
		return
	case v.Interface.Set && (v.Interface.Text == "" || len(v.Interface.Text) > maxInterface || strings.ContainsAny(v.Interface.Text, "/% \t")):
		r.Errorf(v.Interface.Pos, "interface", "%q is not the name of an interface, such as eth0", v.Interface.Text)
		return
	case v.Interface.Set && (p.Multihop || v.LocalAddress.Set):
		r.Errorf(v.Interface.Pos, "interface", "cannot be used with multihop or local_address: the session is between link-local addresses")
		return
	case v.Interface.Set:
		p.Address, p.DualStack = Unnumbered(v.Interface.Text), true
		return
	}
	p.Address = peerAddr(r, v.Address)
	if !p.Address.IsValid() {
		return
	}
	if v.LocalAddress.Set {
		if p.LocalAddress = r.Addr(v.LocalAddress, "local_address"); p.LocalAddress.IsValid() && p.LocalAddress.Is4() != p.Address.Is4() {
			r.Errorf(v.LocalAddress.Pos, "local_address", "%s is not in the address family of the router, %s", p.LocalAddress, p.Address)
		}
	}
	if v.NextHop.Set {
		p.NextHop = r.Addr(v.NextHop, "next_hop")
		if !p.DualStack {
			r.Errorf(v.NextHop.Pos, "next_hop", "is for VIPs of the other address family, which need dual_stack: true")
		} else if p.NextHop.IsValid() && p.NextHop.Is4() == p.Address.Is4() {
			r.Errorf(v.NextHop.Pos, "next_hop", "%s is in the address family of the router: must be an address of this host in the other one", p.NextHop)
		}
	}
}

// connectRetry reads the interval between attempts to connect.
func connectRetry(r *conf.Reader, v conf.Value, def time.Duration) time.Duration {
	return r.WholeSeconds(v, "connect_retry", 2*time.Second, 10*time.Minute, def)
}

// bfd reads the interval between BFD packets; it is negative if BFD is off.
func bfd(r *conf.Reader, v conf.Value, def time.Duration) time.Duration {
	if v.Text == "false" {
		return -1
	}
	return r.Duration(v, "bfd", 10*time.Millisecond, 10*time.Second, def)
}

// peerAddr reads the address of a router; a link-local one must include the interface, as in fe80::1%eth0.
func peerAddr(r *conf.Reader, v conf.Value) netip.Addr {
	if !strings.Contains(v.Text, "%") {
		a := r.Addr(v, "address")
		if a.IsLinkLocalUnicast() && a.Is6() {
			r.Errorf(v.Pos, "address", "%s is link-local: must name the interface, as in %s%%eth0", a, a)
			return netip.Addr{}
		}
		if a.IsValid() && (a.IsUnspecified() || a.IsMulticast()) {
			r.Errorf(v.Pos, "address", "%s is not a valid router address", a)
			return netip.Addr{}
		}
		return a
	}
	a, err := netip.ParseAddr(v.Text)
	if err != nil || !a.IsLinkLocalUnicast() {
		r.Errorf(v.Pos, "address", "%q is not a link-local address with an interface, as in fe80::1%%eth0", v.Text)
		return netip.Addr{}
	}
	return a
}

// as reads an AS number, also in the form 1.10 (RFC 5396).
func as(r *conf.Reader, v conf.Value) uint32 {
	high, low, dotted := strings.Cut(v.Text, ".")
	if dotted {
		h, err1 := strconv.ParseUint(high, 10, 16)
		l, err2 := strconv.ParseUint(low, 10, 16)
		if err1 == nil && err2 == nil && h<<16|l != 0 {
			return uint32(h<<16 | l)
		}
		r.Errorf(v.Pos, "as", "%q is not an AS number, such as 65001", v.Text)
		return 0
	}
	return uint32(r.Int(v, "as", 1, math.MaxUint32-1, 0))
}

// wellKnown lists the communities with a name (RFC 1997, RFC 3765, RFC 8326).
var wellKnown = map[string]uint32{
	"no-export": 0xffffff01, "no-advertise": 0xffffff02, "no-export-subconfed": 0xffffff03, "no-peer": 0xffffff04, "graceful-shutdown": 0xffff0000,
}

// ParseCommunity parses a community such as 65000:100 or no-export.
func ParseCommunity(s string) (uint32, bool) {
	if c, ok := wellKnown[s]; ok {
		return c, true
	}
	high, low, ok := strings.Cut(s, ":")
	h, err1 := strconv.ParseUint(high, 10, 16)
	l, err2 := strconv.ParseUint(low, 10, 16)
	return uint32(h<<16 | l), ok && err1 == nil && err2 == nil
}

// Equal reports whether o and p are equal; nil only equals nil.
func (o *Options) Equal(p *Options) bool {
	if o == nil || p == nil {
		return o == p
	}
	return o.AS == p.AS && o.RouterID == p.RouterID && slices.Equal(o.Peers, p.Peers) && slices.Equal(o.Communities, p.Communities) &&
		o.HoldTime == p.HoldTime && o.ConnectRetry == p.ConnectRetry && o.BFD == p.BFD && o.Restart == p.Restart && o.Socket == p.Socket &&
		o.LargeCommunities == p.LargeCommunities && equalAdvertisements(o.Advertisements, p.Advertisements) && slices.Equal(o.Aggregates, p.Aggregates)
}
