package balance

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// filter selects servers of a pool.
type filter uint8

const (
	healthy      filter = iota // up, and not ejected unless the floor protects them
	proven                     // up, and neither ejected nor on trial
	notDown                    // not marked down by health checks
	weighted                   // with a weight above 0
	recentlyDown               // those that went down together with the last one
)

// find returns the servers that a filter selects. It includes backup servers only if there are no others.
func (p *Pool) find(now time.Duration, of filter) *usable {
	u := p.search(now, of, false, nil)
	if len(u.servers) > 0 || !p.backups {
		return u
	}
	until := u.until
	u = p.search(now, of, true, nil)
	u.until = min(u.until, until)
	return u
}

// search returns the regular or the backup servers that a filter selects, except for those in failed.
func (p *Pool) search(now time.Duration, of filter, backup bool, failed []int) *usable {
	u := &usable{in: p.permitted(), until: 1<<63 - 1}
	since := int64(0)
	if of == recentlyDown {
		since = p.lastDown() - int64(failureWindow(p.config.Checks))
	}
	short := of == healthy && p.belowFloor(-1, now)
	for i, s := range p.servers {
		excluded := s.down.Load() && of < weighted || of == recentlyDown && s.downSince.Load() < since
		excluded = excluded || of == proven && (s.trial.Load() || p.ejected(s, now))
		u.in[i] = u.in[i] && p.config.Servers[i].Backup == backup && !excluded && !slices.Contains(failed, i)
		if u.in[i] && of == healthy && p.ejected(s, now) {
			u.in[i], u.until = short && !s.silent.Load(), min(u.until, time.Duration(s.until.Load()))
		}
	}
	p.dropFallbacks(u.in)
	if backup && p.config.OneBackup {
		p.keepFirst(u.in)
		if first := slices.Index(u.in, true); first >= 0 { // a name can have several addresses
			clear(u.in[first+1:])
		}
	}
	u.list(p.config.Servers)
	return u
}

// list fills in the indexes and weights of the servers in u.in.
func (u *usable) list(servers []distconf.Server) {
	equal := true
	for i, in := range u.in {
		if !in {
			continue
		}
		w := uint64(servers[i].Weight)
		equal = equal && (len(u.servers) == 0 || w == u.weight/uint64(len(u.servers)))
		u.weight += w
		u.servers, u.sums = append(u.servers, i), append(u.sums, u.weight)
	}
	if equal {
		u.sums = nil
	}
}

// lastDown returns when a server with a weight last went down.
func (p *Pool) lastDown() (last int64) {
	for i, s := range p.servers {
		if p.config.Servers[i].Weight > 0 {
			last = max(last, s.downSince.Load())
		}
	}
	return last
}

// permitted returns, by index, the servers that any filter may select. In a pool that fails closed, only health checks decide this: a
// refused connection or an ejection must not send a write to a standby while the primary passes its checks.
func (p *Pool) permitted() []bool {
	in, regular := make([]bool, len(p.servers)), false
	for i, s := range p.servers {
		in[i] = p.config.Servers[i].Weight > 0 && (!p.config.FailClosed || s.verified.Load())
		regular = regular || in[i] && !p.config.Servers[i].Backup
	}
	switch {
	case !p.config.FailClosed:
	case regular:
		for i := range in {
			in[i] = in[i] && !p.config.Servers[i].Backup
		}
	case p.config.OneBackup:
		p.keepFirst(in)
	}
	return in
}

// keepFirst removes all servers from a selection except for those with the lowest Order.
func (p *Pool) keepFirst(in []bool) {
	first := int(^uint(0) >> 1)
	for i := range in {
		if in[i] {
			first = min(first, p.config.Servers[i].Order)
		}
	}
	for i := range in {
		in[i] = in[i] && p.config.Servers[i].Order == first
	}
}

// dropFallbacks removes the fallback addresses of a name from a selection that has one of its preferred addresses.
func (p *Pool) dropFallbacks(in []bool) {
	if !p.fallbacks {
		return
	}
	type name struct {
		host string
		port uint16
	}
	preferred := map[name]bool{}
	for i := range in {
		if s := &p.config.Servers[i]; in[i] && !s.Fallback {
			preferred[name{s.Host, s.Address.Port()}] = true
		}
	}
	for i := range in {
		if s := &p.config.Servers[i]; s.Fallback && preferred[name{s.Host, s.Address.Port()}] {
			in[i] = false
		}
	}
}
