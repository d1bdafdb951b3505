package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/internal/conf/keyring"
)

// Limits.
const (
	DefaultPort = 7946

	MaxName    = 63 // bytes
	MaxLabel   = memberlist.LabelMaxSize
	MaxVersion = 64  // bytes
	MaxMeta    = 400 // bytes; memberlist permits 512, which also contain role, start and version
	MaxSeeds   = 64

	// MaxDatagram limits a message of Send, including the header of the envelope (20 bytes and both names). With a label of up to 90 bytes
	// and encryption, such a message fits into an Ethernet frame. With longer labels, the largest messages are fragmented by IP.
	MaxDatagram = 1300
	// MaxMessage limits the payload of SendReliable, of a request and of a reply. memberlist silently drops messages larger
	// than 20 MiB.
	MaxMessage = 16 << 20

	// ReservedKind is the first kind that Handle and HandleRequest reject.
	ReservedKind = 0xf0
)

// Role is the role of a node in the cluster.
type Role uint8

const (
	Director Role = iota + 1
	RealServer
	Witness // only votes
)

func (r Role) String() string {
	switch r {
	case Director:
		return "director"
	case RealServer:
		return "realserver"
	case Witness:
		return "witness"
	}
	return "role " + strconv.Itoa(int(r))
}

// Timing configures how fast membership changes are detected and distributed. Zero fields use the values of DefaultTiming.
type Timing struct {
	// A failed member is detected after about ProbeInterval * (1 + SuspicionMult * max(1, log10 n)), or twice that if few members confirm
	// the failure.
	ProbeInterval time.Duration
	ProbeTimeout  time.Duration // of one probe, less than ProbeInterval
	SuspicionMult int

	// GossipInterval is the interval for forwarding messages. Own records are sent immediately.
	GossipInterval   time.Duration
	PushPullInterval time.Duration // interval of full state exchanges with one member; longer above 32 members

	// ReconnectInterval is the interval at which the node tries to reach seeds that are not alive, and one of the failed members.
	ReconnectInterval time.Duration
	// GossipToTheDeadTime is how long messages are still sent to a failed member; memberlist then forgets it.
	GossipToTheDeadTime time.Duration
	// DeadNodeReclaimTime is the time after which the name of a failed member may be used from another address.
	DeadNodeReclaimTime time.Duration

	StreamTimeout time.Duration // for connecting, and for an exchange
	LeaveTimeout  time.Duration // for announcing the departure
}

// DefaultTiming returns settings that suit any network; a failed member is detected after about two seconds.
func DefaultTiming() Timing {
	return Timing{
		ProbeInterval: 500 * time.Millisecond, ProbeTimeout: 250 * time.Millisecond, SuspicionMult: 3,
		GossipInterval: 300 * time.Millisecond, PushPullInterval: 5 * time.Second,
		ReconnectInterval: 3 * time.Second, GossipToTheDeadTime: 30 * time.Second, DeadNodeReclaimTime: 10 * time.Second,
		StreamTimeout: 10 * time.Second, LeaveTimeout: time.Second,
	}
}

// QuietTiming returns settings for nodes that exist in large numbers, such as real servers. They cost half as much as DefaultTiming.
// Directors probe more often and thus detect the failures of such nodes.
func QuietTiming() Timing {
	t := DefaultTiming()
	t.ProbeInterval, t.ProbeTimeout, t.PushPullInterval = 2*time.Second, time.Second, 15*time.Second
	return t
}

// Options configures a node.
type Options struct {
	Name  string // unique in the cluster; ValidName
	Role  Role
	Label string // of the cluster, 0 to MaxLabel bytes: nodes with other labels belong to other clusters

	Bind      netip.AddrPort // TCP and UDP; port 0 selects a free one. The zero value means every IPv4 address and DefaultPort.
	Advertise netip.AddrPort // where others reach this node; zero: Bind, which must be a single address then

	// Keys has one or two keys of 16, 24 or 32 bytes; the first one encrypts. If it is empty, KeyFile is read.
	Keys [][]byte
	// KeyFile is read if Keys is empty, and written when the keys of the cluster change.
	KeyFile  string
	Insecure bool // no keys: traffic is not encrypted, and every host that reaches the port can be a member

	Seeds   []string // "address", "host", or either with ":port"; at most MaxSeeds; the address of this node is ignored
	Meta    []byte   // at most MaxMeta bytes, seen in Member.Meta
	Version string   // of the product, at most MaxVersion bytes, seen in Member.Version
	Timing  Timing

	// RememberFor is how long members that failed or left remain in Members, and their records in Records; default 72 h.
	RememberFor time.Duration
	// Remember limits the number of these members; default 1,000. Those that have been gone longest are forgotten first.
	Remember int

	Log      *slog.Logger          // nil: no log
	Registry prometheus.Registerer // nil: metrics are counted but not exported

	// Transport, if not nil, replaces the sockets. Package clustertest implements one in memory.
	Transport memberlist.Transport

	// RoleName returns the role of a member for the log; nil uses [Role.String].
	RoleName func(*Member) string

	// Ignore, if not nil, selects members that this node ignores. Simulations use it to run a large cluster on one host, which would
	// otherwise need the CPUs of many hosts.
	Ignore func(name string) bool

	now func() time.Time
}

// NameRule describes the names that ValidName accepts.
const NameRule = "1 to 63 of a-z, 0-9, - and ., not beginning or ending with - or ."

// ValidName reports whether s can be the name of a node.
func ValidName(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter, digit, separator := 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '-' || c == '.'
		inner := i > 0 && i < len(s)-1
		if alphanumeric := letter || digit; !alphanumeric && (!separator || !inner) {
			return false
		}
	}
	return s != "" && len(s) <= MaxName
}

func orDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

// check sets defaults and validates the options.
func (o *Options) check() error {
	var errs []error
	bad := func(format string, a ...any) { errs = append(errs, fmt.Errorf(format, a...)) }
	if !ValidName(o.Name) {
		bad("name %q must be %s", o.Name, NameRule)
	}
	if o.Role < Director || o.Role > Witness {
		bad("role (%d) must be %d to %d", o.Role, Director, Witness)
	}
	if n := len(o.Label); n > MaxLabel {
		bad("label has %d bytes, which exceeds the limit of %d", n, MaxLabel)
	}
	if n := len(o.Version); n > MaxVersion {
		bad("version has %d bytes, which exceeds the limit of %d", n, MaxVersion)
	}
	if n := len(o.Meta); n > MaxMeta {
		bad("meta has %d bytes, which exceeds the limit of %d", n, MaxMeta)
	}
	if n := len(o.Seeds); n > MaxSeeds {
		bad("%d seeds exceed the limit of %d", n, MaxSeeds)
	}
	for _, s := range o.Seeds {
		if _, _, err := splitSeed(s); err != nil {
			bad("seed %q: %w", s, err)
		}
	}
	orDefault(&o.Bind, netip.AddrPortFrom(netip.IPv4Unspecified(), DefaultPort))
	if !o.Bind.Addr().IsValid() || o.Bind.Addr().IsMulticast() {
		bad("bind address %s must be a host address", o.Bind)
	}
	o.Bind = netip.AddrPortFrom(o.Bind.Addr().Unmap(), o.Bind.Port())
	switch a := o.Advertise.Addr(); {
	case !a.IsValid() && o.Bind.Addr().IsUnspecified() && o.Transport == nil:
		bad("advertise address is required, because bind (%s) covers every address", o.Bind)
	case a.IsValid() && (a.IsUnspecified() || a.IsMulticast() || o.Advertise.Port() == 0):
		bad("advertise address %s must be a reachable host address with a port", o.Advertise)
	}
	if o.Advertise.IsValid() {
		o.Advertise = netip.AddrPortFrom(o.Advertise.Addr().Unmap(), o.Advertise.Port())
	}
	errs = append(errs, o.checkKeys()...)
	errs = append(errs, o.Timing.check()...)
	orDefault(&o.RememberFor, 72*time.Hour)
	orDefault(&o.Remember, 1000)
	if o.RememberFor < 0 || o.Remember < 0 {
		bad("remember: %d for %s, must not be negative", o.Remember, o.RememberFor)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Registry == nil {
		o.Registry = prometheus.NewRegistry()
	}
	if o.now == nil {
		o.now = time.Now
	}
	return errors.Join(errs...)
}

func (o *Options) checkKeys() (errs []error) {
	if o.Insecure {
		if len(o.Keys) > 0 || o.KeyFile != "" {
			errs = append(errs, errors.New("insecure and keys are mutually exclusive"))
		}
		return errs
	}
	if len(o.Keys) == 0 && o.KeyFile != "" {
		keys, err := keyring.ReadFile(o.KeyFile)
		if err != nil {
			return []error{err}
		}
		o.Keys = keys
	}
	if len(o.Keys) == 0 {
		return []error{errors.New("a key is required, unless insecure is set")}
	}
	if err := keyring.CheckAll(o.Keys); err != nil {
		errs = append(errs, err)
	}
	return errs
}

func (t *Timing) check() (errs []error) {
	d := DefaultTiming()
	orDefault(&t.ProbeInterval, d.ProbeInterval)
	orDefault(&t.ProbeTimeout, min(d.ProbeTimeout, t.ProbeInterval/2))
	orDefault(&t.SuspicionMult, d.SuspicionMult)
	orDefault(&t.GossipInterval, d.GossipInterval)
	orDefault(&t.PushPullInterval, d.PushPullInterval)
	orDefault(&t.ReconnectInterval, d.ReconnectInterval)
	orDefault(&t.GossipToTheDeadTime, d.GossipToTheDeadTime)
	orDefault(&t.DeadNodeReclaimTime, d.DeadNodeReclaimTime)
	orDefault(&t.StreamTimeout, d.StreamTimeout)
	orDefault(&t.LeaveTimeout, d.LeaveTimeout)
	for _, x := range []struct {
		name     string
		v        time.Duration
		min, max time.Duration
	}{
		{"probe interval", t.ProbeInterval, 10 * time.Millisecond, time.Minute},
		{"probe timeout", t.ProbeTimeout, 5 * time.Millisecond, t.ProbeInterval},
		{"gossip interval", t.GossipInterval, 5 * time.Millisecond, 10 * time.Second},
		{"push/pull interval", t.PushPullInterval, 50 * time.Millisecond, time.Hour},
		{"reconnect interval", t.ReconnectInterval, 50 * time.Millisecond, time.Hour},
		{"gossip-to-the-dead time", t.GossipToTheDeadTime, 10 * time.Millisecond, 24 * time.Hour},
		{"reclaim time", t.DeadNodeReclaimTime, 10 * time.Millisecond, 24 * time.Hour},
		{"stream timeout", t.StreamTimeout, 100 * time.Millisecond, time.Minute},
		{"leave timeout", t.LeaveTimeout, 10 * time.Millisecond, time.Minute},
	} {
		if x.v < x.min || x.v > x.max {
			errs = append(errs, fmt.Errorf("timing: %s (%s) must be between %s and %s", x.name, x.v, x.min, x.max))
		}
	}
	if t.SuspicionMult < 1 || t.SuspicionMult > 20 {
		errs = append(errs, fmt.Errorf("timing: suspicion multiplier (%d) must be between 1 and 20", t.SuspicionMult))
	}
	return errs
}

// splitSeed splits "host", "host:port", "address" or "[address]:port".
func splitSeed(s string) (host string, port uint16, err error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return a.String(), DefaultPort, nil
	}
	host, p, err := net.SplitHostPort(s)
	if err != nil {
		if strings.Contains(s, ":") {
			return "", 0, errors.New("must be a host or an address, optionally with a port")
		}
		host, p = s, strconv.Itoa(DefaultPort)
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil || n == 0 {
		return "", 0, fmt.Errorf("port %q must be 1 to 65535", p)
	}
	if host == "" || strings.ContainsAny(host, "/ ") {
		return "", 0, errors.New("must be a host or an address, optionally with a port")
	}
	return host, uint16(n), nil
}
