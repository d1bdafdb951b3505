package health

import (
	"context"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

// Poller runs simple probes on the goroutine of the engine, with the same results as the [Prober] at a fraction of its CPU time. Only Wake
// is called by other goroutines.
type Poller interface {
	// Start starts a probe without blocking. If it returns false, the Prober runs the probe instead.
	Start(p *Polled) bool
	// Wait returns the probes that have ended, and waits if there are none: until the given time, or until Wake is called. The result
	// is valid until the next call.
	Wait(until time.Time) []*Polled
	// Wake ends the current or the next Wait.
	Wake()
	// Close ends all probes without results.
	Close()
}

// Polled is a probe that a [Poller] runs.
type Polled struct {
	Target Target
	Mark   uint32
	// Deadline is the end of the timeout. The engine may bring it forward between calls of Wait.
	Deadline time.Time

	// Weight and Err are the results of [Prober.Probe], and Reply is the text for [SetReply].
	Weight int
	Err    error
	Reply  string
	// Resume is set instead of a result if the rest of the probe may block. It is called once, like Probe.
	Resume func(ctx context.Context) (weight int, err error)

	of *target
}

// maxBurst is the number of probes that are started before the Poller reads replies, which would otherwise seem to be late.
const maxBurst = 32

// signal makes Run apply the values that other goroutines have set.
func (e *Engine) signal() {
	if e.opts.Poller != nil {
		e.opts.Poller.Wake()
		return
	}
	wakeup.Signal(e.wake)
}

// launch starts a probe of t.
func (e *Engine) launch(ctx context.Context, running *sync.WaitGroup, t *target, mark uint32) {
	t.began = time.Now()
	t.mark.Store(mark)
	var p *Polled
	if n := len(e.spare); n > 0 {
		p, e.spare = e.spare[n-1], e.spare[:n-1]
	} else {
		p = new(Polled)
	}
	*p = Polled{Target: Target{*t.Check, t.Place}, Mark: mark, Deadline: t.began.Add(t.timeout()), of: t}
	p.Target.Check.Timeout = t.timeout()
	if e.opts.Poller != nil && e.opts.Poller.Start(p) {
		t.polled = p
		return
	}
	p.Resume = func(ctx context.Context) (int, error) { return e.opts.Prober.Probe(ctx, p.Target, mark) }
	e.resume(ctx, running, p)
}

// resume runs the rest of a probe in a goroutine.
func (e *Engine) resume(ctx context.Context, running *sync.WaitGroup, p *Polled) {
	ctx, cancel := context.WithDeadline(ctx, p.Deadline)
	p.of.cancel = cancel
	r := result{t: p.of, began: p.of.began, reply: p.Reply}
	running.Go(func() {
		defer cancel()
		r.weight, r.err = p.Resume(context.WithValue(ctx, replyKey{}, &r.reply))
		e.results <- r // the channel has room for all running probes
		if e.opts.Poller != nil {
			e.opts.Poller.Wake()
		}
	})
}

// await waits for results or a signal for at most wait, and processes all results.
func (e *Engine) await(ctx context.Context, running *sync.WaitGroup, timer *time.Timer, wait time.Duration) {
	if e.opts.Poller != nil {
		e.poll(ctx, running, wait)
	} else {
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-e.wake:
		case <-timer.C:
		case r := <-e.results:
			e.result(r)
		}
	}
	for range len(e.results) {
		e.result(<-e.results)
	}
}

func (e *Engine) poll(ctx context.Context, running *sync.WaitGroup, wait time.Duration) {
	for _, p := range e.opts.Poller.Wait(time.Now().Add(wait)) {
		p.of.polled = nil
		if p.Resume != nil {
			e.resume(ctx, running, p)
			continue
		}
		e.result(result{t: p.of, err: p.Err, weight: p.Weight, reply: p.Reply, began: p.of.began})
		e.spare = append(e.spare, p)
	}
}
