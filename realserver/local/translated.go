package local

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
)

// Translated is a flow that this host forwards with destination NAT, as for the published port of a container. No socket of this network
// namespace shows it under the address that its client uses.
type Translated struct {
	Protocol Protocol
	// Connection has the addresses before the translation. State is 0 unless it is an open TCP connection.
	Connection
	Unanswered bool // a TCP connection whose SYN has no reply yet
}

// Translations lists the translated flows to the given addresses, from the kernel's connection tracking.
func Translations(addrs []netip.Addr) (out []Translated, err error) {
	if netfilterSetting("nf_conntrack_count") == 0 { // a request would load the modules
		return nil, nil
	}
	h, err := netlink.NewHandle(unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("failed to open a socket to the connection tracking: %w", err)
	}
	defer h.Close()
	if err := h.SetSocketTimeout(time.Second); err != nil {
		return nil, err
	}
	flows, err := dump.All(func() ([]*netlink.ConntrackFlow, error) {
		return h.ConntrackTableList(netlink.ConntrackTable, unix.AF_UNSPEC)
	})
	if err != nil {
		return nil, fmt.Errorf("failed to list the tracked connections (requires the module nf_conntrack_netlink): %w", err)
	}
	idle := netfilterSetting("nf_conntrack_tcp_timeout_established")
	for _, f := range flows {
		if t, ok := translationOf(f, idle); ok && slices.Contains(addrs, t.Local.Addr()) {
			out = append(out, t)
		}
	}
	return out, nil
}

// translationOf converts a flow; ok is false if its destination is not translated. idle is the timeout of connections in seconds.
func translationOf(f *netlink.ConntrackFlow, idle int) (t Translated, ok bool) {
	at := func(ip net.IP, port uint16) netip.AddrPort {
		a, _ := netip.AddrFromSlice(ip)
		return netip.AddrPortFrom(a.Unmap(), port)
	}
	t.Protocol = Protocol(f.Forward.Protocol)
	t.Client, t.Local = at(f.Forward.SrcIP, f.Forward.SrcPort), at(f.Forward.DstIP, f.Forward.DstPort)
	if tcp, isTCP := f.ProtoInfo.(*netlink.ProtoInfoTCP); isTCP {
		switch tcp.State {
		case nl.TCP_CONNTRACK_SYN_SENT:
			t.Unanswered = true
		case nl.TCP_CONNTRACK_SYN_RECV:
			t.State = SynReceived
		case nl.TCP_CONNTRACK_ESTABLISHED:
			t.State = Established
			// Each packet resets the timeout: to idle, or to five minutes while data is unacknowledged.
			if left := int(f.TimeOut); left > 300 {
				t.Heard = time.Duration(max(idle-left, 0)) * time.Second
			}
		case nl.TCP_CONNTRACK_FIN_WAIT, nl.TCP_CONNTRACK_CLOSE_WAIT: // one side has closed it, and the other may still send
			t.State = CloseWait
		}
	}
	return t, t.Local != at(f.Reverse.SrcIP, f.Reverse.SrcPort)
}

// netfilterSetting returns a number in net.netfilter; 0 if the kernel lacks it.
func netfilterSetting(name string) int {
	b, _ := os.ReadFile("/proc/sys/net/netfilter/" + name)
	n, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	return n
}

// AllConnections lists the TCP connections to the given addresses, of sockets and behind destination NAT. If only the latter cannot be
// listed, it returns the former with the error.
func (s *Sockets) AllConnections(addrs []netip.Addr) ([]Connection, error) {
	out, err := s.Connections(addrs)
	if err != nil {
		return nil, err
	}
	flows, err := Translations(addrs)
	for _, f := range flows {
		if f.State != 0 {
			out = append(out, f.Connection)
		}
	}
	return out, err
}

// Forget discards the history of a service, so that it is not down before it has had a listener again.
func (t *Tracker) Forget(s Service) { delete(t.seen, s) }
