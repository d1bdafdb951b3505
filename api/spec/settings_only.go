package spec

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// LoadSettings is like [Load] for the file of a standalone director that has its settings, but no VIPs and services.
func LoadSettings(path string) (*File, error) {
	var raw rawFile
	r, err := conf.Load(path, &raw)
	if err != nil {
		return nil, err
	}
	others := []bool{raw.Cluster.Set, raw.VIPs.Set, raw.Services.Set, raw.Tickets.Set, raw.Timeouts.Set, raw.NeverBan.Set}
	if !raw.Director.Set || slices.Contains(others, true) {
		return nil, fmt.Errorf("%s must have exactly the settings of a standalone director", path)
	}
	raw.VIPs.Set, raw.Services.Set = true, true
	return read(path, r, &raw)
}
