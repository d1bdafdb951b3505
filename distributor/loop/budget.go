package loop

import "time"

// Each turn has a budget, so that a few connections cannot delay the others. Every connection with an event gets one read at once. Work
// beyond that is deferred, and continues in first-in, first-out order for a slice of time per turn.
const (
	// turnBytes is how much a turn reads before it limits each further connection to one small read.
	turnBytes = 1 << 20
	// minSlice is the time for each kind of deferred work in a turn. It grows to half of the time that the events took, so that deferred
	// work also progresses on a saturated loop.
	minSlice = 500 * time.Microsecond
)

// Task is work that was deferred with [Loop.Later].
type Task interface {
	// Continue does a part of the work, for well below a millisecond.
	Continue()
}

// budget is the state of the current turn, and the deferred work. Each kind of work has its own queue, so that a burst of handshakes does
// not stall transfers, and vice versa.
type budget struct {
	spent   int   // bytes read in this turn
	serving *Conn // the connection whose deferred read is in progress

	deferredReads, deferredHandshakes, deferredTasks taskQueue
}

type taskQueue struct {
	tasks []Task
	first int // index of the oldest task
}

func (q *taskQueue) len() int    { return len(q.tasks) - q.first }
func (q *taskQueue) push(t Task) { q.tasks = append(q.tasks, t) }

func (q *taskQueue) pop() Task {
	t := q.tasks[q.first]
	q.first++
	if q.first >= q.len() {
		n := copy(q.tasks, q.tasks[q.first:])
		clear(q.tasks[n:])
		q.tasks, q.first = q.tasks[:n], 0
	}
	return t
}

// Later calls t.Continue once, after the tasks that were deferred before, in this turn or a later one.
func (l *Loop) Later(t Task) { l.deferredTasks.push(t) }

func (b *budget) hasDeferred() bool {
	return b.deferredReads.len()+b.deferredHandshakes.len()+b.deferredTasks.len() > 0
}

// runDeferred continues the deferred work. began is the start of the turn.
func (l *Loop) runDeferred(began time.Duration) {
	now := time.Since(started)
	slice := max(minSlice, (now-began)/2)
	for _, q := range [...]*taskQueue{&l.deferredTasks, &l.deferredReads, &l.deferredHandshakes} {
		for n, end := q.len(), now+slice; n > 0 && now < end; n-- {
			l.call(q.pop().Continue)
			now = time.Since(started)
		}
	}
}

// overBudget reports whether c is limited to one small read in this turn.
func (b *budget) overBudget(c *Conn) bool { return b.spent >= turnBytes && b.serving != c }

// deferredRead is a connection as a [Task].
type deferredRead Conn

// later defers the next read.
func (c *Conn) later() {
	if c.flags&queued == 0 {
		c.flags |= queued
		c.loop.deferredReads.push((*deferredRead)(c))
	}
}

// Continue implements [Task].
func (r *deferredRead) Continue() {
	c := (*Conn)(r)
	c.flags &^= queued
	c.loop.serving = c
	c.readGuarded()
	c.loop.serving = nil
}

// Throttle limits what a connection reads to what its destination can take.
type Throttle interface {
	// Room returns the maximum number of bytes to read next. 0 pauses the connection until [Conn.Resume].
	Room() int
}

// Throttle makes the loop consult t before each read, except during [Conn.Pass].
func (c *Conn) Throttle(t Throttle) { c.throttle = t }

// allowance returns how many of size bytes may be read now. If it returns 0, it has paused the connection.
func (c *Conn) allowance(size int) int {
	if c.loop.overBudget(c) {
		size = min(size, slot)
	}
	if c.throttle != nil {
		size = min(size, c.throttle.Room())
	}
	if size == 0 {
		c.Pause()
	}
	return size
}
