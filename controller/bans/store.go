// Package bans keeps the banned clients of a cluster, apart from its specification.
//
// Any director accepts a change. It stores the change, and has each live director fetch and store it, before it responds. Directors also
// publish a digest of their bans, and fetch from each one whose digest differs. No majority is needed: both sides of a partition can ban,
// and afterwards all have the bans of both, without those that either has lifted.
package bans

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Store has the bans that one director knows. It is safe for concurrent use.
type Store struct {
	origin  string
	changed chan struct{} // capacity 1, for the filter
	stirred chan struct{} // capacity 1, for [Service.Run]

	// writing holds a token from the calculation of a change until it is stored. It guards journal.
	writing chan struct{}
	journal journal

	mu       sync.Mutex // guards what follows
	set      *set
	banned   *admission.Bans // nil after a change
	unstored error           // why the last change is not on the disk
}

// Open returns the store in a directory; "" stores nothing. If the file is damaged, it also returns an error.
func Open(dataDir string) (*Store, error) {
	s := &Store{origin: rand.Text()[:13], changed: make(chan struct{}, 1), stirred: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
	if dataDir != "" {
		s.journal.path = filepath.Join(dataDir, journalFile)
	}
	var err error
	s.set, err = s.journal.read()
	s.expire(time.Now())
	return s, err
}

// Changed implements [admission.BanList].
func (s *Store) Changed() <-chan struct{} { return s.changed }

// Banned implements [admission.BanList].
func (s *Store) Banned() *admission.Bans {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.banned == nil {
		s.banned = &admission.Bans{Prefixes: s.set.prefixes()}
	}
	return s.banned
}

// prefixes returns [admission.Bans].Prefixes. They are sorted, because the filter would otherwise sort all lists for each further ban.
func (s *set) prefixes() map[string][]netip.Prefix {
	out, singles := make(map[string][]netip.Prefix), make(map[string][]netip.Prefix)
	for r := range s.inForce() {
		for _, key := range slices.Compact([]string{r.Service, cmp.Or(r.Endpoint, r.Service)}) {
			if r.List == "" {
				singles[key] = append(singles[key], r.Prefixes...)
			} else {
				out[key] = mergeSorted(out[key], r.Prefixes)
			}
		}
	}
	for key, list := range singles {
		slices.SortFunc(list, netip.Prefix.Compare)
		out[key] = mergeSorted(out[key], list)
	}
	return out
}

// mergeSorted returns the prefixes of two lists, which is sorted if they are. It can be one of them.
func mergeSorted(a, b []netip.Prefix) []netip.Prefix {
	if len(a) == 0 {
		return b
	}
	out := make([]netip.Prefix, 0, len(a)+len(b))
	for _, p := range b {
		n := 0
		for n < len(a) && a[n].Addr().Less(p.Addr()) {
			n++
		}
		out, a = append(append(out, a[:n]...), p), a[n:]
	}
	return append(out, a...)
}

// hasBans reports whether any ban is in force.
func (s *Store) hasBans() (found bool) {
	s.read(func(x *set) {
		for range x.inForce() {
			found = true
			break
		}
	})
	return found
}

// read calls f with the set, which it must not modify.
func (s *Store) read(f func(*set)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.set)
}

// applyLocked makes a change in memory.
func (s *Store) applyLocked(d *delta) {
	s.set.apply(d)
	if len(d.Add)+len(d.Drop) > 0 {
		s.banned = nil
		wakeup.Signal(s.changed)
	}
	wakeup.Signal(s.stirred)
}

// notStoredError means that a change is in force, but would not survive a restart.
type notStoredError struct{ error }

// change makes the change that plan returns, and stores it. An empty one only stores what an earlier call could not.
func (s *Store) change(ctx context.Context, plan func(*set) (*delta, error)) error {
	select {
	case s.writing <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	s.mu.Lock()
	d, err := plan(s.set)
	needed := err == nil && (!d.empty() || s.unstored != nil)
	if needed {
		s.applyLocked(d)
	}
	s.mu.Unlock()
	if !needed {
		<-s.writing
		return err
	}
	written := make(chan error, 1)
	go func() { // a stalled disk must not block the caller
		defer func() { <-s.writing }()
		err := s.journal.write(d, func() (whole *delta) { s.read(func(x *set) { whole = x.whole() }); return whole })
		s.mu.Lock()
		s.unstored = err
		s.mu.Unlock()
		written <- err
	}()
	select {
	case err = <-written:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return notStoredError{err}
	}
	return nil
}

// storageError returns why the last change is not on the disk.
func (s *Store) storageError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unstored
}

// keepExpired is how long an expired ban stays in the set. Other directors take its removal for an unban, and the clock of one can be hours
// ahead after a boot.
const keepExpired = 24 * time.Hour

// expire ends the expired bans, and returns when the next one ends; zero if none does. The next start would do the same, so that needs no
// write.
func (s *Store) expire(now time.Time) (next time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var d delta
	kept := 0
	for r := range s.set.all() {
		if r.expired(now) != r.expired(s.set.now) {
			s.banned = nil
			wakeup.Signal(s.changed)
		}
		switch {
		case r.expired(now):
			kept += len(r.Prefixes)
			if r.expired(now.Add(-keepExpired)) || kept > api.MaxBannedPrefixes {
				d.Drop = append(d.Drop, r.id)
			}
		case r.Until.IsZero():
		case next.IsZero() || r.Until.Before(next):
			next = r.Until
		}
	}
	s.set.now = now.Round(0)
	if !d.empty() {
		s.applyLocked(&d)
	}
	if next.IsZero() && kept > 0 {
		return now.Add(keepExpired) // the clock may be set back
	}
	return next
}

// Covering returns the bans that contain an address. For a list, Prefix is its entry.
func (s *Store) Covering(a netip.Addr) (out []api.Ban) {
	s.read(func(x *set) {
		out = overlapping(x, netip.PrefixFrom(a, a.BitLen()).Overlaps, func(*record) bool { return true })
	})
	return out
}

// maxOverlapping limits the bans in a response about some clients.
const maxOverlapping = 16

// overlapping returns some of the selected records that have a prefix which satisfies overlaps.
func overlapping(s *set, overlaps func(netip.Prefix) bool, selected func(*record) bool) (out []api.Ban) {
	for r := range s.inForce() {
		for _, p := range r.Prefixes {
			if len(out) < maxOverlapping && overlaps(p) && selected(r) {
				b := r.ban()
				b.Prefix = p
				out = append(out, b)
				break
			}
		}
	}
	return out
}
