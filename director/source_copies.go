package director

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/gossip"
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

// sourceHolders returns the announcements of the other live directors, and of those that were removed from this cluster but still run.
// Voters do not track sources, so the list of voters can change before a new director has fetched them.
func (p *peers) sourceHolders() map[string]gossip.Director {
	out := p.others()
	if p.election == nil {
		return out
	}
	id := p.election.Membership().Identity.ID
	for _, r := range p.node.Records(gossip.DirectorRecord) {
		if _, known := out[r.Node]; known || r.Node == p.o.Name || r.State != cluster.Alive {
			continue
		}
		var d gossip.Director
		if json.Unmarshal(r.Value, &d) == nil && d.Cluster != 0 && d.Cluster == id {
			out[r.Node] = d
		}
	}
	return out
}

// missingCopies returns a warning for each live director that has no version of a source. Voters do not track sources, so nothing else
// keeps an operator from shutting down the directors that have it. Older versions are not reported: each change would cause a warning.
func (x *sources) missingCopies() (out []string) {
	if len(x.s.Written().Spec.Sources) == 0 {
		return nil
	}
	all, current := x.s.peers.sourceHolders(), x.s.peers.membership().directors
	all[x.s.o.Name] = gossip.Director{Sources: x.versions()}
	directors := slices.Sorted(maps.Keys(all))
	for _, source := range x.s.Written().Spec.Sources {
		i := slices.IndexFunc(directors, func(d string) bool { return versionOf(all[d].Sources[source.Name].Acked) != replica.Version{} })
		for _, d := range directors {
			if _, has := all[d].Sources[source.Name]; i >= 0 && !has && all[d].Spec.Error == "" && slices.Contains(current, d) {
				out = append(out, fmt.Sprintf("%s does not have source %s yet: keep %s running until it does", d, source.Name, directors[i]))
			}
		}
	}
	return out
}
