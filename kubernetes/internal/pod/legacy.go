package pod

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// legacyKey has the directors of release 0.7, in a Secret that Helm owns. The UID of that Secret names their data directory.
const legacyKey = "directors"

type legacyMember struct {
	Addresses []netip.Addr `json:"addresses"`
	Voters    []string     `json:"voters"` // the nodes with which its director last started
}

func legacyMembers(s *Secret) (map[string]legacyMember, error) {
	members := make(map[string]legacyMember)
	if err := json.Unmarshal(s.Data[legacyKey], &members); err != nil && len(s.Data[legacyKey]) > 0 {
		return nil, fmt.Errorf("%s in the Secret of the release: %w", legacyKey, err)
	}
	return members, nil
}

// importRecord converts the Secret of release 0.7, or the copy that an upgrade has made of it. An empty one gives a new record.
func importRecord(s *Secret) (*record, error) {
	r := newRecord()
	members, err := legacyMembers(s)
	if len(members) == 0 {
		return r, err
	}
	r.ID, r.key, r.Legacy = cmp.Or(string(s.Data["id"]), s.UID), s.Data[clusterKey], true
	names, best := slices.Sorted(maps.Keys(members)), 0.0
	for _, node := range names {
		m := members[node]
		r.Members[node] = member{Addresses: m.Addresses}
		// A dead node still has an earlier list.
		agreeing := filter(names, func(other string) bool { return slices.Equal(members[other].Voters, m.Voters) })
		if share := float64(len(agreeing)) / float64(len(m.Voters)); len(m.Voters) > 0 && share > best {
			r.Voters, best = m.Voters, share
		}
	}
	r.Priority = len(r.Voters) == 2
	r.settle()
	return r, r.validate()
}
