package pod

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	nfnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	bridgeChain = "prerouting"
	// bridgePriority precedes br_netfilter, which passes frames to the node's rules for IP at priority 0.
	bridgePriority = -300
	nftTimeout     = 5 * time.Second
)

// bypassBridge exempts the director's frames from the node's connection tracking if the uplink is a bridge. With br_netfilter, kube-proxy's
// rules would otherwise translate them before the macvlan receives them.
func (n *network) bypassBridge(u *uplink) error {
	if !onBridge(u.link) {
		return nil
	}
	table, mac := vethName(n.own), directorMAC(n.own)
	if n.bridged && hasBridgeRule(table) {
		return nil
	}
	n.bridged = true
	if err := addBridgeRule(table, mac); err != nil && bridgesCallNetfilter() {
		return fmt.Errorf("the node's address is on a bridge (%s), where kube-proxy takes the director's packets, and the rule that "+
			"prevents that was rejected: load the modules nf_tables and nft_ct, or exclude the node with nodeSelector: %w", u.name(), err)
	}
	return nil
}

// onBridge reports whether a link is a Linux bridge, or a VLAN on one.
func onBridge(link netlink.Link) bool {
	if link.Type() != "vlan" {
		return link.Type() == "bridge"
	}
	parent, err := netlink.LinkByIndex(link.Attrs().ParentIndex)
	return err == nil && parent.Type() == "bridge"
}

func bridgesCallNetfilter() bool {
	return slices.ContainsFunc([]string{"iptables", "ip6tables"}, func(family string) bool {
		value, _ := os.ReadFile("/proc/sys/net/bridge/bridge-nf-call-" + family) // absent without br_netfilter
		return strings.TrimSpace(string(value)) == "1"
	})
}

// addBridgeRule replaces a table of nftables with the following one. The image has no program nft.
//
//	table bridge TABLE { chain prerouting { type filter hook prerouting priority -300; ether daddr MAC notrack; }; }
func addBridgeRule(table string, mac net.HardwareAddr) error {
	chain := nftMessage(unix.NFT_MSG_NEWCHAIN, nfnetlink.Create, func(e *nfnetlink.AttributeEncoder) {
		e.String(unix.NFTA_CHAIN_TABLE, table)
		e.String(unix.NFTA_CHAIN_NAME, bridgeChain)
		e.String(unix.NFTA_CHAIN_TYPE, "filter")
		nest(e, unix.NFTA_CHAIN_HOOK, func(e *nfnetlink.AttributeEncoder) {
			e.Uint32(unix.NFTA_HOOK_HOOKNUM, unix.NF_INET_PRE_ROUTING) // equals NF_BR_PRE_ROUTING
			e.Int32(unix.NFTA_HOOK_PRIORITY, bridgePriority)
		})
	})
	rule := nftMessage(unix.NFT_MSG_NEWRULE, nfnetlink.Create, func(e *nfnetlink.AttributeEncoder) {
		e.String(unix.NFTA_RULE_TABLE, table)
		e.String(unix.NFTA_RULE_CHAIN, bridgeChain)
		nest(e, unix.NFTA_RULE_EXPRESSIONS, func(e *nfnetlink.AttributeEncoder) { encodeNotrack(e, mac) })
	})
	create := tableMessage(unix.NFT_MSG_NEWTABLE, table)
	return commit(create, tableMessage(unix.NFT_MSG_DELTABLE, table), create, chain, rule)
}

// encodeNotrack encodes the expressions of "ether daddr MAC notrack".
func encodeNotrack(e *nfnetlink.AttributeEncoder, mac net.HardwareAddr) {
	expression := func(name string, data func(*nfnetlink.AttributeEncoder)) {
		nest(e, unix.NFTA_LIST_ELEM, func(e *nfnetlink.AttributeEncoder) {
			e.String(unix.NFTA_EXPR_NAME, name)
			nest(e, unix.NFTA_EXPR_DATA, data)
		})
	}
	expression("payload", func(e *nfnetlink.AttributeEncoder) {
		e.Uint32(unix.NFTA_PAYLOAD_DREG, unix.NFT_REG_1)
		e.Uint32(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_LL_HEADER)
		e.Uint32(unix.NFTA_PAYLOAD_OFFSET, 0)
		e.Uint32(unix.NFTA_PAYLOAD_LEN, uint32(len(mac)))
	})
	expression("cmp", func(e *nfnetlink.AttributeEncoder) {
		e.Uint32(unix.NFTA_CMP_SREG, unix.NFT_REG_1)
		e.Uint32(unix.NFTA_CMP_OP, unix.NFT_CMP_EQ)
		nest(e, unix.NFTA_CMP_DATA, func(e *nfnetlink.AttributeEncoder) { e.Bytes(unix.NFTA_DATA_VALUE, mac) })
	})
	expression("notrack", func(*nfnetlink.AttributeEncoder) {})
}

func removeBridgeRule(table string) error { return commit(tableMessage(unix.NFT_MSG_DELTABLE, table)) }

// hasBridgeRule reports whether a table has a rule. A firewall may flush all tables when it is reloaded.
func hasBridgeRule(table string) bool {
	var rules []nfnetlink.Message
	err := withNetfilter(func(c *nfnetlink.Conn) (err error) {
		rules, err = c.Execute(nftMessage(unix.NFT_MSG_GETRULE, nfnetlink.Dump, func(e *nfnetlink.AttributeEncoder) {
			e.String(unix.NFTA_RULE_TABLE, table)
		}))
		return err
	})
	return err == nil && len(rules) > 0
}

func nest(e *nfnetlink.AttributeEncoder, kind uint16, attributes func(*nfnetlink.AttributeEncoder)) {
	e.Nested(kind, func(e *nfnetlink.AttributeEncoder) error { attributes(e); return nil })
}

func tableMessage(kind int, table string) nfnetlink.Message {
	return nftMessage(kind, 0, func(e *nfnetlink.AttributeEncoder) { e.String(unix.NFTA_TABLE_NAME, table) })
}

// nftMessage returns a request for the family bridge.
func nftMessage(kind int, flags nfnetlink.HeaderFlags, attributes func(*nfnetlink.AttributeEncoder)) nfnetlink.Message {
	e := nfnetlink.NewAttributeEncoder()
	e.ByteOrder = binary.BigEndian
	attributes(e)
	data, err := e.Encode()
	if err != nil {
		panic("pod: " + err.Error()) // the attributes are short
	}
	header := nfnetlink.Header{Type: nfnetlink.HeaderType(unix.NFNL_SUBSYS_NFTABLES<<8 | kind), Flags: nfnetlink.Request | flags}
	return nfnetlink.Message{Header: header, Data: append([]byte{unix.NFPROTO_BRIDGE, unix.NFNETLINK_V0, 0, 0}, data...)}
}

// commit applies some changes as one transaction.
func commit(changes ...nfnetlink.Message) error {
	delimiter := func(kind nfnetlink.HeaderType) nfnetlink.Message {
		return nfnetlink.Message{Header: nfnetlink.Header{Type: kind, Flags: nfnetlink.Request},
			Data: []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES}}
	}
	batch := append([]nfnetlink.Message{delimiter(unix.NFNL_MSG_BATCH_BEGIN)}, changes...)
	batch[len(changes)].Header.Flags |= nfnetlink.Acknowledge // any error precedes it
	return withNetfilter(func(c *nfnetlink.Conn) error {
		_, err := c.SendMessages(append(batch, delimiter(unix.NFNL_MSG_BATCH_END)))
		if err == nil {
			_, err = c.Receive()
		}
		return err
	})
}

func withNetfilter(f func(*nfnetlink.Conn) error) error {
	c, err := nfnetlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return err
	}
	if err := c.SetDeadline(time.Now().Add(nftTimeout)); err != nil {
		return errors.Join(err, c.Close())
	}
	return errors.Join(f(c), c.Close())
}
