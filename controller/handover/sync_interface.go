package handover

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/owned"
	"github.com/drover-lb/drover/ipvs"
)

// places records where the kernel's sync daemons were started. They report the name of their interface forever, but keep
// the index and, to send from, the address that it had at the start. If the interface is recreated, they receive and send
// nothing (make_send_sock and make_receive_sock in net/netfilter/ipvs/ip_vs_sync.c).
type places struct {
	at   map[ipvs.DaemonRole]owned.Place
	seen bool // the daemons have been checked
}

// moved returns the roles whose daemons, if they run, must be restarted to use the interface now. That includes daemons of a predecessor that did not
// record their place.
func (p *places) moved(now owned.Place) (out []ipvs.DaemonRole) {
	for _, r := range []ipvs.DaemonRole{ipvs.Master, ipvs.Backup} {
		was, known := p.at[r]
		switch {
		case !known:
			if !p.seen {
				out = append(out, r)
			}
		case was.Index != now.Index, r == ipvs.Master && now.Source.IsValid() && was.Source != now.Source:
			out = append(out, r)
		}
	}
	return out
}

// found records the running daemons, all at now except for those in moved, and reports whether that has changed.
func (p *places) found(have []ipvs.Daemon, moved []ipvs.DaemonRole, now owned.Place) (news bool) {
	p.seen = true
	for _, r := range []ipvs.DaemonRole{ipvs.Master, ipvs.Backup} {
		was, known := p.at[r]
		runs := slices.ContainsFunc(have, func(d ipvs.Daemon) bool { return d.Role == r })
		switch {
		case !runs && known:
			delete(p.at, r)
			news = true
		case runs && (!known || slices.Contains(moved, r)) && was != now:
			p.at[r] = now
			news = true
		}
	}
	return news
}

// errNowhere is returned if no sync daemons are wanted.
var errNowhere = errors.New("no sync daemon is configured")

// place returns where the wanted sync daemons, the master first, would run if they were started now. The error wraps fs.ErrNotExist if the interface
// does not exist; after other errors, the place is unknown.
func (h *Handover) place(ctx context.Context, want []ipvs.Daemon, f *Facts) (owned.Place, error) {
	if len(want) == 0 {
		return owned.Place{}, errNowhere
	}
	d := want[0]
	link, err := h.o.Kernel.Link(ctx, d.Interface)
	if errors.Is(err, fs.ErrNotExist) {
		return owned.Place{}, fmt.Errorf("the interface of the sync daemons does not exist: %w", err)
	}
	if err != nil {
		return owned.Place{}, err
	}
	at := owned.Place{Index: link.Index}
	if d.Role != ipvs.Master || !d.Group.Is4() {
		return at, nil
	}
	addrs, err := h.o.Kernel.Addresses(ctx)
	if err != nil {
		return owned.Place{}, err
	}
	vip := func(a netip.Addr) bool {
		return slices.ContainsFunc(f.VIPs, func(v VIP) bool { return v.Prefix.Addr() == a })
	}
	if i := slices.IndexFunc(addrs, func(a kernel.Address) bool {
		return a.Index == link.Index && a.Prefix.Addr().Is4() && !vip(a.Prefix.Addr())
	}); i >= 0 {
		at.Source = addrs[i].Prefix.Addr()
	}
	return at, nil
}

// stopDaemons stops the daemons with these roles, if they run.
func stopDaemons(ctx context.Context, k Syncer, roles ...ipvs.DaemonRole) error {
	var errs []error
	for _, r := range roles {
		if err := k.StopDaemon(ctx, r); err != nil && !errors.Is(err, unix.ESRCH) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
