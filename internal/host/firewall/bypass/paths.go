package bypass

import (
	"slices"

	"golang.org/x/sys/unix"
)

// exits are the ways in which packets can leave a chain without being dropped.
type exits struct{ accepted, returned bool }

func (x exits) or(y exits) exits { return exits{x.accepted || y.accepted, x.returned || y.returned} }

// passes reports whether a packet can pass the firewall. afterReturn is whether it can do so once it has returned from the chain.
func (x exits) passes(afterReturn bool) bool { return x.accepted || (x.returned && afterReturn) }

// path has the rules of a chain that the packets of a flow can reach.
type path struct {
	stops []stop
	exits exits
	// onlyLogs is set if all packets return, and nothing else happens to them except that they are logged.
	onlyLogs bool
}

// stop is a rule on a path.
type stop struct {
	rule        *rule
	obstacle    string
	verdicts    []verdict
	certain     bool  // each packet gets one of the verdicts
	here, after exits // from this rule on, and from the next one
}

// search finds the first obstacle for one flow. Its work is linear in the number of rules.
type search struct {
	flow    Flow
	paths   map[*chain]*path
	visited map[visit]bool
}

type visit struct {
	chain       *chain
	afterReturn bool
}

// obstacle describes a rule that must see each packet of a flow; "" if there is none.
func (s *ruleset) obstacle(f Flow) string {
	x := search{f, make(map[*chain]*path), make(map[visit]bool)}
	for _, c := range s.bases {
		if !applies(c.table.family, f) {
			continue
		}
		if found := x.find(c, !c.drops); found != "" {
			return found
		}
	}
	return ""
}

func (s *search) find(c *chain, afterReturn bool) string {
	p := s.follow(c)
	if p.onlyLogs || s.visited[visit{c, afterReturn}] {
		return ""
	}
	s.visited[visit{c, afterReturn}] = true
	for _, at := range p.stops {
		if at.obstacle != "" && at.here.passes(afterReturn) {
			return at.rule.name(c) + " has " + at.obstacle
		}
		for _, v := range at.verdicts {
			if v.code != unix.NFT_JUMP && v.code != unix.NFT_GOTO {
				continue
			}
			to := c.table.chains[v.chain]
			if to == nil {
				return at.rule.name(c) + " has a jump to an unknown chain"
			}
			passes := afterReturn
			if v.code == unix.NFT_JUMP {
				passes = at.after.passes(afterReturn)
			}
			if found := s.find(to, passes); found != "" {
				return found
			}
		}
	}
	return ""
}

// follow returns the path through a chain.
func (s *search) follow(c *chain) *path {
	if p := s.paths[c]; p != nil {
		return p
	}
	s.paths[c] = &path{exits: exits{true, true}} // for a loop of jumps, which only an inconsistent listing has
	p := &path{exits: exits{returned: true}, onlyLogs: !c.hasBans}
	for i := range c.rules {
		e := c.rules[i].evaluate(s.flow, c.table.sets)
		decides := slices.ContainsFunc(e.verdicts, func(v verdict) bool { return !s.jumpsToLogs(c, v) })
		at := stop{rule: &c.rules[i], obstacle: e.obstacle(decides), verdicts: e.verdicts, certain: e.match == always && len(e.verdicts) > 0}
		if at.obstacle == "" && len(at.verdicts) == 0 && !e.acts {
			continue
		}
		p.stops = append(p.stops, at)
		p.onlyLogs = p.onlyLogs && s.onlyLogs(c, &e)
		if at.certain && !slices.ContainsFunc(at.verdicts, func(v verdict) bool { return s.continues(c, v) }) {
			break
		}
	}
	for i := range slices.Backward(p.stops) {
		at := &p.stops[i]
		at.after = p.exits
		if !at.certain {
			at.here = at.after
		}
		for _, v := range at.verdicts {
			at.here = at.here.or(s.exitsOf(c, v, at.after))
		}
		p.exits = at.here
	}
	s.paths[c] = p
	return p
}

// target returns the path through the chain of a jump or goto from c.
func (s *search) target(c *chain, v verdict) *path {
	if to := c.table.chains[v.chain]; to != nil {
		return s.follow(to)
	}
	return &path{exits: exits{true, true}}
}

func (s *search) jumpsToLogs(c *chain, v verdict) bool {
	return v.code == unix.NFT_JUMP && s.target(c, v).onlyLogs
}

// continues reports whether a packet with a verdict can reach the next rule.
func (s *search) continues(c *chain, v verdict) bool {
	return v.code == unix.NFT_JUMP && s.target(c, v).exits.returned
}

// onlyLogs reports whether a rule can be part of a chain that only logs. Such chains often begin with a limit and RETURN.
func (s *search) onlyLogs(c *chain, e *evaluation) bool {
	if e.acts || e.obstacle(false) != "" {
		return false
	}
	return !slices.ContainsFunc(e.verdicts, func(v verdict) bool { return v.code != unix.NFT_RETURN && !s.jumpsToLogs(c, v) })
}

// exitsOf returns how a packet with a verdict can leave chain c. after has the exits from the next rule on.
func (s *search) exitsOf(c *chain, v verdict, after exits) exits {
	switch v.code {
	case nfDrop:
		return exits{}
	case unix.NFT_RETURN:
		return exits{returned: true}
	case unix.NFT_GOTO:
		return s.target(c, v).exits
	case unix.NFT_JUMP:
		called := s.target(c, v).exits
		return exits{called.accepted || (called.returned && after.accepted), called.returned && after.returned}
	}
	return exits{accepted: true}
}
