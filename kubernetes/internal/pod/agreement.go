package pod

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// agree returns the record after this pod's changes to it.
func (s *supervisor) agree(ctx context.Context) (*record, error) {
	reading, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	// In this order, the values are never older than the record that they change.
	secret, secretErr := s.cluster.Secret(reading, s.values.Namespace, s.values.recordName())
	values, err := s.values.current(reading, s.cluster)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(marshal(values), marshal(s.values)) {
		s.retryAt = time.Time{}
	}
	s.values = values
	if secretErr != nil {
		return nil, secretErr
	}
	p, err := s.newPlanner(reading, secret)
	if err != nil {
		return nil, err
	}
	s.plan(p)
	if secret.Owned && bytes.Equal(marshal(p.record), secret.Data[recordKey]) {
		return p.record, nil
	}
	p.Revision++
	secret.Data, secret.Owned = map[string][]byte{recordKey: marshal(p.record), clusterKey: p.key}, true
	if err := s.cluster.SetSecret(ctx, values.Namespace, values.recordName(), secret); err != nil {
		return p.record, writeError{err}
	}
	return p.record, nil
}

// writeError is the failure to write a record that was just read. Its cause, such as a full etcd, applies to all pods.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

// lacksAPIServer reports whether the last pass has failed to read. Only the pod of the active director writes most changes, so failed
// writes would pass the VIPs from one director to the next.
func (s *supervisor) lacksAPIServer() bool {
	return s.recordErr != nil && !errors.As(s.recordErr, new(writeError))
}

// readRecord returns the record in a Secret, otherwise the record of release 0.7, otherwise a new one.
func (s *supervisor) readRecord(ctx context.Context, secret *Secret) (r *record, err error) {
	if len(secret.Data[recordKey]) > 0 {
		return parseRecord(secret)
	}
	if len(secret.Data[legacyKey]) == 0 {
		secret, err = s.cluster.Secret(ctx, s.values.Namespace, s.values.Release)
		if err != nil {
			return nil, err
		}
	}
	return importRecord(secret)
}

func (s *supervisor) newPlanner(ctx context.Context, secret *Secret) (*planner, error) {
	r, err := s.readRecord(ctx, secret)
	if err != nil {
		return nil, fmt.Errorf("the record in Secret %s: %w", s.values.recordName(), err)
	}
	if s.record != nil {
		r = s.record.restore(r, s.node)
	}
	p := &planner{record: r, self: s.node, values: s.values, nodes: make(map[string]Node), director: new(clusterState), site: s.site,
		watch: &s.watch, patience: 2*s.spareInterval + 2*gatherTime}
	p.selectedNodes = func() map[string]Node { return s.selectedNodes(ctx, p.patience) }
	for _, name := range slices.AppendSeq([]string{s.node}, maps.Keys(r.Members)) {
		if _, known := p.nodes[name]; known {
			continue
		}
		p.nodes[name], err = s.cluster.Node(ctx, name, s.values.NodeSelector)
		if err != nil {
			return nil, err
		}
	}
	if s.process.runsWith(r.launch(s.node)) {
		p.director = s.state
	}
	return p, nil
}

// selectedNodes returns the nodes that get a pod, from a list up to some age. After a failure, this pod knows of no better node.
func (s *supervisor) selectedNodes(ctx context.Context, age time.Duration) map[string]Node {
	if time.Since(s.listed) > age {
		s.selected, _ = s.cluster.Nodes(ctx, s.values.NodeSelector)
		s.listed = time.Now()
	}
	return s.selected
}

// plan makes this pod's changes to the record.
func (s *supervisor) plan(p *planner) {
	s.watch.beginPass(time.Now())
	s.nodes, s.departing = p.nodes, !p.nodes[s.node].Selected
	s.report(invalidValues, p.acceptValues(s.values))
	s.checkBackup(p)
	s.updateMembership(p)
	s.optional = !p.hasVacancy() && !p.Members[s.node].Votes
	if !s.retired {
		p.advance()
	}
	s.joining = p.fit(s.node) && p.needed() && s.obstacle == nil && (!p.Members[s.node].Votes || p.wantsPriority()) && !p.upgrading()
}

// updateMembership adds this pod to the members, updates its entry, or removes it.
func (s *supervisor) updateMembership(p *planner) {
	if p.inherited(s.node) {
		return // until the successor has replaced it
	}
	p.edit(s.node, func(m *member) {
		m.Connected, m.Retired = m.Votes || p.isVoter(s.node) || s.network != nil, s.retired
		m.Blank = m.Votes && !p.Priority && !exists(p.launch(s.node).votersPath(s.node))
	})
	switch m := p.Members[s.node]; {
	case p.isVoter(s.node) && !m.Votes: // see [planner.changePair]
	case m.Lost && !m.Votes && s.process.running() && !s.hasJoined:
		s.obstacle = fmt.Errorf("the director on node %s was replaced, because it did not reach the active one", s.node)
		s.retryAt = time.Now().Add(rejoinDelay)
		delete(p.Members, s.node)
	case !p.needed() || s.stopping && !m.Votes:
		s.obstacle = nil
		delete(p.Members, s.node)
	case time.Now().After(s.retryAt):
		s.postpone(p.assignAddresses(s.node))
	case !m.Connected:
		delete(p.Members, s.node) // leaves the vacancy to another pod
	}
}

// postpone delays the next attempt to get addresses after an error. Each attempt lists all Services.
func (s *supervisor) postpone(err error) {
	s.obstacle = err
	if err != nil && s.process.running() {
		s.retryAt = time.Now().Add(maxSpareInterval)
	} else if err != nil {
		s.retryAt = time.Now().Add(retryPasses * s.spareInterval)
	}
}
