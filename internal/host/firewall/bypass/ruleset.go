package bypass

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
)

// ruleset has the tables of nftables that IP packets can pass before a bridge or a card sends them.
type ruleset struct {
	tables map[tableName]*table
	bases  []*chain // on the path of the packets
	// gainedBans is set when a notification has set hasBans of a chain, which makes earlier results stale.
	gainedBans bool
}

type tableName struct {
	family uint8
	name   string
}

// families omits bridge and arp. The shortcut takes a packet after the input of a bridge, and returns it before its output.
var families = map[uint8]string{unix.NFPROTO_IPV4: "ip", unix.NFPROTO_IPV6: "ip6", unix.NFPROTO_INET: "inet", unix.NFPROTO_NETDEV: "netdev"}

func (n tableName) String() string { return families[n.family] + " " + n.name }

type table struct {
	tableName
	chains          map[string]*chain
	sets            map[string]*set
	handles         map[uint64]bool // of the rules in the chains
	hasBuiltinChain bool            // of iptables
}

type chain struct {
	table *table
	name  string
	drops bool   // its policy
	rules []rule // without bans
	count int    // with them
	// hasBans is set if the chain drops the flows of some clients, or did so since it was listed. A limit before it then decides.
	hasBans bool
}

// isOnPath reports whether packets pass a hook with direct routing, but not on the shortcut. IPVS takes them at input, and sends them
// through output. A packet that tc redirects at the ingress also skips the egress hook (nf_skip_egress in net/core/dev.c).
func isOnPath(family uint8, hook uint32) bool {
	return family == unix.NFPROTO_NETDEV || hook != unix.NF_INET_FORWARD
}

// parseMessage returns the table to which a message of nftables refers; ok is false for other families. All kinds of objects have the name
// of their table as their first attribute.
func parseMessage(body []byte) (name tableName, a attributes, ok bool) {
	if len(body) < nl.SizeofNfgenmsg {
		return name, nil, false
	}
	a = body[nl.SizeofNfgenmsg:]
	return tableName{body[0], a.text(unix.NFTA_TABLE_NAME)}, a, families[body[0]] != ""
}

// list calls f for the objects of a family that a command lists.
func list(command int, family uint8, f func(tableName, attributes), filter ...nl.NetlinkRequestData) error {
	request := append([]nl.NetlinkRequestData{&nl.Nfgenmsg{NfgenFamily: family, Version: nl.NFNETLINK_V0}}, filter...)
	return dump.EachOf(unix.NETLINK_NETFILTER, unix.NFNL_SUBSYS_NFTABLES<<8|command, func(body []byte) bool {
		if name, a, ok := parseMessage(body); ok {
			f(name, a)
		}
		return true
	}, request...)
}

// readRuleset lists the rules. The result can be inconsistent if they change meanwhile.
func readRuleset() (*ruleset, error) {
	s := &ruleset{tables: make(map[tableName]*table)}
	if err := list(unix.NFT_MSG_GETTABLE, unix.NFPROTO_UNSPEC, s.addTable); err != nil || len(s.tables) == 0 {
		return s, err
	}
	for _, kind := range []struct {
		command int
		add     func(*table, attributes)
	}{{unix.NFT_MSG_GETCHAIN, s.addChain}, {unix.NFT_MSG_GETSET, (*table).addSet}, {unix.NFT_MSG_GETRULE, (*table).addRule}} {
		err := list(kind.command, unix.NFPROTO_UNSPEC, func(name tableName, a attributes) {
			if t := s.tables[name]; t != nil {
				kind.add(t, a)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	for _, t := range s.tables {
		for _, x := range t.sets {
			if err := t.readElements(x); err != nil {
				return nil, fmt.Errorf("set %s: %w", x.name, err)
			}
		}
	}
	return s, nil
}

func (s *ruleset) addTable(name tableName, a attributes) {
	if a.number(unix.NFTA_TABLE_FLAGS)&unix.NFT_TABLE_F_DORMANT == 0 {
		s.tables[name] = &table{tableName: name, chains: make(map[string]*chain), sets: make(map[string]*set), handles: make(map[uint64]bool)}
	}
}

func (s *ruleset) addChain(t *table, a attributes) {
	c := &chain{table: t, name: a.text(unix.NFTA_CHAIN_NAME)}
	t.chains[c.name] = c
	if !a.has(unix.NFTA_CHAIN_HOOK) {
		return
	}
	c.drops = a.has(unix.NFTA_CHAIN_POLICY) && a.number(unix.NFTA_CHAIN_POLICY) == nfDrop
	t.hasBuiltinChain = t.hasBuiltinChain || slices.Contains([]string{"PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"}, c.name)
	if isOnPath(t.family, a.number(unix.NFTA_CHAIN_HOOK, unix.NFTA_HOOK_HOOKNUM)) {
		s.bases = append(s.bases, c)
	}
}

func (t *table) addSet(a attributes) {
	s := decodeSet(a)
	t.sets[s.name] = s
}

func (t *table) addRule(a attributes) {
	c := t.chains[a.text(unix.NFTA_RULE_CHAIN)]
	if c == nil {
		return
	}
	r, updates := decodeRule(a)
	for _, u := range updates { // the kernel reports none of the elements that packets add
		if s := t.sets[u.name]; s != nil {
			s.known, s.state = false, cmp.Or(s.state, u.state)
		}
	}
	c.count++
	if ban, matches := r.isBan(t.family); ban && len(updates) == 0 {
		c.hasBans = c.hasBans || matches
		return
	}
	r.position, t.handles[r.handle] = c.count, true
	c.rules = append(c.rules, r)
}

func (t *table) readElements(s *set) error {
	defer s.finish()
	return list(unix.NFT_MSG_GETSETELEM, t.family, func(_ tableName, a attributes) {
		for e := range a.get(unix.NFTA_SET_ELEM_LIST_ELEMENTS).items() {
			s.add(e)
		}
	}, nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_TABLE, nl.ZeroTerminated(t.name)),
		nl.NewRtAttr(unix.NFTA_SET_ELEM_LIST_SET, nl.ZeroTerminated(s.name)))
}

// applies reports whether tables of a family get the packets of a flow.
func applies(family uint8, f Flow) bool {
	return family == f.family() || family == unix.NFPROTO_INET || family == unix.NFPROTO_NETDEV
}

// apply reads a notification, and reports whether the rules must be listed again. Bans need no listing, neither as rules nor as elements.
func (s *ruleset) apply(kind uint16, body []byte) (stale bool) {
	name, a, ok := parseMessage(body)
	command, t := kind&0xff, s.tables[name]
	switch {
	case !ok, command == unix.NFT_MSG_NEWGEN, command == unix.NFT_MSG_NEWOBJ: // no object matters without a rule
		return false
	case t == nil:
		return true
	case command == unix.NFT_MSG_NEWRULE:
		return !s.addBan(t, a)
	case command == unix.NFT_MSG_DELRULE:
		return t.handles[a.handle()] || a.handle() == 0
	case command == unix.NFT_MSG_NEWSETELEM, command == unix.NFT_MSG_DELSETELEM:
		x := t.sets[a.text(unix.NFTA_SET_ELEM_LIST_SET)]
		return x == nil || slices.ContainsFunc(slices.Collect(a.get(unix.NFTA_SET_ELEM_LIST_ELEMENTS).items()), x.isAffectedBy)
	}
	return true
}

// addBan records a new rule if it is a ban, and reports whether it is one.
func (s *ruleset) addBan(t *table, a attributes) bool {
	r, updates := decodeRule(a)
	ban, matches := r.isBan(t.family)
	c := t.chains[a.text(unix.NFTA_RULE_CHAIN)]
	onlyBans := ban && len(updates) == 0
	if !onlyBans || t.handles[r.handle] || c == nil {
		return false
	}
	if matches && !c.hasBans {
		c.hasBans, s.gainedBans = true, true
	}
	return true
}
