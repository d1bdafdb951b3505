package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/distributor/acme"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// newACME returns the manager that orders certificates for the listeners and shares them within the cluster.
func (s *site) newACME(ctx context.Context) *acme.Manager {
	o := acme.Options{File: s.own.Distributor.ACMEStorage, Log: s.Log.With("component", "acme"), Use: func(list map[string]*tls.Certificate) { s.proxy.SetIssued(list) }}
	o.Covered = func(l *distconf.Listener, name string) bool { return !s.proxy.NeedsCertificate(l.Name, name) }
	o.Respond = func(list []acme.Challenge) {
		out := make([]proxy.Challenge, len(list))
		for i, c := range list {
			out[i] = proxy.Challenge(c)
		}
		ctx, cancel := context.WithTimeout(ctx, shareTimeout)
		defer cancel()
		if err := s.proxy.SetChallenges(ctx, out); err != nil {
			o.Log.Error("not all event loops respond to a challenge", "error", err)
		}
	}
	if s.member == nil {
		return acme.New(o)
	}
	o.Self = s.own.Cluster.Name
	m := acme.New(o)
	s.member.issued.manager.Store(m)
	m.Join(s.member.issued)
	return m
}

// shareTimeout is the time limit of a request to another distributor.
const shareTimeout = 5 * time.Second

// sharedCertificates exchanges certificates with the other distributors of the cluster, in encrypted messages.
type sharedCertificates struct {
	node    *cluster.Node
	log     *slog.Logger
	manager atomic.Pointer[acme.Manager]

	mu   sync.Mutex         // guards the following fields
	seen map[string]fetched // by node
}

// fetched is what was last fetched from a node.
type fetched struct {
	state uint64 // of the node
	ids   uint64 // hash of the requested certificates: with a new name, the same state has more to fetch
}

// shareCertificates sets up the exchange on a node that is not running yet.
func shareCertificates(n *cluster.Node, log *slog.Logger) *sharedCertificates {
	s := &sharedCertificates{node: n, log: log.With("component", "acme"), seen: map[string]fetched{}}
	gossip.CertificatesCall.Serve(n, s.serve)
	return s
}

// others returns the other live distributors that serve any of these certificates, given by their hashes.
func (s *sharedCertificates) others(any []uint64) map[string]gossip.Certificates {
	out := map[string]gossip.Certificates{}
	for name, x := range gossip.CertificatesRecord.Alive(s.node) {
		serves := func(h uint64) bool { _, found := slices.BinarySearch(x.Serves, h); return found }
		if name != s.node.Name() && slices.ContainsFunc(any, serves) {
			out[name] = x
		}
	}
	return out
}

func hashOf(id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	return h.Sum64()
}

func hashes(ids []string) []uint64 {
	out := make([]uint64, len(ids))
	for i, id := range ids {
		out[i] = hashOf(id)
	}
	slices.Sort(out)
	return out
}

// serve returns certificates to a distributor that serves them as well, or adds one of its challenges.
func (s *sharedCertificates) serve(_ context.Context, from string, q gossip.CertificatesRequest) ([]byte, error) {
	m := s.manager.Load()
	if m == nil {
		return nil, errors.New("this distributor is starting")
	}
	ids, _ := m.Versions()
	peer, ok := s.others(hashes(ids))[from]
	if !ok {
		return nil, fmt.Errorf("%s has announced none of the certificates that this distributor serves", from)
	}
	if q.Challenge != nil {
		var c acme.Challenge
		if err := json.Unmarshal(q.Challenge, &c); err != nil {
			return nil, err
		}
		m.Respond(&c, !q.Over)
		return nil, nil
	}
	for _, id := range q.IDs {
		if _, serves := slices.BinarySearch(peer.Serves, hashOf(id)); !serves { // its announcement can arrive later than this request
			return nil, fmt.Errorf("%s has not announced yet that it serves %s", from, id)
		}
	}
	return json.Marshal(m.Newer(q.IDs, q.Have))
}

// Serving implements [acme.Peers].
func (s *sharedCertificates) Serving(id string) []string {
	out := []string{s.node.Name()}
	for name := range s.others([]uint64{hashOf(id)}) {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// Fetch implements [acme.Peers].
func (s *sharedCertificates) Fetch(ctx context.Context) error {
	m := s.manager.Load()
	ids, _ := m.Versions()
	var failed error
	for name, x := range s.others(hashes(ids)) {
		s.mu.Lock()
		known := s.seen[name] == fetched{x.State, hashOf(strings.Join(ids, "\n"))}
		s.mu.Unlock()
		if known || x.State == m.Digest() {
			continue
		}
		ids, have := m.Versions()
		var state acme.State
		err := s.ask(ctx, name, gossip.CertificatesRequest{IDs: ids, Have: have}, &state)
		if err != nil {
			s.log.Debug("failed to fetch the certificates of a distributor; retrying", "node", name, "error", err)
			failed = cmp.Or(failed, err)
			continue
		}
		m.Merge(state)
		s.mu.Lock()
		s.seen[name] = fetched{x.State, hashOf(strings.Join(ids, "\n"))}
		s.mu.Unlock()
	}
	return failed
}

func (s *sharedCertificates) ask(ctx context.Context, to string, q gossip.CertificatesRequest, response any) error {
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	b, err := gossip.CertificatesCall.Ask(ctx, s.node, to, q)
	if err != nil || response == nil {
		return err
	}
	return json.Unmarshal(b, response)
}

// Share implements [acme.Peers].
func (s *sharedCertificates) Share(ctx context.Context, c *acme.Challenge, on bool) {
	b, err := json.Marshal(c)
	if err != nil {
		s.log.Error("failed to encode a challenge", "error", err)
		return
	}
	ids, _ := s.manager.Load().Versions()
	var all sync.WaitGroup
	for name := range s.others(hashes(ids)) {
		all.Go(func() {
			if err := s.ask(ctx, name, gossip.CertificatesRequest{Challenge: b, Over: !on}, nil); err != nil && on {
				s.log.Warn("a distributor does not respond to the challenge; the order fails if the ACME server connects to it", "node", name, "error", err)
			}
		})
	}
	all.Wait()
}

// Announce implements [acme.Peers].
func (s *sharedCertificates) Announce(digest uint64, ids []string) {
	if len(ids) == 0 {
		gossip.CertificatesRecord.Unpublish(s.node)
		return
	}
	if err := gossip.CertificatesRecord.Publish(s.node, gossip.Certificates{State: digest, Serves: hashes(ids)}); err != nil {
		s.log.Warn("failed to announce the certificates of this distributor", "error", err)
	}
}

// watch notifies the manager when other distributors change, until ctx ends.
func (s *sharedCertificates) watch(ctx context.Context) {
	records, stop := s.node.WatchRecords(gossip.CertificatesRecord.Key())
	defer stop()
	members, stopMembers := s.node.WatchMembers()
	defer stopMembers()
	for {
		select {
		case <-ctx.Done():
			return
		case <-records:
		case <-members:
		}
		s.manager.Load().Changed()
	}
}
