package spec

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/ipvs"
)

// Clients selects the clients of a service. The zero value admits all. Its lists are never modified.
type Clients struct {
	// Limited is set if only the addresses in Allow may connect. An empty Allow then admits nobody.
	Limited bool
	Allow   []netip.Prefix
	Deny    []netip.Prefix // takes precedence over Allow
}

// Restricts reports whether any client may be refused.
func (c *Clients) Restricts() bool { return c.Limited || len(c.Deny) > 0 }

// Equal reports whether c and o have equal lists.
func (c *Clients) Equal(o *Clients) bool {
	return c.Limited == o.Limited && slices.Equal(c.Allow, o.Allow) && slices.Equal(c.Deny, o.Deny)
}

// text returns c as a mapping in flow style.
func (c *Clients) text() string {
	var keys []string
	if c.Limited {
		keys = append(keys, "allow: "+prefixList(c.Allow))
	}
	if len(c.Deny) > 0 {
		keys = append(keys, "deny: "+prefixList(c.Deny))
	}
	return "{" + strings.Join(keys, ", ") + "}"
}

func prefixList(list []netip.Prefix) string {
	texts := make([]string, len(list))
	for i, p := range list {
		texts[i] = prefix(p)
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

type rawClients struct {
	Allow conf.At[conf.List] `yaml:"allow"`
	Deny  conf.At[conf.List] `yaml:"deny"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// clients reads the lists of a service.
func (s *serviceReader) clients() {
	raw, c := &s.raw.Clients, &s.svc.Clients
	c.Limited = s.r.RejectEmpty(s.raw.Empty, "clients")
	if !raw.Set {
		return
	}
	if s.byOwnMark() {
		s.r.Errorf(raw.Pos, "clients", "requires a service with an address, because the packets of an fwmark are unknown: "+
			"refuse clients in the firewall rule that sets the mark")
		return
	}
	r := s.r.In("clients")
	_, emptyDeny := raw.V.Empty["deny"]
	switch {
	case r.RejectEmpty(raw.V.Empty, "allow"):
		c.Limited = true
	case raw.V.Allow.Set:
		c.Limited, c.Allow = true, readPrefixes(r, raw.V.Allow.V, "allow")
	case !raw.V.Deny.Set && !emptyDeny:
		s.r.Unenforceable(raw.Pos, "clients", "is empty, so it would restrict nothing: write allow or deny, or remove the key")
		c.Limited = true
	}
	if !emptyDeny {
		c.Deny = readPrefixes(r, raw.V.Deny.V, "deny")
	}
	ofFamily := func(p netip.Prefix) bool { return ipvs.FamilyOf(p.Addr()) == s.svc.Family }
	if s.keyOK && len(c.Allow) > 0 && !slices.ContainsFunc(c.Allow, ofFamily) {
		s.warn(raw.V.Allow.Pos, s.place, "clients: allow has no %s prefix, so the service admits nobody", familyName(s.svc.Family))
	}
}

// readPrefixes reads addresses, prefixes and ranges.
func readPrefixes(r *conf.Reader, list conf.List, field string) (out []netip.Prefix) {
	for _, v := range list {
		prefixes, err := iprange.Parse(v.Text)
		if err != nil {
			r.Errorf(v.Pos, field, "%v", err)
		}
		out = append(out, prefixes...)
	}
	return out
}

// closesOtherPorts reads the key other_ports of a VIP.
func closesOtherPorts(r *conf.Reader, v conf.Value) bool {
	if !v.Set && v.Pos != (conf.Pos{}) { // a field of type EmptyKeys would make rawVIP incomparable
		return r.RejectEmpty(conf.EmptyKeys{"other_ports": v.Pos}, "other_ports")
	}
	return conf.OneOf(r, v, "other_ports", "open", "open", "closed") == "closed"
}

// rejectClosedVIPs reports a closed VIP in the family of a service by the user's own mark, which may use any of its ports.
func (s *serviceReader) rejectClosedVIPs() {
	for i := range s.file.Spec.VIPs {
		if v := &s.file.Spec.VIPs[i]; v.Closed && ipvs.FamilyOf(v.Prefix.Addr()) == s.svc.Family {
			s.r.Errorf(s.raw.FWMark.Pos, "fwmark", "cannot be combined with other_ports: closed of VIP %s, because the ports of an fwmark "+
				"are unknown: give the service an address and ports, or remove other_ports", v.Prefix.Addr())
			return
		}
	}
}

// PortRanges returns the ports of its VIP at which IPVS gives packets to s. It always gets own, and spare unless another service has them.
// Both are nil for a service by the user's own mark.
func (s *Service) PortRanges() (own, spare []PortRange) {
	const ftpData, ftp, unprivileged = 20, 21, 1024
	switch {
	case s.FWMark != 0:
		return s.Ports.Ranges(), nil
	case s.Port == 0:
		return nil, []PortRange{{0, math.MaxUint16}}
	case s.Port == ftp && s.Protocol == ipvs.TCP && s.forwardsFTPData():
		spare = []PortRange{{ftpData, ftpData}, {unprivileged, math.MaxUint16}}
	}
	return []PortRange{{s.Port, s.Port}}, spare
}

// forwardsFTPData reports whether IPVS forwards the data connections of a service on port 21. Otherwise it passes them to the host.
func (s *Service) forwardsFTPData() bool {
	return s.Flags&ipvs.Persistent != 0 || slices.ContainsFunc(s.RealServers, func(r RealServer) bool { return r.Forward == ipvs.Masq })
}

// RefusalMark returns the firewall mark of a private service without real servers, which refuses new flows during a flood. It lies
// between the marks that checks take from both ends of their range.
func RefusalMark(checkMark uint32) uint32 { return checkMark + CheckMarks/2 - 1 }
