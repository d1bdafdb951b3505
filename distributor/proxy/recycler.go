package proxy

// maxRecycled is the number of unused values that a [recycler] keeps.
const maxRecycled = 1024

// recycler reuses the memory of exchanges, so that requests allocate nothing and idle connections have none.
type recycler[T any] struct {
	free  []*T
	ended []*T // released in this turn: callers further up the stack may still read them
}

// get returns a zero value.
func (r *recycler[T]) get() *T {
	n := len(r.free)
	if n == 0 {
		return new(T)
	}
	v := r.free[n-1]
	r.free = r.free[:n-1]
	return v
}

// put releases v, which stays unchanged until the end of the turn.
func (r *recycler[T]) put(v *T) { r.ended = append(r.ended, v) }

// turnEnded clears the released values, each with one assignment.
func (r *recycler[T]) turnEnded() {
	for _, v := range r.ended {
		var zero T
		*v = zero
		if len(r.free) < maxRecycled {
			r.free = append(r.free, v)
		}
	}
	clear(r.ended)
	r.ended = r.ended[:0]
}
