package director

import (
	"cmp"
	"log/slog"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

// reportPending reports the keys of a reloaded file that take effect at the next start.
func (c *Cluster) reportPending(f *spec.File) {
	keys := gossip.PendingKeys(c.Settings, cmp.Or(f.Cluster, c.Settings))
	if f.Director.Socket != c.o.File.Director.Socket {
		keys = append(keys, "director.socket")
	}
	if f.Director.CheckMark != c.o.File.Director.CheckMark {
		keys = append(keys, "director.check_mark")
	}
	if len(keys) > 0 {
		c.events.add(slog.LevelWarn, notifyconf.Reload, "changes to these keys take effect at the next start: %s", strings.Join(keys, ", "))
	}
	if err := gossip.ReportPending(c.Node, keys, "run drover restart on "+c.Settings.Name); err != nil {
		c.log.Warn("failed to report the changes that need a restart", "error", err)
	}
}
