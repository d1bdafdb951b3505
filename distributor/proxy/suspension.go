package proxy

// suspension is a step that waits, for example for an authentication service.
type suspension struct {
	x       *exchange
	request []byte     // packed copy of the request, in memory of the loop
	cancel  func()     // stops the work if the exchange ends first; may be nil
	trip    *roundTrip // that the step waits for; may be nil
	result  any
}

// newSuspension returns a suspension for the current step. The step starts its work, which must call resume or resumeFromGoroutine, and
// returns the result of wait.
func (x *exchange) newSuspension() *suspension { return &suspension{x: x} }

// wait suspends the current step. Meanwhile, the round trip collects the beginning of the body.
func (x *exchange) wait(s *suspension, cancel func()) verdict {
	w := x.client.w
	s.request, s.cancel = w.holdRequest(x.request), cancel
	x.suspension = s
	return stop
}

func (x *exchange) stopWaiting() {
	if s := x.suspension; s != nil {
		x.suspension = nil
		x.client.w.Free(s.request)
		if s.cancel != nil {
			s.cancel()
		}
	}
}

// resume runs the step again with x.result set to result, which must not be nil. This happens after the current event, because only one
// request at a time can use the buffers of the worker.
func (s *suspension) resume(w *worker, result any) {
	s.result = result
	w.FlushLater(s)
}

// resumeFromGoroutine is like resume, for any goroutine.
func (s *suspension) resumeFromGoroutine(w *worker, result any) { w.Do(func() { s.resume(w, result) }) }

// Flush implements [loop.Flusher].
func (s *suspension) Flush() {
	x := s.x
	if x.suspension != s {
		return // the exchange has ended
	}
	w := x.client.w
	defer w.Free(s.request)
	defer x.client.Rescue()
	x.suspension, x.result, x.request = nil, s.result, &w.request
	w.request.Unpack(s.request)
	x.describe(&w.query, x.request)
	w.query.Parse()
	x.run()
}

// abortAfterPanic treats the panic of a background job like one on the loop.
func (s *suspension) abortAfterPanic(v any) {
	if s.x.suspension == s {
		defer s.x.client.Rescue()
	}
	panic(v)
}
