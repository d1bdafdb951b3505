package firewall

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

// MaySetMark reports whether a packet could have a firewall mark as a result of r.
func (r *Rule) MaySetMark(mark uint32) bool {
	c := r.mark
	return c != nil && (c.computed || c.sets(mark))
}

func (c *markChange) sets(mark uint32) bool { return c.value != 0 && mark&(c.mask|c.value) == c.value }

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

// observe records the effects of a rule that certainly applies to p.
func (p *Packet) observe(c *Chain, r *Rule) {
	if r.diverts != "" && p.Diverted == nil && c.Hook != "input" {
		p.Diverted, p.DivertedBy = c, r.diverts
	}
	if r.action == notrack && c.Priority < untrackedBefore && p.Untracked == nil {
		p.Untracked = c
	}
	if r.translates && p.TranslatedBy == nil {
		p.TranslatedBy = r
	}
	remarks := r.mark != nil && p.Mark != 0 && r.mark.changes(p.Mark)
	if remarks && p.Remarked == nil {
		p.Remarked = c
	}
}
