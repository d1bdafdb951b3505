// Package fair runs expensive jobs of many clients in the background, so that no client can delay or displace the jobs of another.
package fair

import (
	"net/netip"
	"slices"
	"sync"
)

// Limits of jobs that wait.
const (
	PerClient = 100
	Total     = 1000
)

// Queue runs jobs with limited concurrency, and takes one from each client in turn. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex // guards everything below, and all jobs
	free    int        // goroutines that may still be started
	waiting int
	clients map[netip.Addr]*client
	order   []*client // clients with waiting jobs; the first one is next
}

type client struct {
	address netip.Addr
	jobs    []*Job // oldest first
}

// Job is a submitted function.
type Job struct {
	queue     *Queue
	client    *client // nil unless the job waits
	run, drop func()
}

// New returns a queue that runs up to n jobs at once. It has no goroutines while it is idle.
func New(n int) *Queue { return &Queue{free: n, clients: map[netip.Addr]*client{}} }

// Submit adds a job, or returns nil if its client has too many. Unless the job is cancelled, another goroutine calls either run, or drop if
// the job must make room for a client with fewer jobs.
func (q *Queue) Submit(address netip.Addr, run, drop func()) *Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := q.clients[address]
	if c == nil {
		c = &client{address: address}
	}
	if len(c.jobs) >= PerClient || q.waiting >= Total && !q.displace(len(c.jobs)+1) {
		return nil
	}
	if len(c.jobs) == 0 {
		q.clients[address], q.order = c, append(q.order, c)
	}
	j := &Job{queue: q, client: c, run: run, drop: drop}
	c.jobs = append(c.jobs, j)
	q.waiting++
	if q.free > 0 {
		q.free--
		go q.work()
	}
	return j
}

// displace drops the newest job of the client with the most jobs, if it has more than n.
func (q *Queue) displace(n int) bool {
	most := slices.MaxFunc(q.order, func(a, b *client) int { return len(a.jobs) - len(b.jobs) })
	if len(most.jobs) <= n {
		return false
	}
	j := most.jobs[len(most.jobs)-1]
	q.remove(j)
	go j.drop()
	return true
}

// Cancel removes the job, and reports whether it was still waiting.
func (j *Job) Cancel() bool {
	j.queue.mu.Lock()
	defer j.queue.mu.Unlock()
	if j.client == nil {
		return false
	}
	j.queue.remove(j)
	return true
}

func (q *Queue) remove(j *Job) {
	c := j.client
	j.client = nil
	q.waiting--
	c.jobs = slices.DeleteFunc(c.jobs, func(other *Job) bool { return other == j })
	if len(c.jobs) == 0 {
		delete(q.clients, c.address)
		q.order = slices.DeleteFunc(q.order, func(other *client) bool { return other == c })
	}
}

func (q *Queue) work() {
	for j := q.next(); j != nil; j = q.next() {
		j.run()
	}
}

// next returns the job whose turn it is. If there is none, the calling goroutine must end.
func (q *Queue) next() *Job {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.order) == 0 {
		q.free++
		return nil
	}
	c := q.order[0]
	q.order = append(q.order[1:], c)
	j := c.jobs[0]
	q.remove(j)
	return j
}
