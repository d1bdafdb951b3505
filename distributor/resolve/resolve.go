// Package resolve keeps the addresses of host names current: it looks each one up again when the TTL of its records expires, or on demand.
package resolve

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// minTTL is also the minimum time between two lookups of a name.
	minTTL = time.Second
	// defaultTTL is for names in /etc/hosts, which have no TTL, and the limit for names without one from [Resolver.LimitTTLs].
	defaultTTL = 10 * time.Second
	// retryInterval is the time before a failed lookup is repeated.
	retryInterval = 2 * time.Second
	// holdMissing is how long a name that no longer exists keeps its addresses. After that, they may belong to another host.
	holdMissing = 30 * time.Second
)

// Result is the result of resolving a name.
type Result struct {
	// Addresses are the last known addresses, sorted, IPv4 first. A failed lookup does not remove them, unless the name no longer exists.
	Addresses []netip.Addr
	Err       error // error of the last lookup
	// Unexpired are the addresses that a name which no longer exists has lost, until their TTL ends.
	Unexpired    []netip.Addr
	FailingSince time.Time // the first of the consecutive failed lookups; zero after a success

	Confirmed    time.Time // the start of the last successful lookup
	MissingSince time.Time // the first lookup after that which found that the name does not exist; zero if none has
	// Missing is set if the last lookup found that the name does not exist. For a name that was found without a dot and without a search
	// domain, every failure counts as that, here and for MissingSince, but only NXDOMAIN removes Addresses.
	Missing bool
}

// Resolver keeps the addresses of names current.
type Resolver struct {
	log     *slog.Logger
	changed func()
	client  client

	mu       sync.Mutex // guards names, their content, and limits
	names    map[string]*name
	limits   map[string]time.Duration
	restored map[string]Record // see Restore; guarded by mu
	running  sync.WaitGroup
}

type name struct {
	stop     context.CancelFunc
	refresh  chan struct{} // capacity 1
	resolved chan struct{} // closed after the first result
	known    known
	err      error
	missing  time.Time // since when the name does not exist; zero if it does
	failing  time.Time // see [Result.FailingSince]
	lost     known     // see [Result.Unexpired]
	expires  time.Time // the end of the TTL of the last addresses

	confirmed  time.Time // see [Result.Confirmed]
	missingNow bool      // see [Result.Missing]
	presumed   bool      // missing is only due to failures; see [known.mayBeContainer]
}

// New returns a Resolver that calls changed whenever the result for a name changes. It queries the name server at an address and port,
// or the servers in /etc/resolv.conf if that is empty.
func New(server string, log *slog.Logger, changed func()) *Resolver {
	return &Resolver{log: log, changed: changed, client: system(server), names: map[string]*name{}}
}

// Use starts to resolve the given names, until ctx ends, and stops resolving all others.
func (r *Resolver) Use(ctx context.Context, hosts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for host, n := range r.names {
		if !slices.Contains(hosts, host) {
			n.stop()
			delete(r.names, host)
		}
	}
	for _, host := range hosts {
		if r.names[host] != nil {
			continue
		}
		own, stop := context.WithCancel(ctx)
		n := &name{stop: stop, refresh: make(chan struct{}, 1), resolved: make(chan struct{})}
		x := r.restored[host]
		n.known, n.expires, n.missing, n.presumed = known{x.Source, x.V4, x.V6}, x.Expires, x.MissingSince, x.Presumed
		r.names[host] = n
		r.running.Go(func() { r.follow(own, host, n) })
	}
	r.restored = nil
}

// LimitTTLs sets the longest time between two lookups, by name.
func (r *Resolver) LimitTTLs(limits map[string]time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.limits = limits
}

// Refresh looks a name up again as soon as a second has passed since its last lookup. It does not block.
func (r *Resolver) Refresh(host string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.names[host]; n != nil {
		wakeup.Signal(n.refresh)
	}
}

// Missing reports whether the last lookup found that a name does not exist.
func (r *Resolver) Missing(host string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.names[host]
	return n != nil && n.missingNow
}

// Await returns when each name has been looked up once, or when ctx ends.
func (r *Resolver) Await(ctx context.Context) {
	r.mu.Lock()
	var all []*name
	for _, n := range r.names {
		all = append(all, n)
	}
	r.mu.Unlock()
	for _, n := range all {
		select {
		case <-n.resolved:
		case <-ctx.Done():
			return
		}
	}
}

// Wait returns when all lookups have ended. Cancel the context of Use first.
func (r *Resolver) Wait() { r.running.Wait() }

// Results returns the current result for each name.
func (r *Resolver) Results() map[string]Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]Result, len(r.names))
	for host, n := range r.names {
		x := Result{
			Addresses: n.known.addresses(), Err: n.err, Unexpired: n.unexpired().addresses(), FailingSince: n.failing,
			Confirmed: n.confirmed, MissingSince: n.missing, Missing: n.missingNow,
		}
		select {
		case <-n.resolved:
		default:
			x.Err = errors.New("the name is being resolved")
		}
		out[host] = x
	}
	return out
}

func (n *name) unexpired() known {
	if time.Now().Before(n.expires) {
		return n.lost
	}
	return known{}
}

// follow looks up a name whenever its records expire, or a refresh is requested.
func (r *Resolver) follow(ctx context.Context, host string, n *name) {
	for ctx.Err() == nil {
		began := time.Now()
		lookup, cancel := context.WithCancel(ctx)
		next, ended := make(chan time.Duration, 1), make(chan struct{})
		schedule := func(ttl time.Duration) { // the first result decides, so that a slow query does not delay the next lookup
			select {
			case next <- ttl:
			default:
			}
		}
		r.mu.Lock()
		before := n.known
		r.mu.Unlock()
		go func() {
			defer close(ended)
			missing, err := r.client.lookupPromptly(lookup, host, before, func(k known, ttl time.Duration) {
				r.record(host, n, outcome{began: began, known: k, ttl: ttl})
				schedule(ttl)
			}, func() { r.record(host, n, outcome{began: began, known: before, err: errSilence}) })
			if err != nil && lookup.Err() == nil {
				r.record(host, n, outcome{began: began, known: before, err: err, missing: missing})
			}
			schedule(retryInterval)
		}()
		r.pause(ctx, host, n, <-next, began)
		cancel()
		<-ended
	}
}

// pause waits for the next lookup. began is the start of the last one.
func (r *Resolver) pause(ctx context.Context, host string, n *name, ttl time.Duration, began time.Time) {
	r.mu.Lock()
	expired := time.After(max(min(ttl, cmp.Or(r.limits[host], defaultTTL)), minTTL))
	r.mu.Unlock()
	for {
		select {
		case <-n.refresh:
			expired = time.After(time.Until(began.Add(minTTL)))
		case <-expired:
			return
		case <-ctx.Done():
			return
		}
	}
}

// outcome is the result of one lookup.
type outcome struct {
	began   time.Time
	known   known // after a failure, the previous addresses
	ttl     time.Duration
	err     error
	missing bool // err means that the name does not exist
}

// stateDiffers reports whether a lookup has succeeded or failed in another way than the previous one.
func (n *name) stateDiffers(o outcome) bool {
	return (n.err != nil) != (o.err != nil) || o.missing != n.missingNow
}

// noteExistence records since when the name is missing. It returns o with the addresses that remain, and with what counts as missing.
func (n *name) noteExistence(o outcome) outcome {
	switch {
	case o.err == nil:
		n.missing, n.failing, n.lost, n.expires = time.Time{}, time.Time{}, known{}, time.Now().Add(o.ttl)
		n.confirmed, n.presumed = o.began, false
	case o.missing && (n.missing.IsZero() || n.presumed):
		n.missing, n.presumed = time.Now(), false
	case !o.missing && (o.known.mayBeContainer() || n.lost.mayBeContainer()):
		o.missing = true
		if n.missing.IsZero() {
			n.missing, n.presumed = time.Now(), true
		}
	case o.missing && time.Since(n.missing) >= holdMissing && len(n.known.addresses()) > 0:
		n.lost, o.known = o.known, known{}
	}
	return o
}

// record stores the result of a lookup.
func (r *Resolver) record(host string, n *name, o outcome) {
	r.mu.Lock()
	before, failed, first := n.known.addresses(), n.err != nil, false
	if !failed {
		n.failing = time.Now()
	}
	o = n.noteExistence(o)
	k, err := o.known, o.err
	otherState := n.stateDiffers(o)
	n.known, n.err, n.missingNow = k, err, o.missing
	select {
	case <-n.resolved:
	default:
		first = true
		close(n.resolved)
	}
	r.mu.Unlock()
	changed := !slices.Equal(before, k.addresses())
	switch {
	case err != nil && changed:
		r.log.Warn("the host name of a server no longer exists; removing its addresses unless a pool depends on them",
			"host", host, "addresses", before)
	case err != nil && !failed:
		r.log.Warn("cannot resolve the host name of a server; keeping its known addresses for now",
			"host", host, "addresses", before, "error", err)
	case err == nil && (failed || changed && !first):
		r.log.Info("resolved the host name of a server", "host", host, "addresses", k.addresses())
	}
	if changed || otherState || first {
		r.changed()
	}
}
