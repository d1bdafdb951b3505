package pod

import (
	"bytes"
	"cmp"
	"context"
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
	Added     bool         `json:"added"`  // after the cluster was founded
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

// exportRecord keeps the Secret of release 0.7 ready for a rollback. Nothing else depends on this copy.
func (s *supervisor) exportRecord(ctx context.Context, r *record) error {
	secret, err := s.cluster.Secret(ctx, s.values.Namespace, s.values.Release)
	if err != nil || secret.UID != r.ID {
		return err
	}
	members := make(map[string]legacyMember)
	for _, node := range r.Voters {
		members[node] = legacyMember{Addresses: r.Members[node].Addresses, Voters: r.Voters}
	}
	return s.writeLegacy(ctx, secret, members, r.key)
}

func (s *supervisor) writeLegacy(ctx context.Context, secret *Secret, members map[string]legacyMember, key []byte) error {
	data := map[string][]byte{legacyKey: marshal(members), clusterKey: key}
	if maps.EqualFunc(data, secret.Data, bytes.Equal) {
		return nil
	}
	secret.Data = data
	return s.cluster.SetSecret(ctx, s.values.Namespace, s.values.Release, secret)
}

// followLegacyChart returns the record that the chart of release 0.7 dictates, as it does during a rollback. A director that the chart
// does not list votes until the listed ones are in force.
func (s *supervisor) followLegacyChart(ctx context.Context) (*record, error) {
	secret, err := s.cluster.Secret(ctx, s.values.Namespace, s.values.Release)
	if err != nil {
		return nil, err
	}
	members, err := legacyMembers(secret)
	if err != nil {
		return nil, err
	}
	r, nodes, founded := cmp.Or(s.record, newRecord()).clone(), s.values.LegacyNodes, len(members) > 0
	if founded {
		r.key = secret.Data[clusterKey]
	}
	for node, m := range members {
		r.Members[node] = member{Addresses: m.Addresses}
	}
	r.ID, r.Legacy, r.Revision = secret.UID, true, 0
	s.report(invalidValues, r.acceptValues(s.values))
	p := &planner{record: r, values: s.values, site: s.site, nodes: make(map[string]Node)}
	for _, node := range slices.AppendSeq(slices.Clone(nodes), maps.Keys(r.Members)) {
		p.nodes[node] = Node{Exists: true}
	}
	for _, node := range nodes {
		m, known := members[node]
		if err := p.assignAddresses(node); err != nil && !known {
			return nil, err
		}
		m.Addresses, m.Added = r.Members[node].Addresses, m.Added || founded && !known
		if node == s.node {
			m.Voters = nodes
		}
		members[node] = m
	}
	s.applyLegacyVoters(r, members[s.node].Added)
	return r, s.writeLegacy(ctx, secret, members, r.key)
}

func (s *supervisor) applyLegacyVoters(r *record, added bool) {
	nodes := s.values.LegacyNodes
	lingers := s.process.running() && !r.Priority && len(nodes) != 2 && !s.state.hasVoters(nodes)
	r.Voters, r.Priority = nodes, len(nodes) == 2
	r.settle()
	r.edit(s.node, func(m *member) { m.Votes = m.Votes || lingers })
	if !r.Members[s.node].Votes {
		delete(r.Members, s.node)
	}
	if !added {
		r.InForce = nil
	}
	s.departing = !slices.Contains(nodes, s.node)
}
