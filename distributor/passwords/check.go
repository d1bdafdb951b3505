package passwords

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/distributor/internal/fair"
)

const (
	remember = time.Minute // how long a successful check is cached
	maxKnown = 10_000      // maximum number of cached checks
	maxQueue = 1000        // maximum number of requests that wait for the same check
	maxWait  = 10 * time.Second
)

// Result is the outcome of a check.
type Result uint8

const (
	Pending Result = iota // the result is passed to the callback
	Good
	Bad
	Busy // too many checks are queued
)

// digest is a keyed hash of a user name, a password and the password hash in the file. The key never leaves this process.
type digest [sha256.Size]byte

// Checker checks passwords with limited concurrency, because one hash such as bcrypt takes as long as hundreds of requests. It caches
// successful checks without storing the password.
type Checker struct {
	key   [sha256.Size]byte
	queue *fair.Queue

	mu      sync.Mutex
	known   map[digest]time.Time // expiry of each successful check
	running map[digest]*pendingCheck
}

// pendingCheck is the check of one password, which waits or runs.
type pendingCheck struct {
	job     *fair.Job
	waiting []*func(Result)
}

// NewChecker returns a checker that uses at most half of the CPUs.
func NewChecker() *Checker {
	c := &Checker{queue: fair.New(max(1, runtime.NumCPU()/2)), known: map[digest]time.Time{}, running: map[digest]*pendingCheck{}}
	rand.Read(c.key[:])
	return c
}

// Check returns the result if it is cached. Otherwise it returns Pending, and later calls done with the result on another goroutine.
func (c *Checker) Check(u *Users, name, password string, done func(Result)) Result {
	result, _ := c.CheckFor(netip.Addr{}, u, name, password, done)
	return result
}

// CheckFor is like Check, but clients take turns, and each may have up to [fair.PerClient] checks waiting. If the result is Pending, cancel
// withdraws the request; done may still be called if the check has just ended.
func (c *Checker) CheckFor(client netip.Addr, u *Users, name, password string, done func(Result)) (_ Result, cancel func()) {
	who, exists := u.by[name]
	if !exists {
		who = u.unknown
	}
	if who.match == nil {
		return Bad, nil // the file is empty
	}
	d := c.digest(who.hash, name, password)
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.known[d]) {
		return Good, nil
	}
	k := c.running[d]
	if k == nil {
		k = &pendingCheck{job: c.submit(client, d, func() bool { return who.match(password) && exists })}
	}
	if k.job == nil || len(k.waiting) >= maxQueue {
		return Busy, nil
	}
	c.running[d], k.waiting = k, append(k.waiting, &done)
	return Pending, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		k.waiting = slices.DeleteFunc(k.waiting, func(other *func(Result)) bool { return other == &done })
		if len(k.waiting) == 0 && k.job.Cancel() {
			delete(c.running, d)
		}
	}
}

func (c *Checker) submit(client netip.Addr, d digest, match func() bool) *fair.Job {
	submitted := time.Now()
	run := func() {
		switch {
		case time.Since(submitted) > maxWait:
			c.finish(d, Busy)
		case match():
			c.finish(d, Good)
		default:
			c.finish(d, Bad)
		}
	}
	return c.queue.Submit(client, run, func() { c.finish(d, Busy) })
}

func (c *Checker) finish(d digest, result Result) {
	c.mu.Lock()
	k := c.running[d]
	waiting := k.waiting
	k.waiting = nil
	delete(c.running, d)
	if result == Good {
		c.remember(d, time.Now())
	}
	c.mu.Unlock()
	for _, done := range waiting {
		(*done)(result)
	}
}

func (c *Checker) remember(d digest, now time.Time) {
	if len(c.known) >= maxKnown {
		for other, until := range c.known {
			if now.After(until) || len(c.known) >= maxKnown {
				delete(c.known, other)
			}
		}
	}
	c.known[d] = now.Add(remember)
}

func (c *Checker) digest(parts ...string) (d digest) {
	h := hmac.New(sha256.New, c.key[:])
	var size [8]byte
	for _, p := range parts {
		binary.BigEndian.PutUint64(size[:], uint64(len(p)))
		h.Write(size[:])
		h.Write([]byte(p))
	}
	h.Sum(d[:0])
	return d
}
