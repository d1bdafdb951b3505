// Package agentconf reads the file of a real server's agent. The agent and the doctor share it.
package agentconf

import (
	"net/netip"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// MaxVIPs is the maximum number of VIPs of a real server.
const MaxVIPs = 4096

// OnStop defines what happens to VIPs and settings on a clean stop.
type OnStop string

const (
	Release OnStop = "release" // remove VIPs and restore the original settings
	Keep    OnStop = "keep"    // leave everything in place; the next start adopts it
)

// DefaultDummy is the default name of the dummy interface.
const DefaultDummy = "drover"

// Loopback is the interface that always exists.
const Loopback = "lo"

// DefaultDrain is shorter than the time that service managers allow for a stop.
const DefaultDrain = 10 * time.Second

// Config is the configuration of a real server. Use [Load] to read one.
type Config struct {
	VIPs          []netip.Addr
	Device        string        // Loopback, or the name of the dummy interface that the agent creates
	CheckInterval time.Duration // 100 ms .. 1 h, default 5 s: time between checks of VIPs and settings
	OnStop        OnStop        // default Release

	// Cluster is nil for a standalone real server.
	Cluster *clusterconf.Options
	// Learn is set if the file has no VIPs: the directors of the cluster send those of Pool.
	Learn bool
	// Pool is the first pool to which the real server belongs; "" for a witness or a statically configured server.
	Pool string
	// Pools has all of them if there are several; see [Config.AllPools].
	Pools []string
	// Address is the destination of packets from the directors, by default the address in the cluster.
	Address netip.Addr
	Weight  uint32 // in the pool, 0 .. 65535, default 1
	// Drain is how long a member of a pool waits for its connections to end when it is stopped.
	Drain time.Duration // 0 .. 1 h, default 10 s
	// Load configures load measurement, for services with load-based weights; nil disables it.
	Load *LoadConfig
	// Tickets configures the web server that receives the pool's TLS session ticket keys; nil disables it.
	Tickets *TicketsConfig

	// SecondAddress is the address in the other family; if invalid, the agent finds one when the pool needs it.
	SecondAddress netip.Addr
	Tunnel        TunnelConfig
	// Tunnels are the tunnels to accept; nil until the directors of the cluster have announced them.
	Tunnels *Tunnels
	// PendingTunnels has the VIPs for which directors still use another path, so that they stay ready if a tunnel cannot be set up.
	PendingTunnels []netip.Addr
	// Unenforceable has the restrictions of the file that would not apply; see [conf.Reader.Unenforceable].
	Unenforceable conf.Errors
}

type rawConfig struct {
	VIPs          conf.At[[]conf.Value]    `yaml:"vips"`
	Device        conf.Value               `yaml:"device"`
	Dummy         conf.Value               `yaml:"dummy"`
	CheckInterval conf.Value               `yaml:"check_interval"`
	OnStop        conf.Value               `yaml:"on_stop"`
	Cluster       conf.At[clusterconf.Raw] `yaml:"cluster"`
	Pool          conf.At[conf.List]       `yaml:"pool"`
	Address       conf.List                `yaml:"address"`
	Weight        conf.Value               `yaml:"weight"`
	Drain         conf.Value               `yaml:"drain"`
	Load          conf.At[rawLoad]         `yaml:"load"`
	Tickets       conf.At[rawTickets]      `yaml:"tickets"`
	Tunnel        conf.At[rawTunnel]       `yaml:"tunnel"`
}

// Load reads the file at path. Invalid content results in an error of type [conf.Errors]. If the file has no address in the
// cluster, Load detects it; it stays invalid if that fails.
func Load(path string) (*Config, error) {
	var raw rawConfig
	r, err := conf.Load(path, &raw)
	if err != nil {
		return nil, err
	}
	c, err := validate(path, r, &raw)
	if err == nil && c.Cluster != nil && c.Cluster.DetectAddress() == nil && !c.Address.IsValid() {
		c.Address = c.Cluster.Address.Addr()
	}
	return c, err
}

// Parse is like Load for content in memory, and does not depend on this host; errors refer to it by name.
func Parse(name string, content []byte) (*Config, error) {
	var raw rawConfig
	r, err := conf.Parse(name, content, &raw)
	if err != nil {
		return nil, err
	}
	return validate(name, r, &raw)
}

func validate(name string, r *conf.Reader, raw *rawConfig) (*Config, error) {
	c := &Config{
		CheckInterval: r.Duration(raw.CheckInterval, "check_interval", 100*time.Millisecond, time.Hour, 5*time.Second),
		OnStop:        conf.OneOf(r, raw.OnStop, "on_stop", Release, Release, Keep),
	}
	switch conf.OneOf(r, raw.Device, "device", "lo", "lo", "dummy") {
	case "lo":
		c.Device = Loopback
		if raw.Dummy.Set {
			r.Errorf(raw.Dummy.Pos, "dummy", "has no effect without device: dummy")
		}
	case "dummy":
		c.Device = r.String(raw.Dummy, DefaultDummy)
		if !validName(c.Device) {
			r.Errorf(raw.Dummy.Pos, "dummy", "%q is not a valid interface name: 1 to 15 characters without spaces, slashes and colons, and not lo, all or default", c.Device)
		}
	}
	c.member(name, r, raw)
	vips := raw.VIPs.V
	if len(vips) == 0 && c.Cluster == nil {
		r.Errorf(conf.Pos{Line: 1, Column: 1}, "vips", "is required: a list of at least one address")
	}
	if len(vips) > MaxVIPs {
		r.Errorf(vips[MaxVIPs].Pos, "vips", "%d addresses exceed the limit of %d", len(vips), MaxVIPs)
	}
	seen := make(map[netip.Addr]conf.Pos, len(vips))
	for i, v := range vips {
		in := r.In("vips[%d]", i)
		if !in.Required(v, "", conf.Pos{}) {
			continue
		}
		if addr, bits, ok := strings.Cut(v.Text, "/"); ok {
			in.Errorf(v.Pos, "", "%q has a prefix length, but VIPs are always /32 or /128: write %s without /%s", v.Text, addr, bits)
			continue
		}
		a := in.Addr(v, "")
		why := ""
		switch {
		case !a.IsValid():
			continue
		case a.IsUnspecified():
			why = "is the unspecified address"
		case a.IsLoopback():
			why = "is a loopback address"
		case a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
			why = "is a multicast or broadcast address"
		case a.IsLinkLocalUnicast():
			why = "is a link-local address, which is not routed"
		}
		if why != "" {
			in.Errorf(v.Pos, "", "%s cannot be a VIP: it %s", a, why)
			continue
		}
		if first, twice := seen[a]; twice {
			in.Errorf(v.Pos, "", "%s is already listed in line %d", a, first.Line)
			continue
		}
		seen[a] = v.Pos
		c.VIPs = append(c.VIPs, a)
	}
	c.readTunnel(r, &raw.Tunnel)
	c.Unenforceable = r.Restrictions()
	if err := r.Err(); err != nil {
		return nil, err
	}
	return c, nil
}

// member reads the options for real servers in a cluster.
func (c *Config) member(name string, r *conf.Reader, raw *rawConfig) {
	c.Cluster = clusterconf.Read(r, raw.Cluster, clusterconf.RealServer, name)
	c.Weight = uint32(r.Int(raw.Weight, "weight", 0, 65535, 1))
	c.Drain = r.Duration(raw.Drain, "drain", 0, time.Hour, DefaultDrain)
	c.Load = readLoad(r, raw.Load)
	c.Tickets = readTickets(r, raw.Tickets)
	c.readPools(r, raw.Pool)
	switch {
	case raw.Pool.Set && !raw.Cluster.Set:
		r.Errorf(raw.Pool.Pos, "pool", "requires cluster")
	case raw.Weight.Set && !raw.Pool.Set:
		r.Errorf(raw.Weight.Pos, "weight", "requires pool")
	case raw.Drain.Set && !raw.Pool.Set:
		r.Errorf(raw.Drain.Pos, "drain", "requires pool")
	case raw.Load.Set && !raw.Pool.Set:
		r.Errorf(raw.Load.Pos, "load", "requires pool")
	case raw.Tickets.Set && !raw.Pool.Set:
		r.Errorf(raw.Tickets.Pos, "tickets", "requires pool, whose members share the keys")
	case len(raw.Address) > 0 && !raw.Pool.Set:
		r.Errorf(raw.Address[0].Pos, "address", "requires pool")
	case raw.VIPs.Set && len(raw.VIPs.V) > 0 && raw.Pool.Set:
		r.Errorf(raw.VIPs.Pos, "vips", "cannot be combined with pool, which defines the VIPs: remove vips or pool")
	}
	c.Learn = c.Pool != ""
	c.readAddresses(r, raw.Address)
}

// readAddresses reads the key address: one address, or one of each family.
func (c *Config) readAddresses(r *conf.Reader, list conf.List) {
	for i, v := range list {
		switch a := r.Addr(v, "address"); {
		case i == 0:
			c.Address = a
		case i > 1, a.IsValid() && a.BitLen() == c.Address.BitLen():
			r.Errorf(v.Pos, "address", "must be one address, or a list of one IPv4 and one IPv6 address")
		default:
			c.SecondAddress = a
		}
	}
	if !c.Address.IsValid() && c.Cluster != nil {
		c.Address = c.Cluster.Address.Addr()
	}
}

// validName implements dev_valid_name() of the kernel's net/core/dev.c, and excludes the names with a special meaning below /proc/sys/net.
func validName(s string) bool {
	return len(s) > 0 && len(s) <= 15 && !strings.ContainsAny(s, "/: \t\n\v\f\r\x00") &&
		s != "." && s != ".." && s != Loopback && s != "all" && s != "default"
}
