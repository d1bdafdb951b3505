package speaker

import (
	"log/slog"
	"net/netip"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
)

// MaxOrder is the former name of MaxConfig.
//
// Deprecated: use [MaxConfig].
const MaxOrder = MaxConfig

// Teller is the former name of Updater.
//
// Deprecated: use [Updater].
type Teller = Updater

// NewTeller returns an updater.
//
// Deprecated: use [NewUpdater].
func NewTeller(self netip.Addr, log *slog.Logger) *Updater { return NewUpdater(self, log) }

// OrderOf returns the configuration for the given settings.
//
// Deprecated: use [ConfigFor].
func OrderOf(o *bgpconf.Options, self netip.Addr, routes []Route) (*Config, error) {
	return ConfigFor(o, self, routes)
}
