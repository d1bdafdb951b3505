package realserver

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// rows returns the settings that the configuration needs.
func (a *Agent) rows() []sysctl.Row {
	if !slices.ContainsFunc(a.cfg.VIPs, netip.Addr.Is4) {
		return nil
	}
	rows := slices.Clone(sysctls.OfRealServer)
	if !a.applied && a.opts.Kernel.Unnumbered(a.cfg.VIPs) {
		rows[0].Value = "3"
		rows[0].Reason = "this host must answer ARP requests for its own address on another interface, but not for VIPs, which have scope host"
	}
	return rows
}

// applySettings applies the kernel settings. It restores the original values only when no IPv4 VIP is left.
func (a *Agent) applySettings() {
	rows := a.rows()
	if len(rows) == 0 && a.store.ours(isIPv4) {
		return
	}
	var changes []sysctl.Change
	first := !a.applied
	if first {
		changes, a.settings = a.opts.Sysctls.Apply(rows)
		a.applied = a.settings == nil
	} else {
		changes, a.settings = a.opts.Sysctls.Repair()
	}
	a.report("settings", "failed to apply the kernel settings", a.settings)
	for _, c := range changes {
		a.logChange(c, first)
	}
	if len(changes) > 0 {
		for _, v := range a.vips {
			if v.addr.Is4() {
				v.verdicts = nil
				v.retry()
			}
		}
	}
}

func (a *Agent) logChange(c sysctl.Change, ours bool) {
	attrs := []any{"setting", c.Key, "from", c.From, "to", c.To}
	switch {
	case c.Action == sysctl.Written && !ours:
		text := fmt.Sprintf("%s was changed to %s by another program, and restored to %s", c.Key, c.From, c.To)
		a.repairs = addRepair(a.repairs, netip.Addr{}, text, time.Now())
		a.log.Warn("kernel setting was changed by another program; restored", append(attrs, "reason", c.Reason)...)
	case c.Action == sysctl.Written:
		a.log.Info("kernel setting applied", append(attrs, "reason", c.Reason)...)
	case c.Action == sysctl.Restored:
		a.log.Info("kernel setting restored", attrs...)
	default:
		a.log.Warn("kernel setting not restored", "setting", c.Key, "value", c.From, "earlier", c.To, "why", c.Action.String())
	}
}

// linksPerPass is the size of a batch of links whose settings a pass reads.
const linksPerPass = 64

// checkLinkSettings searches for a link whose settings make this host answer. A host of containers has thousands, so a pass only reads
// the oldest links, new ones, and one further batch in turn. After a finding, it reads all.
func (a *Agent) checkLinkSettings(links map[int]string) {
	all := a.answering != ""
	a.answering, a.batch = "", a.batch%max((len(links)-1)/linksPerPass, 1)+1
	for i, index := range slices.Sorted(maps.Keys(links)) {
		inTurn := i < linksPerPass || i/linksPerPass == a.batch
		if all || inTurn || a.links[index] != links[index] {
			a.answering = cmp.Or(a.answering, a.ignores(links[index]))
		}
	}
}

// ignores returns why the settings of a link let this host answer for VIPs on other interfaces, or "".
func (a *Agent) ignores(link string) string {
	n, err := a.opts.Kernel.ARPIgnore(link)
	switch {
	case err != nil: // the link was just removed
		return ""
	case n <= 0 || (n >= 4 && n <= 7):
		return fmt.Sprintf("the effective arp_ignore of %s is %d, which the kernel treats as 0: set net.ipv4.conf.%s.arp_ignore to 0 or 1",
			link, n, link)
	}
	return ""
}
