package changes

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// rejectNewKeys rejects a change that introduces a key which another director or a live distributor does not support: that
// director could not take over, and the distributor could not restart.
func (s *Sequencer) rejectNewKeys(q *request, d *draft) error {
	all := s.o.Peers.All()
	announced := make(map[string][]string)
	for r, x := range s.o.Peers.Announcements {
		announced[r.Node] = x.Keys
	}
	current := speckeys.All()
	all = slices.DeleteFunc(all, func(name string) bool { return slices.Equal(announced[name], current) })
	distributors := s.o.Peers.OlderDistributors()
	if len(all)+len(distributors) == 0 {
		return nil
	}
	used := usedKeys(d.content)
	head, _ := s.store.LogOf(q.Source).Head()
	specified, subject := s.store.Replica().Log().Len() > 0, "the specification"
	if q.Source != "" {
		subject = "source " + q.Source
	}
	for key := range usedKeys(head.Content) {
		delete(used, key)
	}
	for _, key := range slices.Sorted(maps.Keys(used)) {
		var older, unseen []string
		for _, name := range all {
			switch keys, seen := announced[name]; {
			case seen && !slices.Contains(keys, key):
				older = append(older, name)
			case !seen && specified && !q.Change.Force: // the first specification is often applied before all hosts are up
				unseen = append(unseen, name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(distributors)) {
			if speckeys.NeedsDistributors(key) && !slices.Contains(distributors[name], key) {
				older = append(older, name)
			}
		}
		if len(older) > 0 {
			return admin.Refuse(http.StatusBadRequest, "%s: line %d: %s is not supported by the version on %s: upgrade first",
				subject, used[key], key, strings.Join(older, ", "))
		}
		if len(unseen) > 0 {
			return admin.Refuse(http.StatusBadRequest, "%s: line %d: %s may not be supported by %s, which is down: "+
				"start it, or if it has this version, use drover apply --force", subject, used[key], key, strings.Join(unseen, ", "))
		}
	}
	return nil
}

// SupportsDrainedMembers reports whether all directors, even those that are down, and all live nodes support that key.
func (s *Sequencer) SupportsDrainedMembers() bool {
	lacking := s.o.Peers.All()
	for r, x := range s.o.Peers.Announcements {
		if slices.Contains(x.Keys, speckeys.DrainedMembers) {
			lacking = slices.DeleteFunc(lacking, func(name string) bool { return name == r.Node })
		}
	}
	return len(lacking)+len(gossip.WithoutLifeCycle(s.o.Node)) == 0
}

// usedKeys returns the new keys of a specification with their lines; none if it is invalid.
func usedKeys(content []byte) map[string]int {
	_, tree, err := spec.ParseTree("the specification", content)
	if err != nil {
		return nil
	}
	return speckeys.Used(tree)
}
