package spec

import (
	"net/netip"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// Local is the address of a sorry server on the active director itself.
const Local = "local"

// sorry reads the server that is used while the quorum is lost.
func (s *serviceReader) sorry(r *conf.Reader, raw *conf.At[rawServer]) ipvs.Destination {
	in, addr := r.In("sorry_server"), raw.V.Address
	if a, err := netip.ParseAddr(addr.Text); addr.Text == Local || err == nil && a.IsLoopback() {
		if raw.V != (rawServer{Address: addr}) {
			in.Errorf(raw.Pos, "", "%s is a server on the director itself, at the port of the service: must have only the key address", addr.Text)
		}
		return s.here()
	}
	d, ok := s.server(in, &raw.V, raw.Pos)
	if d.Drain.On {
		in.Errorf(raw.V.Drain.Pos, "drain", "is only for real servers: remove the sorry server instead")
	}
	if raw.V.Backup.Set {
		in.Errorf(raw.V.Backup.Pos, "backup", "is only for real servers: list this server in real_servers instead")
	}
	if ok && d.Weight == 0 {
		in.Errorf(raw.V.Weight.Pos, "weight", "0 would disable it: must be between 1 and 65535")
	}
	return d.Destination
}

// here returns this host as a server. The kernel delivers packets for its own addresses unchanged to local sockets that listen on the VIP
// (ip_vs_dr_xmit in net/netfilter/ipvs/ip_vs_xmit.c). The loopback address exists on every host.
func (s *serviceReader) here() ipvs.Destination {
	a := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if s.svc.Family == ipvs.IPv6 {
		a = netip.IPv6Loopback()
	}
	return ipvs.Destination{DestKey: ipvs.DestKey{Addr: a, Port: uint16(max(s.port, 0))}, Weight: 1, Forward: ipvs.DirectRoute}
}
