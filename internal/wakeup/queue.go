package wakeup

import "sync"

// Queue passes values to one receiver, in order. It has no limit, so a sender never waits and needs no reference to the receiver.
type Queue[T any] struct {
	ready chan struct{} // capacity 1

	mu     sync.Mutex // guards values
	values []T
}

// NewQueue returns an empty queue.
func NewQueue[T any]() *Queue[T] { return &Queue[T]{ready: make(chan struct{}, 1)} }

// Put appends values. It does not block.
func (q *Queue[T]) Put(values ...T) {
	q.mu.Lock()
	q.values = append(q.values, values...)
	q.mu.Unlock()
	Signal(q.ready)
}

// Take removes all values, and returns them.
func (q *Queue[T]) Take() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	values := q.values
	q.values = nil
	return values
}

// Forward passes the values to f as they arrive, never none, until done is closed. It then passes the remaining ones.
func (q *Queue[T]) Forward(done <-chan struct{}, f func(...T)) {
	for last := false; !last; {
		select {
		case <-done:
			last = true
		case <-q.ready:
		}
		if values := q.Take(); len(values) > 0 {
			f(values...)
		}
	}
}
