package sessions

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// diagnosis explains what is wrong with a session, in words and as a cause for programs that suggest a fix.
type diagnosis struct {
	text  string
	cause bgpconf.Cause
}

// why returns why there is no session with a router; the zero value if the reason is unknown.
func (r *reasons) why(cfg *speaker.Config, p *speaker.Peer) diagnosis {
	r.mu.Lock()
	x, ok := r.last[p.Address.String()]
	r.mu.Unlock()
	if !ok {
		return diagnosis{}
	}
	return diagnose(&x, cfg, p)
}

func diagnose(x *reason, cfg *speaker.Config, p *speaker.Peer) diagnosis {
	switch {
	case !x.opened.IsZero() && time.Since(x.opened) > silence:
		return unanswered(p)
	case x.what == saidConnect:
		return connecting(x.err, cfg, p)
	case x.what == saidClosed:
		return diagnosis{"the router closes the connection without a reason: it may not know this host as a neighbor, or accept no session for a while after an error", bgpconf.CauseNeighbor}
	case x.what == saidSent:
		return sent(x, cfg, p)
	case x.what == saidReceived:
		return received(x, cfg)
	case x.what == saidLost:
		return diagnosis{"the connection was lost without a reason from the router", bgpconf.CauseRouter}
	}
	return diagnosis{}
}

// unanswered is the diagnosis for a router that accepts a connection but does not respond.
func unanswered(p *speaker.Peer) diagnosis {
	if p.TTLSecurity || p.Multihop {
		return diagnosis{fmt.Sprintf("the router accepts connections at port %d, but does not reply: that port is not BGP, or a firewall drops the packets after the handshake", p.Port), bgpconf.CausePort}
	}
	return diagnosis{fmt.Sprintf("the router accepts connections at port %d, but does not reply: it may require TTL 255 (GTSM), which needs ttl_security, or that port is not BGP", p.Port),
		bgpconf.CauseTTL}
}

// sent returns why this host ended a session.
func sent(x *reason, cfg *speaker.Config, p *speaker.Peer) diagnosis {
	switch {
	case x.code == bgp.BGP_ERROR_OPEN_MESSAGE_ERROR && x.subcode == bgp.BGP_ERROR_SUB_BAD_PEER_AS:
		return diagnosis{fmt.Sprintf("the router is not in AS %d, which this director's file specifies", p.AS), bgpconf.CauseAS}
	case x.code == bgp.BGP_ERROR_MESSAGE_HEADER_ERROR:
		return diagnosis{fmt.Sprintf("the program at port %d of the router does not speak BGP", p.Port), bgpconf.CausePort}
	case x.code == bgp.BGP_ERROR_HOLD_TIMER_EXPIRED:
		return silent(cfg, p)
	case x.code == bgp.BGP_ERROR_CEASE && x.subcode == bgp.BGP_ERROR_SUB_BFD_DOWN:
		return diagnosis{fmt.Sprintf("nothing was received from the router by BFD for %d s", holdTime(cfg, p)), bgpconf.CauseBFD}
	}
	return diagnosis{"this host ended the session: " + words(x), bgpconf.CauseRouter}
}

// smallUpdate is how many routes fit into a message that is not affected by MTU problems.
const smallUpdate = 200

// silent is the diagnosis for a router that sent nothing for the hold time. GTSM and the loss of large packets look the same from here.
func silent(cfg *speaker.Config, p *speaker.Peer) diagnosis {
	out := diagnosis{fmt.Sprintf("hold timer expired: nothing was received from the router for %d s", holdTime(cfg, p)), bgpconf.CauseRouter}
	if len(cfg.Routes) > smallUpdate {
		out.text += ". Packets that exceed the MTU of the path may be lost"
		out.cause = bgpconf.CauseMTU
	} else if !p.Multihop && !p.TTLSecurity {
		out.text += ". It may require TTL 255 (GTSM), which needs ttl_security"
		out.cause = bgpconf.CauseTTL
	}
	return out
}

// received returns why a router ended a session.
func received(x *reason, cfg *speaker.Config) diagnosis {
	switch {
	case x.code == bgp.BGP_ERROR_OPEN_MESSAGE_ERROR && x.subcode == bgp.BGP_ERROR_SUB_BAD_PEER_AS:
		return diagnosis{fmt.Sprintf("the router expects a different AS than %d from this director", cfg.AS), bgpconf.CauseAS}
	case x.code == bgp.BGP_ERROR_HOLD_TIMER_EXPIRED:
		return diagnosis{"hold timer expired at the router: it no longer received anything from this host. Large packets may be lost: compare the MTU of both ends and of the path between them",
			bgpconf.CauseMTU}
	case x.code == bgp.BGP_ERROR_CEASE && x.subcode == bgp.BGP_ERROR_SUB_BFD_DOWN:
		return diagnosis{"the router did not receive BFD packets from this host, and ended the session", bgpconf.CauseBFD}
	case x.code == bgp.BGP_ERROR_CEASE && x.subcode == bgp.BGP_ERROR_SUB_MAXIMUM_NUMBER_OF_PREFIXES_REACHED:
		return diagnosis{fmt.Sprintf("the router ended the session: its prefix limit is lower than the %d routes of this director", len(cfg.Routes)), bgpconf.CauseLimit}
	}
	return diagnosis{"the router ended the session: " + words(x), bgpconf.CauseRouter}
}

// codes extracts the names from "code 6(cease) subcode 2(administrative shutdown)".
var codes = regexp.MustCompile(`^code \d+\((.*)\) subcode \d+\((.*)\)$`)

// words describes a notification with the terms of RFC 4271 and 4486, and includes the message of the sender.
func words(x *reason) string {
	const unnamed = "undefined"
	out := fmt.Sprintf("error %d/%d", x.code, x.subcode)
	if m := codes.FindStringSubmatch(bgp.NewNotificationErrorCode(x.code, x.subcode).String()); m != nil && m[1] != unnamed {
		if out = m[2]; out == unnamed {
			out = fmt.Sprintf("%s (error %d/%d)", m[1], x.code, x.subcode)
		}
	}
	if x.text != "" {
		out += ": " + x.text
	}
	return out
}

// connecting returns why no TCP connection with a router could be established.
func connecting(err string, cfg *speaker.Config, p *speaker.Peer) diagnosis {
	err = err[strings.LastIndex(err, ": ")+1:] // the prefix contains addresses that the reader knows
	err = strings.TrimSpace(err)
	switch {
	case !p.LocalAddress.IsValid() && p.AS != cfg.AS && !p.Multihop && !strings.Contains(err, "refused") && !onLink(p.Address):
		return diagnosis{"the router is not on a network of this host, which needs multihop: true", bgpconf.CauseMultihop}
	case strings.Contains(err, "cannot assign requested address"):
		return diagnosis{fmt.Sprintf("local_address %s is not an address of this host", p.LocalAddress), bgpconf.CauseLocalAddress}
	case strings.Contains(err, "no route to host"), strings.Contains(err, "network is unreachable"):
		return diagnosis{"the router is unreachable: " + err, bgpconf.CauseUnreachable}
	case strings.Contains(err, "connection refused"):
		return diagnosis{fmt.Sprintf("the router does not speak BGP at port %d: connection refused", p.Port), bgpconf.CausePort}
	case !strings.Contains(err, "timeout"):
		return diagnosis{err, bgpconf.CauseUnreachable}
	case p.Password != "":
		return diagnosis{"the router does not answer: its password differs from password_file, it requires TTL 255 (ttl_security), or a firewall drops the packets", bgpconf.CausePassword}
	}
	return diagnosis{"the router does not answer: it expects a password (password_file) or TTL 255 (ttl_security), or a firewall drops the packets", bgpconf.CausePassword}
}

// onLink reports whether an address is in a subnet of this host, or whether that is unknown.
func onLink(a netip.Addr) bool {
	if a.IsLinkLocalUnicast() {
		return true
	}
	list, err := hostaddr.Prefixes()
	return err != nil || slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(a) })
}
