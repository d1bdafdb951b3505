package listening

import (
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// Translated is a flow that this host forwards with destination NAT, as for the published port of a container. No socket of this network
// namespace shows it under the address that its client uses.
type Translated struct {
	Protocol Protocol
	// Connection has the addresses before the translation. State is 0 unless it is an open TCP connection.
	Connection
	Unanswered bool // a TCP connection whose SYN has no reply yet
}

// From include/uapi/linux/netfilter/nfnetlink_conntrack.h and nf_conntrack_common.h.
const (
	attrStatusMask = 26     // CTA_STATUS_MASK
	statusDstNAT   = 1 << 5 // IPS_DST_NAT
)

// EachTranslation calls f for each translated flow to the given addresses, from the kernel's connection tracking.
func EachTranslation(addrs []netip.Addr, f func(Translated)) error {
	if netSetting("netfilter/nf_conntrack_count") == 0 { // a request would load the modules
		return nil
	}
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_NETFILTER)
	if err != nil {
		return fmt.Errorf("failed to open a socket to the connection tracking: %w", err)
	}
	defer s.Close()
	if err := s.SetReceiveTimeout(&unix.Timeval{Sec: 1}); err != nil {
		return err
	}
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: {Socket: s}}
	req.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	// Linux before 5.15 ignores this filter. It would hide the flows of kube-proxy's mode ipvs, which translates without that status.
	if netSetting("ipv4/vs/conntrack") == 0 {
		req.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(statusDstNAT)))
		req.AddData(nl.NewRtAttr(attrStatusMask, nl.BEUint32Attr(statusDstNAT)))
	}
	idle, wanted := netSetting("netfilter/nf_conntrack_tcp_timeout_established"), addressSet(addrs)
	err = req.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(b []byte) bool {
		if t, ok := translationOf(b[min(nl.SizeofNfgenmsg, len(b)):], idle); ok && wanted[t.Local.Addr()] {
			f(t)
		}
		return true
	})
	if err != nil {
		return fmt.Errorf("failed to list the tracked connections (requires the module nf_conntrack_netlink): %w", err)
	}
	return nil
}

// number returns an attribute that is an integer in network order; 0 if it is missing.
func number(attributes []byte, path ...uint16) (n int) {
	for _, b := range sockdiag.Attribute(attributes, path...) {
		n = n<<8 | int(b)
	}
	return n
}

// endpoint returns one side of a tuple, given the types of its attributes.
func endpoint(tuple []byte, v4, v6, port uint16) netip.AddrPort {
	a, ok := netip.AddrFromSlice(sockdiag.Attribute(tuple, nl.CTA_TUPLE_IP, v4))
	if !ok {
		a, _ = netip.AddrFromSlice(sockdiag.Attribute(tuple, nl.CTA_TUPLE_IP, v6))
	}
	return netip.AddrPortFrom(a, uint16(number(tuple, nl.CTA_TUPLE_PROTO, port)))
}

// translationOf decodes a flow; ok is false if its destination is not translated. idle is the timeout of connections in seconds.
func translationOf(flow []byte, idle int) (t Translated, ok bool) {
	tuple := sockdiag.Attribute(flow, nl.CTA_TUPLE_ORIG)
	t.Protocol = Protocol(number(tuple, nl.CTA_TUPLE_PROTO, nl.CTA_PROTO_NUM))
	t.Client = endpoint(tuple, nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT)
	t.Local = endpoint(tuple, nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, nl.CTA_PROTO_DST_PORT)
	if t.Protocol == TCP {
		switch number(flow, nl.CTA_PROTOINFO, nl.CTA_PROTOINFO_TCP, nl.CTA_PROTOINFO_TCP_STATE) {
		case nl.TCP_CONNTRACK_SYN_SENT:
			t.Unanswered = true
		case nl.TCP_CONNTRACK_SYN_RECV:
			t.State = SynReceived
		case nl.TCP_CONNTRACK_ESTABLISHED:
			t.State = Established
			// Each packet resets the timeout: to idle, or to five minutes while data is unacknowledged.
			if left := number(flow, nl.CTA_TIMEOUT); left > 300 {
				t.Heard = time.Duration(max(idle-left, 0)) * time.Second
			}
		case nl.TCP_CONNTRACK_FIN_WAIT, nl.TCP_CONNTRACK_CLOSE_WAIT: // one side has closed it, and the other may still send
			t.State = CloseWait
		}
	}
	return t, t.Local != endpoint(sockdiag.Attribute(flow, nl.CTA_TUPLE_REPLY), nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT)
}

// netSetting returns a number below /proc/sys/net; 0 if the kernel lacks it.
func netSetting(name string) int {
	b, _ := os.ReadFile("/proc/sys/net/" + name)
	n, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	return n
}

// Forget discards the history of a service, so that it is not down before it has had a listener again.
func (t *Tracker) Forget(s Service) { delete(t.seen, s) }
