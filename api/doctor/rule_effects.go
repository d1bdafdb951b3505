package doctor

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// markChange is the effect of a rule on the firewall mark: the bits of mask are cleared, then those of value inverted.
type markChange struct {
	value, mask uint32
	computed    bool // the value depends on the packet or its connection
}

// changes reports whether a mark would not survive.
func (c *markChange) changes(mark uint32) bool { return mark&^c.mask^c.value != mark }

// maySet reports whether a packet could have a mark as a result.
func (c *markChange) maySet(mark uint32) bool {
	return c.computed || c.value != 0 && mark&(c.mask|c.value) == c.value
}

// divertingTargets send a packet to another address or socket, before IPVS sees it.
var divertingTargets = []string{"DNAT", "REDIRECT", "TPROXY", "NETMAP"}

// readIPTablesEffect records what a target of iptables does to a packet that continues.
func (r *Rule) readIPTablesEffect(target string, options []string) {
	option := func(name, def string) string {
		if i := slices.Index(options, name); i >= 0 && i+1 < len(options) {
			return options[i+1]
		}
		return def
	}
	number := func(text string) uint32 {
		n, err := strconv.ParseUint(text, 0, 32)
		if err != nil {
			return math.MaxUint32
		}
		return uint32(n)
	}
	switch {
	case slices.Contains(divertingTargets, target):
		r.diverts = strings.Join(append([]string{target}, options...), " ")
	case target == "SNAT", target == "MASQUERADE":
		r.translates = true
	case target == "MARK":
		value, mask, _ := strings.Cut(option("--set-xmark", option("--set-mark", "")), "/")
		r.mark = &markChange{value: number(value), mask: number(mask)}
	case target == "HMARK", target == "CONNMARK" && slices.Contains(options, "--restore-mark"):
		r.mark = &markChange{mask: number(option("--nfmask", "")), computed: true}
	}
}

// readNFTablesMark records a statement of nftables that sets the mark.
func (r *Rule) readNFTablesMark(statement json.RawMessage) {
	var m struct {
		Key   struct{ Meta struct{ Key string } }
		Value json.RawMessage
	}
	if json.Unmarshal(statement, &m) != nil || m.Key.Meta.Key != "mark" {
		return
	}
	var operation map[string]json.RawMessage
	r.mark = &markChange{mask: math.MaxUint32}
	if json.Unmarshal(m.Value, &r.mark.value) != nil {
		r.mark.computed = true
		if json.Unmarshal(m.Value, &operation) == nil && operation["&"] != nil { // may only clear other bits
			r.mark.mask = 0
		}
	}
}

// ofReversePath matches packets that pass a strict reverse path test. Those from a tunnel never do.
func ofReversePath(negated bool) match {
	return func(p *packet) answer {
		if p.tunnelled {
			return no.not(negated)
		}
		return maybe
	}
}

// nftReversePath returns the condition for "fib saddr . iif oif missing", or exists; nil for other comparisons.
func nftReversePath(left, right json.RawMessage, not bool) match {
	var l struct {
		Fib struct {
			Result string
			Flags  []string
		}
	}
	var exists bool
	if json.Unmarshal(left, &l) != nil || json.Unmarshal(right, &exists) != nil || !slices.Contains(l.Fib.Flags, "iif") {
		return nil
	}
	return ofReversePath(exists == not)
}

// ofOutput matches the outgoing interface.
func ofOutput(negated bool, names []string) match {
	link := ofLink(negated, names)
	return func(p *packet) answer { return link(&packet{link: p.out}) }
}

// ofSourcePort matches the source port.
func ofSourcePort(negated bool, ranges [][2]uint16) match {
	port := ofPort(negated, ranges)
	return func(p *packet) answer { return port(&packet{port: p.sourcePort}) }
}

// observe records the effects of a rule that certainly applies to p.
func (p *packet) observe(c *Chain, r *Rule) {
	if r.diverts != "" && p.diverted == nil && c.Hook != "input" {
		p.diverted, p.divertedBy = c, r.diverts
	}
	if r.action == notrack && c.Priority < untrackedBefore && p.untracked == nil {
		p.untracked = c
	}
	if r.translates && p.translatedBy == nil {
		p.translatedBy = r
	}
	if r.mark != nil && p.mark != 0 && r.mark.changes(p.mark) && p.remarked == nil {
		p.remarked = c
	}
}
