package clusterconf

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/conf"
)

// readJoinOnly reads the address of a node whose file has no voters. Such a node has no vote, and learns the directors from the cluster.
func (o *Options) readJoinOnly(r *conf.Reader, w *Raw, pos conf.Pos, kind Kind) {
	o.Address = address(r, w.Address, "address")
	if !w.Address.Set && kind == Distributor {
		r.Errorf(pos, "address", "is required, with a port that the agent on this host does not use, such as 10.0.0.11:%d", DefaultPort+2)
	}
}

// DetectAddress sets Address, if the file has none, to the source address of this host's route to the first reachable address in Join.
// It sends no packet.
func (o *Options) DetectAddress() error {
	if o.Address.IsValid() {
		return nil
	}
	var errs []error
	for _, to := range o.Join {
		from, err := sourceAddress(to)
		if err == nil && netip.AddrPortFrom(from, DefaultPort) == to {
			continue // this node itself, or a director on this host
		}
		if err == nil {
			o.Address = netip.AddrPortFrom(from, DefaultPort)
			return nil
		}
		errs = append(errs, err)
	}
	const problem = "cluster: address is required, as this host has no route to another node in join"
	if len(errs) == 0 {
		return errors.New(problem)
	}
	return fmt.Errorf("%s: %w", problem, errs[0])
}

// preferPublicSource is IPV6_PREFER_SRC_PUBLIC of RFC 5014: temporary addresses expire.
const preferPublicSource = 0x0002

func sourceAddress(to netip.AddrPort) (netip.Addr, error) {
	d := net.Dialer{Control: func(network, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			if network == "udp6" {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_ADDR_PREFERENCES, preferPublicSource) // only a preference
			}
		})
	}}
	c, err := d.Dial("udp", to.String())
	if err != nil {
		return netip.Addr{}, err
	}
	defer func() { _ = c.Close() }()
	from, err := netip.ParseAddrPort(c.LocalAddr().String())
	if err == nil && from.Addr().IsLinkLocalUnicast() {
		err = fmt.Errorf("only the link-local address %s reaches %s", from.Addr(), to.Addr())
	}
	return from.Addr().Unmap(), err
}

// Peers returns the nodes that the file names: the voters, or else the addresses in Join, which are assumed to be directors.
func (o *Options) Peers() []Voter {
	if len(o.Voters) > 0 {
		return o.Voters
	}
	var out []Voter
	for _, at := range o.Join {
		if at != o.Address {
			out = append(out, Voter{Name: at.Addr().String(), Address: at, Director: true})
		}
	}
	return out
}
