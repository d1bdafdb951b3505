package replica

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// Limits of a log.
const (
	MaxHistory      = 50
	MaxHistoryBytes = 64 << 20
)

var (
	// ErrConflict means that the version in force is not the one on which a change is based.
	ErrConflict = errors.New("the specification was changed meanwhile")

	// ErrDeposed means that a director with a higher epoch has taken over.
	ErrDeposed = errors.New("a director with a higher epoch has taken over")

	// ErrDiverged means that another change has the same version.
	ErrDiverged = errors.New("another change has the same version")

	// ErrBehind means that this director lacks an acknowledged change.
	ErrBehind = errors.New("this director lacks an acknowledged change")

	// ErrUnknown means that a version is not in the history.
	ErrUnknown = errors.New("not in the history")
)

// item is a change in a log, with its precomputed reference.
type item struct {
	ref   Ref
	entry Entry
}

// Log is the sequence of changes known to one director. It is immutable: its methods return modified copies.
// The zero Log is empty.
type Log struct {
	items []item // newest first, Change is unique; never modified in place
	acked Version
	seen  uint64 // highest epoch passed to Seen
	lossy uint64 // epoch passed to GiveUp

	archived []item // older than items, newest first; only set by [Replicator.History]
}

// keep sorts refs, newest first, and removes those beyond the limits of a log. Of changes that restate the same one,
// only the newest remains. A ref that is removed from a set is also removed from every larger set, so that merges commute.
func keep[T any](all []T, ref func(T) Ref) []T {
	slices.SortFunc(all, func(a, b T) int { return ref(b).compare(ref(a)) })
	out := all[:0]
	size := 0
	for _, it := range all {
		r := ref(it)
		if slices.ContainsFunc(out, func(o T) bool { return ref(o).Change == r.Change }) {
			continue
		}
		// Whether an entry remains must depend only on newer ones: if the sum included its own size, removing
		// it would make room for older entries in the next merge.
		if len(out) == MaxHistory || size > MaxHistoryBytes-MaxContent {
			break
		}
		size += r.Size
		out = append(out, it)
	}
	clear(all[len(out):])
	return out
}

func (l Log) with(more ...item) Log {
	all := make([]item, 0, len(l.items)+len(more))
	all = append(append(all, l.items...), more...)
	l.items = keep(all, func(it item) Ref { return it.ref })
	return l
}

// Len returns the number of changes in the history.
func (l Log) Len() int { return len(l.items) }

// Head returns the newest change, which is the one in force.
func (l Log) Head() (Entry, bool) {
	if len(l.items) == 0 {
		return Entry{}, false
	}
	return l.items[0].entry, true
}

// Version returns the version of the newest change, zero if there is none.
func (l Log) Version() Version {
	e, _ := l.Head()
	return e.Version
}

// Acked returns the newest version known to be acknowledged. It is newer than Version if this
// director is behind.
func (l Log) Acked() Version { return l.acked }

// Epoch returns the highest known epoch. A new activation must have a higher one, even after all
// directors were down.
func (l Log) Epoch() uint64 { return max(l.Version().Epoch, l.acked.Epoch, l.seen) }

// Seen records that a director is active in epoch: Append rejects changes of older epochs.
func (l Log) Seen(epoch uint64) Log {
	if epoch <= maxNumber {
		l.seen = max(l.seen, epoch)
	}
	return l
}

// GiveUp allows the director that is active in epoch to order changes although it lacks an acknowledged one, which is then lost. This applies
// if an operator forced it to become active.
func (l Log) GiveUp(epoch uint64) Log {
	l.lossy = epoch
	return l
}

// Acknowledge records that v and all previous changes are acknowledged.
func (l Log) Acknowledge(v Version) Log {
	if l.acked.Less(v) {
		l.acked = v
	}
	return l
}

// mayOrder returns an error if a director that is active in epoch cannot order a change.
func (l Log) mayOrder(epoch uint64) error {
	switch {
	case epoch < 1 || epoch > maxNumber:
		return fmt.Errorf("epoch %d must be from 1 to %d", epoch, uint64(maxNumber))
	case epoch < l.Epoch():
		return fmt.Errorf("epoch %d cannot order a change: epoch %d has started: %w", epoch, l.Epoch(), ErrDeposed)
	case l.Version().Less(l.acked) && epoch != l.lossy:
		return fmt.Errorf("version %v is acknowledged, but the newest one on this director is %v: %w", l.acked, l.Version(), ErrBehind)
	}
	return nil
}

// CheckBase returns an error that wraps ErrConflict unless base is the version in force, [Empty] for an empty log, or zero.
func (l Log) CheckBase(base Version) error {
	if base.IsZero() {
		return nil
	}
	head, ok := l.Head()
	switch {
	case !ok && base == Empty():
		return nil
	case !ok:
		return fmt.Errorf("version %v is not in force: the specification is empty: %w", base, ErrConflict)
	case base == Empty():
		return fmt.Errorf("there is a specification already, version %v by %q: %w", head.Change, head.Who, ErrConflict)
	}
	if base != head.Version && base != head.Change {
		return fmt.Errorf("version %v is not in force, %v is, by %q at %s (%s): %w", base, head.Change, head.Who,
			head.Time().UTC().Format("2006-01-02 15:04:05Z"), head.What, ErrConflict)
	}
	return nil
}

// Propose appends content as the newest change, for the director that is active in epoch. Unless
// base is zero, it must be the version in force; otherwise the error wraps ErrConflict.
func (l Log) Propose(epoch uint64, base Version, content []byte, m Meta) (Log, Entry, error) {
	if err := l.mayOrder(epoch); err != nil {
		return l, Entry{}, err
	}
	if err := l.CheckBase(base); err != nil {
		return l, Entry{}, err
	}
	when, err := nanoseconds(m.When)
	if err != nil {
		return l, Entry{}, err
	}
	head, _ := l.Head()
	v := Version{Epoch: epoch, Index: head.Version.Index + 1}
	e := Entry{Version: v, Change: v, Parent: head.Change, When: when, Who: m.Who, What: m.What, Node: m.Node}
	if len(content) <= MaxContent {
		e.Content = append([]byte{}, content...)
		e.Hash = sha256.Sum256(e.Content)
	} else {
		e.Content = content // rejected below
	}
	if err := e.checkTexts(); err != nil {
		return l, Entry{}, err
	}
	if err := e.check(); err != nil {
		return l, Entry{}, err
	}
	return l.with(item{e.Ref(), e}), e, nil
}

// Restate appends the newest change again under epoch, with its index. It returns false and changes nothing
// if the log is empty or already ends in that epoch.
func (l Log) Restate(epoch uint64) (Log, Entry, bool, error) {
	head, ok := l.Head()
	if !ok || head.Version.Epoch == epoch {
		return l, Entry{}, false, nil
	}
	if err := l.mayOrder(epoch); err != nil {
		return l, Entry{}, false, err
	}
	head.Version.Epoch = epoch
	return l.with(item{head.Ref(), head}), head, true, nil
}

// Append adds a change that another director ordered. It returns false and changes nothing if the log already
// contains the change or a later one based on it. An error means that the change was rejected.
func (l Log) Append(e Entry) (Log, bool, error) {
	if err := e.check(); err != nil {
		return l, false, err
	}
	it := item{e.Ref(), e}
	head := l.Version()
	switch {
	case e.Version.Epoch < max(head.Epoch, l.seen):
		return l, false, fmt.Errorf("version %v is rejected: epoch %d has started: %w", e.Version, max(head.Epoch, l.seen), ErrDeposed)
	case head.Less(e.Version):
		return l.with(it), true, nil
	}
	for _, have := range l.items {
		if have.ref.Version != e.Version {
			continue
		}
		if have.ref.ID != it.ref.ID {
			return l, false, fmt.Errorf("version %v by %q is rejected: this director has it from %q: %w", e.Version, e.Node, have.entry.Node, ErrDiverged)
		}
		return l, false, nil
	}
	// The same director ordered a newer change based on this one, and the log contains that.
	return l, false, nil
}

// Merge returns the union of l and o. It is commutative, associative and idempotent. Of the epochs that were passed to Seen,
// the higher one remains.
func (l Log) Merge(o Log) Log {
	m := l.with(o.items...).Acknowledge(o.acked)
	return m.Seen(o.seen)
}

// Since returns the changes that are newer than v, oldest first.
func (l Log) Since(v Version) []Entry {
	var out []Entry
	for _, it := range slices.Backward(l.items) {
		if v.Less(it.ref.Version) {
			out = append(out, it.entry)
		}
	}
	return out
}

// List returns the history, newest first.
func (l Log) List() []Entry {
	out := make([]Entry, len(l.items)+len(l.archived))
	for i, it := range l.all() {
		out[i] = it.entry
	}
	return out
}

// Get returns the change with version v, or the one that was first ordered as v.
func (l Log) Get(v Version) (Entry, error) {
	for _, it := range l.all() {
		if it.ref.Version == v || it.ref.Change == v {
			return it.entry, nil
		}
	}
	return Entry{}, fmt.Errorf("version %v is %w (the oldest is %v)", v, ErrUnknown, l.oldest())
}

// oldest returns the version under which the oldest change was first ordered.
func (l Log) oldest() Version {
	if len(l.items) == 0 {
		return Version{}
	}
	all := l.all()
	return all[len(all)-1].ref.Change
}

// all returns the changes including the archived ones, newest first.
func (l Log) all() []item { return append(slices.Clip(l.items), l.archived...) }

// Abandoned returns the versions in the history on which the newest change is not based. Their director lost its lease before they were
// acknowledged. [Log.Outcome] reports whether that is final.
func (l Log) Abandoned() []Version {
	var out []Version
	for _, it := range l.items {
		if based, known := l.basedOn(it.ref.Change); known && !based {
			out = append(out, it.ref.Version)
		}
	}
	return out
}

// Digest summarizes the content of a log.
type Digest struct {
	Head  Version
	Acked Version
	Hash  [sha256.Size]byte // over the IDs in Refs; equal for equal histories
	Refs  []Ref             // newest first
}

// Digest returns the summary of l, for comparison with a peer's.
func (l Log) Digest() Digest {
	d := Digest{Head: l.Version(), Acked: l.acked, Refs: make([]Ref, len(l.items))}
	for i, it := range l.items {
		d.Refs[i] = it.ref
	}
	d.Hash = hashRefs(d.Refs)
	return d
}

func hashRefs(refs []Ref) [sha256.Size]byte {
	var b bytes.Buffer
	for _, r := range refs {
		b.Write(r.ID[:])
	}
	return sha256.Sum256(b.Bytes())
}

// Missing returns the changes that a peer with digest d has and l lacks, newest first. Changes that l would not keep are omitted.
func (l Log) Missing(d Digest) []Ref {
	have := l.Digest().Refs
	var out []Ref
	for _, r := range keep(append(slices.Clone(have), d.Refs...), func(r Ref) Ref { return r }) {
		if !slices.Contains(have, r) {
			out = append(out, r)
		}
	}
	return out
}
