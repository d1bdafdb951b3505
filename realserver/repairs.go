package realserver

import (
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

const (
	// maxRepairs is the number of repairs that are kept.
	maxRepairs = 8
	// repairGap is the time during which the same repair is not recorded again: another program may keep making the same change.
	repairGap = 10 * time.Second
)

// addRepair appends a repair, unless the same one was recorded within repairGap. The newest is last.
func addRepair(list []admin.Repair, vip netip.Addr, what string, now time.Time) []admin.Repair {
	i := slices.IndexFunc(list, func(r admin.Repair) bool { return r.What == what })
	switch {
	case i >= 0 && now.Sub(list[i].When) < repairGap:
		return list
	case i >= 0:
		list = slices.Delete(list, i, i+1)
	case len(list) == maxRepairs:
		list = slices.Delete(list, 0, 1)
	}
	return append(list, admin.Repair{When: now, What: what, VIP: vip})
}
