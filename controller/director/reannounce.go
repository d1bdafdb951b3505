package director

import (
	"net/netip"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/director/internal/connrecovery"
)

const (
	// minReannounceDelay is the delay before a VIP is announced again for the same reason. It doubles each time while the reason persists,
	// up to defendRarely (RFC 5227, section 2.4, DEFEND_INTERVAL), so that two hosts that claim the same address do not flood the network.
	minReannounceDelay = time.Second
	maxReannounceDelay = 10 * time.Second
)

// reclaiming returns announce for mode priority. There, an announcement can attract connections that another director has accepted, even
// if this one has never seen it active, so they must not be reset. The result does not block.
func reclaiming(r *connrecovery.Recall, t connrecovery.Table, announce func(...netip.Addr)) func(...netip.Addr) {
	return func(vips ...netip.Addr) {
		r.Interrupted()
		go func() {
			r.SuppressResets(t)
			announce(vips...)
		}()
	}
}

// afterRenewal returns announce for mode lease. The clock of a paused virtual machine stands still, so its lease looks valid when it
// resumes, and it would take the neighbours from its successor. renew returns those of some VIPs whose leases it has just renewed. The
// result does not block, and calls that arrive during a renewal share the next one.
func afterRenewal(renew func(map[netip.Addr]bool) []netip.Addr, announce func(...netip.Addr)) func(...netip.Addr) {
	renewing := make(chan struct{}, 1)
	var mu sync.Mutex
	var pending map[netip.Addr]bool // guarded by mu; not nil while a goroutine waits for renewing
	flush := func() {
		renewing <- struct{}{}
		defer func() { <-renewing }()
		mu.Lock()
		vips := pending
		pending = nil
		mu.Unlock()
		if held := renew(vips); len(held) > 0 {
			announce(held...)
		}
	}
	return func(vips ...netip.Addr) {
		mu.Lock()
		defer mu.Unlock()
		if pending == nil {
			pending = make(map[netip.Addr]bool)
			go flush()
		}
		for _, a := range vips {
			pending[a] = true
		}
	}
}

// reannouncer announces VIPs again if neighbours may have learned another holder. That can be a host that claims a VIP, or one that claimed
// it in a network partition without this director. Each conflict is followed by an announcement, immediately or after a short delay.
type reannouncer struct {
	announce func(...netip.Addr) // ignores VIPs that this host does not hold

	mu   sync.Mutex // guards what follows
	vips map[netip.Addr]*announcement
}

type announcement struct {
	last  time.Time     // announcement
	delay time.Duration // before the next one
	due   bool          // an announcement is scheduled
}

// reannounce announces VIPs, and reports whether any was announced immediately.
func (d *reannouncer) reannounce(vips ...netip.Addr) bool {
	now := time.Now()
	d.mu.Lock()
	var at []netip.Addr
	for _, a := range vips {
		x := d.vips[a]
		if x == nil {
			x = &announcement{}
			d.vips[a] = x
		}
		since := now.Sub(x.last)
		switch {
		case x.due:
		case since < x.delay:
			x.due = true
			time.AfterFunc(x.delay-since, func() { d.sendDelayed(a) })
		default:
			if since >= 2*maxReannounceDelay {
				x.delay = 0 // there was no recent conflict
			}
			x.sent(now)
			at = append(at, a)
		}
	}
	d.mu.Unlock()
	if len(at) > 0 {
		d.announce(at...)
	}
	return len(at) > 0
}

func (x *announcement) sent(now time.Time) {
	x.last, x.due = now, false
	x.delay = min(max(2*x.delay, minReannounceDelay), maxReannounceDelay)
}

func (d *reannouncer) sendDelayed(a netip.Addr) {
	d.mu.Lock()
	d.vips[a].sent(time.Now())
	d.mu.Unlock()
	d.announce(a)
}
