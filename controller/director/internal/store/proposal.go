package store

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/wakeup"
)

// OutcomeTimeout limits the wait for the outcome of a change that was not acknowledged in time. Together with
// [replica.DefaultTimeout], it is shorter than the wait of a command, which therefore learns the version.
const OutcomeTimeout = 4 * time.Second

// Proposal is a validated change of the specification or a source.
type Proposal struct {
	Epoch   uint64          // in which this director is active
	Base    replica.Version // apply only on top of this version; zero: any version
	Content []byte
	File    *spec.File // the parsed content
	Meta    replica.Meta
}

// store makes the proposal the newest change of a log.
func (p *Proposal) store(ctx context.Context, rep *replica.Replicator) (replica.Result, error) {
	if len(p.Content) > replica.MaxContent { // with the drains that it keeps
		return replica.Result{}, admin.Refuse(http.StatusRequestEntityTooLarge, "the specification has %d bytes, which exceeds the limit of %d",
			len(p.Content), replica.MaxContent)
	}
	return rep.Change(ctx, p.Epoch, p.Base, p.Content, p.Meta)
}

// Propose stores a change on all directors; see [replica.Replicator.Change]. [Store.RecordFile] must precede it.
func (s *Store) Propose(ctx context.Context, p Proposal) (replica.Result, error) {
	if s.edits != nil && p.Base == replica.Empty() { // the file, which had no version, has just got the first one
		p.Base = replica.Version{Epoch: p.Epoch, Index: 1}
	}
	if len(p.File.Warnings) == 0 { // warnings name the version
		s.mu.Lock()
		s.lastParsed = parsedText{p.Content, p.File}
		s.mu.Unlock()
	}
	return p.store(ctx, s.rep)
}

// Propose is like [Store.Propose] for a source, and puts its newest version into force.
func (x *Sources) Propose(ctx context.Context, l *SourceLog, p Proposal) (replica.Result, error) {
	x.setProposed(parsedSource{p.Content, p.File})
	res, err := p.store(ctx, l.Replicator)
	x.adopt()
	x.setProposed(parsedSource{})
	wakeup.Signal(x.updated)
	return res, err
}

// Newest returns the specification that the next change replaces. It may be stored, but not in force yet.
func (s *Store) Newest() edit.Document {
	head, stored := s.rep.Log().Head()
	s.mu.Lock()
	inForce := s.inForce
	fileChanged := s.edits != nil && (s.edits.base == nil || !s.edits.base.Equal(&s.own.Spec))
	s.mu.Unlock()
	if stored && !fileChanged {
		if f, err := s.parsed(head.Content, head.Version.String()); err == nil {
			return edit.Document{Text: head.Content, Spec: &f.Spec}
		}
	}
	return edit.Document{Spec: &inForce.Spec}
}

// AwaitAdoption waits briefly until an edit is in force. A standalone director returns the specification in force to the next command,
// which would otherwise not see this change.
func (s *Store) AwaitAdoption(ctx context.Context, v replica.Version) {
	ctx, cancel := context.WithTimeout(ctx, OutcomeTimeout)
	defer cancel()
	for updated := s.NextUpdate(); VersionOf(s.Source().Version).Less(v); updated = s.NextUpdate() {
		select {
		case <-updated:
		case <-ctx.Done():
			return
		}
	}
}

// NewVIPs returns the VIPs of next that are missing in old.
func NewVIPs(old, next *spec.Spec) (out []spec.VIP) {
	known := make(map[netip.Addr]bool, len(old.VIPs))
	for i := range old.VIPs {
		known[old.VIPs[i].Prefix.Addr()] = true
	}
	for _, v := range next.VIPs {
		if !known[v.Prefix.Addr()] {
			out = append(out, v)
		}
	}
	return out
}
