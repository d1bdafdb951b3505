package director

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

// maxAlone limits a permission to serve without a majority, so that a forgotten one ends.
const maxAlone = 7 * 24 * time.Hour

// PromoteAlone lets this director serve a group, or all if that is "", without a majority for a duration from now. It returns the reasons
// for the groups that it skips, or an error if it skips all. by is the user, for the event.
func (d *Director) PromoteAlone(ctx context.Context, group string, duration time.Duration, by string) (skipped []string, err error) {
	groups, err := d.Roles.selectGroups(group)
	switch f, _ := d.store.InForce(); {
	case err != nil:
		return nil, err
	case duration < time.Second || duration > maxAlone:
		return nil, admin.Refuse(http.StatusBadRequest, "the duration (%s) must be between 1s and %.0fh", duration, maxAlone.Hours())
	case d.Settings.Mode != clusterconf.Lease:
		return nil, admin.Refuse(http.StatusConflict, "this director needs no majority: it is standalone, or in mode priority")
	case f.Unknown:
		return nil, admin.Refuse(http.StatusConflict, "%s has no specification to serve: run this on another director", d.Settings.Name)
	}
	for i, err := range d.alone.Permit(ctx, groups, duration) {
		if err != nil {
			skipped = append(skipped, fmt.Sprintf("group %s: %v", groups[i], err))
			continue
		}
		d.events.add(slog.LevelInfo, notifyconf.Handover, "group %s: this director may serve without a majority for %s, by %s", groups[i],
			duration, by)
		if err := d.awaitVIPs(ctx, groups[i]); err != nil {
			return nil, err
		}
	}
	if len(skipped) == len(groups) {
		return nil, admin.Refuse(http.StatusConflict, "%s was not promoted: %s", d.Settings.Name, strings.Join(skipped, "; "))
	}
	return skipped, nil
}

// awaitVIPs waits until the kernel has the role Active for a group.
func (d *Director) awaitVIPs(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, d.Roles.handoverLimit())
	defer cancel()
	if _, ok := d.RoleWatch.Await(ctx, group, func(s RoleState) bool { return s.Active }); !ok {
		return stillPossible(fmt.Errorf("%s does not serve group %s after %s", d.Settings.Name, group, handoverTimeout))
	}
	return nil
}
