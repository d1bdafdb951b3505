package store

import (
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/cluster/replica"
)

// hasSources reports whether a director that announces theirs has the acknowledged versions of own.
func hasSources(theirs, own map[string]gossip.SourceVersion) bool {
	for name, v := range own {
		if !hasVersion(theirs[name].Version, v.Acked) && !hasVersion(theirs[name].Version, v.Version) {
			return false
		}
	}
	return true
}

// missingCopies returns a warning for each live director that has no version of a source. Voters do not track sources, so nothing else
// keeps an operator from shutting down the directors that have it. Older versions are not reported: each change would cause a warning.
func (x *Sources) missingCopies() (out []string) {
	if len(x.specification().Spec.Sources) == 0 {
		return nil
	}
	all, current := x.o.Peers.SourceHolders(), x.o.Peers.Membership().Directors
	all[x.o.Settings.Name] = gossip.Director{Sources: x.Versions()}
	directors := slices.Sorted(maps.Keys(all))
	for _, source := range x.specification().Spec.Sources {
		i := slices.IndexFunc(directors, func(d string) bool { return VersionOf(all[d].Sources[source.Name].Acked) != replica.Version{} })
		for _, d := range directors {
			if _, has := all[d].Sources[source.Name]; i >= 0 && !has && all[d].Spec.Error == "" && slices.Contains(current, d) {
				out = append(out, fmt.Sprintf("%s does not have source %s yet: keep %s running until it does", d, source.Name, directors[i]))
			}
		}
	}
	return out
}
