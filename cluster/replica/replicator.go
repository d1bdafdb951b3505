package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

// Defaults and limits of a Replicator.
const (
	DefaultTimeout = 10 * time.Second
	DefaultAttempt = 2 * time.Second
	DefaultRetry   = 50 * time.Millisecond

	maxWaiting = 64 // queued changes
)

var (
	// ErrNotAcknowledged means that a change is stored on this director, but not on all required ones. It may survive.
	ErrNotAcknowledged = errors.New("not acknowledged")

	// ErrBusy means that too many changes are queued.
	ErrBusy = fmt.Errorf("%d changes are already waiting", maxWaiting)
)

// Peers are the other directors.
type Peers interface {
	// Live returns the names of the live directors.
	Live() []string

	// All returns the names of all known directors, live or not. It is used for results such as "1 of 2 directors".
	All() []string

	// Request sends a request of at most MaxMessage bytes to the Serve method of a live director and returns the
	// response.
	Request(ctx context.Context, peer string, request []byte) ([]byte, error)
}

// Options of a Replicator.
type Options struct {
	Node  string // name of this director
	Store *Store
	Peers Peers

	// Confirm is called when a change is stored on all live directors, before it is acknowledged. It must return nil only
	// if a majority of voters knows that v is acknowledged, and the lease of v.Epoch was still
	// held after that. If Confirm is nil, every change is confirmed: a deposed director may then acknowledge a change that is lost.
	Confirm func(ctx context.Context, v Version) error

	// Leaseless means that several directors can be active at once, and that an active one may lack acknowledged changes. Nothing is
	// restated then, and a director fetches the changes of the live ones before it orders its own.
	Leaseless bool

	// Routine reports whether a change is routine, so that it must not displace others from [Replicator.History]. If it is nil, none is.
	Routine func(Entry) bool

	Timeout time.Duration // limit for a change including replication; default DefaultTimeout
	Attempt time.Duration // limit for one request; default DefaultAttempt
	Retry   time.Duration // pause after a failed request to a live director; default DefaultRetry

	Now    func() time.Time // default time.Now
	Logger *slog.Logger     // default none
}

// Replicator orders changes on the active director, and stores them on the others.
type Replicator struct {
	opts    Options
	turn    chan struct{} // holds a token while a change is in progress
	waiting chan struct{} // one token for each change in progress or queued
	changed chan struct{}
	archive *Replicator // nil without Options.Routine; it only catches up
}

// Result describes where a change is stored.
type Result struct {
	Version   Version
	Change    Version          // the version under which it was first ordered
	Unchanged bool             // the content was already in force
	Stored    []string         // directors that have it on disk, sorted
	Missing   map[string]error // the other directors, with the reason
}

func (r Result) String() string {
	s := fmt.Sprintf("%v stored on %d of %d directors (%s)", r.Version, len(r.Stored), len(r.Stored)+len(r.Missing), strings.Join(r.Stored, ", "))
	for _, peer := range slices.Sorted(maps.Keys(r.Missing)) {
		s += fmt.Sprintf("; not on %s: %v", peer, r.Missing[peer])
	}
	return s
}

// New returns a Replicator.
func New(opts Options) (*Replicator, error) {
	if opts.Node == "" || len(opts.Node) > MaxNode {
		return nil, fmt.Errorf("the name of the node has %d bytes, must have 1 to %d", len(opts.Node), MaxNode)
	}
	if opts.Store == nil || opts.Peers == nil {
		return nil, errors.New("a replicator needs a store and peers")
	}
	if opts.Confirm == nil {
		opts.Confirm = func(context.Context, Version) error { return nil }
	}
	for _, d := range []struct {
		name string
		d    *time.Duration
		or   time.Duration
	}{{"timeout", &opts.Timeout, DefaultTimeout}, {"attempt", &opts.Attempt, DefaultAttempt}, {"retry", &opts.Retry, DefaultRetry}} {
		if *d.d < 0 {
			return nil, fmt.Errorf("%s (%v) must not be negative", d.name, *d.d)
		}
		if *d.d == 0 {
			*d.d = d.or
		}
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Replicator{opts: opts, turn: make(chan struct{}, 1), waiting: make(chan struct{}, maxWaiting+1), changed: make(chan struct{}, 1)}
	if opts.Routine != nil && opts.Store.archive != nil {
		opts.Store, opts.Peers = opts.Store.archive, archivePeers{opts.Peers}
		r.archive = &Replicator{opts: opts}
	}
	return r, nil
}

// Log returns the log of this director.
func (r *Replicator) Log() Log { return r.opts.Store.Log() }

// Recheck returns an error if the disk of this director does not accept changes; see [Store.Recheck].
func (r *Replicator) Recheck() error { return r.opts.Store.Recheck() }

// Writing returns for how long the current write to the disk has lasted; 0 if there is none. It does not wait for the disk.
func (r *Replicator) Writing() time.Duration {
	if since := r.opts.Store.writing.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// Lost returns an error that wraps ErrDamaged if every stored change was damaged and no new one has been received.
func (r *Replicator) Lost() error { return r.opts.Store.Lost() }

// Changed returns a channel that receives a value after the newest change or the acknowledged version has changed. It has
// capacity one, so several changes may cause only one value.
func (r *Replicator) Changed() <-chan struct{} { return r.changed }

func (r *Replicator) update(change func(Log) (Log, error)) error {
	var was, is Log
	err := r.opts.Store.Update(func(l Log) (Log, error) {
		was, is = l, l
		next, err := change(l)
		if err == nil {
			is = next
		}
		return next, err
	})
	if err == nil && (was.Version() != is.Version() || was.Acked() != is.Acked()) {
		wakeup.Signal(r.changed)
	}
	if err == nil && r.needsArchive(is) {
		if !r.needsArchive(was) { // the first routine change may already have displaced one
			r.archiveCommitted(was)
		}
		r.archiveCommitted(is)
	}
	return err
}

// Seen records that a director is active in epoch, so that changes of older epochs are rejected.
func (r *Replicator) Seen(epoch uint64) {
	_ = r.update(func(l Log) (Log, error) { return l.Seen(epoch), nil })
}

// GiveUp allows this director, which is active in epoch, to order changes although it lacks an acknowledged one, which is then lost.
func (r *Replicator) GiveUp(epoch uint64) {
	_ = r.update(func(l Log) (Log, error) { return l.GiveUp(epoch), nil })
}

// Acknowledged records that v is acknowledged, as reported by another director.
func (r *Replicator) Acknowledged(v Version) {
	_ = r.update(func(l Log) (Log, error) { return l.Acknowledge(v), nil })
}

// Restated records that another director has restated a change as v. If this director has that change, it stores the same entry as if
// it had received v.
func (r *Replicator) Restated(v, change Version) error {
	return r.update(func(l Log) (Log, error) {
		e, err := l.Get(change)
		if err != nil || e.Change != change || !l.Version().Less(v) {
			return l, nil
		}
		e.Version = v
		return l.with(item{e.Ref(), e}), e.check()
	})
}

// Receive stores a change that the active director has ordered. acked is the newest version that it has acknowledged.
// A nil error means that the change, or a later one based on it, is on this disk.
func (r *Replicator) Receive(e Entry, acked Version) error {
	return r.update(func(l Log) (Log, error) {
		next, _, err := l.Append(e)
		return next.Acknowledge(acked), err
	})
}

// Change makes content the newest change, on the director that is active in epoch. Changes are processed one at a
// time. base, unless zero, must be in force. Content that is already in force does not create a new change, but is
// acknowledged like one.
//
// If nothing was changed, the error wraps ErrConflict, ErrDeposed, ErrBehind, ErrDamaged or ErrStorage. If the change is
// stored here but not acknowledged, it wraps ErrNotAcknowledged and is returned together with a Result.
func (r *Replicator) Change(ctx context.Context, epoch uint64, base Version, content []byte, m Meta) (Result, error) {
	return r.order(ctx, func(l Log) (Log, Entry, bool, error) { return r.propose(l, epoch, base, content, m) })
}

// Settled reports whether [Replicator.Activate] has nothing left to do in epoch.
func (r *Replicator) Settled(epoch uint64) bool {
	l := r.Log()
	return l.Len() == 0 || !l.Acked().Less(l.Version()) && (r.opts.Leaseless || l.Version().Epoch >= epoch)
}

// Activate acknowledges the newest change, after restating it under epoch unless [Options].Leaseless is set. It must be called when this
// director starts an epoch, concurrently with the takeover, and again if it fails. With an empty log it does nothing.
func (r *Replicator) Activate(ctx context.Context, epoch uint64) (Result, error) {
	if r.Log().Len() == 0 {
		return Result{}, r.opts.Store.Lost()
	}
	return r.order(ctx, func(l Log) (Log, Entry, bool, error) { return r.restateHead(l, epoch) })
}

func (r *Replicator) restateHead(l Log, epoch uint64) (Log, Entry, bool, error) {
	if r.opts.Leaseless { // a newer version of old content would replace the changes that this director lacks
		e, _ := l.Head()
		return l, e, true, l.mayOrder(epoch)
	}
	next, e, ok, err := l.Restate(epoch)
	if err == nil && !ok {
		e, _ = l.Head()
		err = l.mayOrder(epoch)
	}
	return next, e, true, err
}

func (r *Replicator) propose(l Log, epoch uint64, base Version, content []byte, m Meta) (Log, Entry, bool, error) {
	if head, ok := l.Head(); ok && string(head.Content) == string(content) {
		if err := l.CheckBase(base); err != nil {
			return l, Entry{}, false, err
		}
		return r.restateHead(l, epoch)
	}
	if m.When.IsZero() {
		m.When = r.opts.Now()
	}
	if m.Node == "" {
		m.Node = r.opts.Node
	}
	next, e, err := l.Propose(epoch, base, content, m)
	return next, e, false, err
}

func (r *Replicator) order(ctx context.Context, prepare func(Log) (Log, Entry, bool, error)) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	select {
	case r.waiting <- struct{}{}:
		defer func() { <-r.waiting }()
	default:
		return Result{}, ErrBusy
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return Result{}, fmt.Errorf("timed out waiting for another change: %w", context.Cause(ctx))
	}
	if r.opts.Leaseless {
		r.catchUpWithLive(ctx)
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	if err := r.opts.Store.Lost(); err != nil {
		return Result{}, err
	}
	var e Entry
	var unchanged bool
	err := r.update(func(l Log) (next Log, err error) {
		next, e, unchanged, err = prepare(l)
		return next, err
	})
	if err != nil {
		return Result{}, err
	}
	res, err := r.distribute(ctx, e)
	res.Change, res.Unchanged = e.Change, unchanged
	if r.opts.Leaseless && unchanged && r.Log().Acked() == e.Version {
		return res, nil // other directors may reject its old epoch, although they have it
	}
	if err != nil {
		return res, err
	}
	if err := r.opts.Confirm(ctx, e.Version); err != nil {
		return res, fmt.Errorf("version %v is %w: %w", e.Version, ErrNotAcknowledged, err)
	}
	r.Acknowledged(e.Version)
	return res, nil
}

// distribute stores e on every other live director. It returns when each has responded, is no longer
// live, or cannot store it.
func (r *Replicator) distribute(ctx context.Context, e Entry) (Result, error) {
	rd := newRound(e.Version, r.opts.Node)
	request, err := encodeStore(e, r.Log().Acked())
	if err != nil {
		return rd.result(r.opts.Peers.All(), nil), err
	}
	type answer struct {
		peer string
		err  error
	}
	answers := make(chan answer)
	ctx, cancel := context.WithCancel(ctx)
	inFlight := 0
	defer func() {
		cancel()
		for ; inFlight > 0; inFlight-- {
			<-answers
		}
	}()
	retry := time.NewTicker(r.opts.Retry) // also checks whether unresponsive directors are still live
	defer retry.Stop()
	for {
		live := r.opts.Peers.Live()
		ask, open := rd.next(live)
		if !open || ctx.Err() != nil {
			return rd.result(r.opts.Peers.All(), live), rd.verdict(live)
		}
		for _, peer := range ask {
			inFlight++
			go func() {
				_, err := r.request(ctx, peer, request)
				answers <- answer{peer, err}
			}()
		}
		select {
		case a := <-answers:
			inFlight--
			rd.answer(a.peer, a.err)
		case <-retry.C:
			rd.retry()
		case <-ctx.Done():
		}
	}
}

// CatchUp fetches the changes that this director lacks from a peer, newest first, and the peer's acknowledged version. It
// must be called at the start, when a director joins, and when its digest differs. The peer fetches in the other
// direction.
func (r *Replicator) CatchUp(ctx context.Context, peer string) error {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	b, err := r.request(ctx, peer, []byte{kindDigest})
	if err != nil {
		return fmt.Errorf("failed to get the digest of %q: %w", peer, err)
	}
	var d Digest
	if err := d.UnmarshalBinary(b); err != nil {
		return fmt.Errorf("failed to decode the digest of %q: %w", peer, err)
	}
	for _, ref := range r.Log().Missing(d) {
		b, err := r.request(ctx, peer, appendVersion([]byte{kindFetch}, ref.Version))
		if errors.Is(err, ErrUnknown) {
			continue // a newer change has replaced it in the meantime
		}
		var e Entry
		if err == nil {
			err = e.UnmarshalBinary(b)
		}
		if err == nil {
			err = r.update(func(l Log) (Log, error) { return l.with(item{e.Ref(), e}), nil })
		}
		if err != nil {
			return fmt.Errorf("failed to get version %v from %q: %w", ref.Version, peer, err)
		}
	}
	r.Acknowledged(d.Acked)
	return r.catchUpArchive(ctx, peer)
}

// catchUpWithLive fetches the changes of all live directors. One that does not respond cannot store the next change either, which is
// reported then.
func (r *Replicator) catchUpWithLive(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Attempt)
	defer cancel()
	var peers sync.WaitGroup
	for _, peer := range r.opts.Peers.Live() {
		peers.Go(func() { _ = r.CatchUp(ctx, peer) })
	}
	peers.Wait()
}

func (r *Replicator) request(ctx context.Context, peer string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Attempt)
	defer cancel()
	b, err := r.opts.Peers.Request(ctx, peer, request)
	if err != nil {
		return nil, err
	}
	return decodeAnswer(b)
}
