package health

import (
	"context"
	"sync"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/wakeup"
)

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
	var p *healthcheck.Polled
	if n := len(e.spare); n > 0 {
		p, e.spare = e.spare[n-1], e.spare[:n-1]
	} else {
		p = new(healthcheck.Polled)
	}
	*p = healthcheck.Polled{Target: healthcheck.Target{Check: *t.Check, Place: t.Place}, Mark: mark, Deadline: t.began.Add(t.timeout()),
		Owner: t}
	p.Target.Check.Timeout = t.timeout()
	if e.opts.Poller != nil && e.opts.Poller.Start(p) {
		t.polled = p
		return
	}
	p.Resume = func(ctx context.Context) (int, error) { return e.opts.Prober.Probe(ctx, p.Target, mark) }
	e.resume(ctx, running, p)
}

// resume runs the rest of a probe in a goroutine.
func (e *Engine) resume(ctx context.Context, running *sync.WaitGroup, p *healthcheck.Polled) {
	ctx, cancel := context.WithDeadline(ctx, p.Deadline)
	t := p.Owner.(*target)
	t.cancel = cancel
	r := result{t: t, began: t.began, reply: p.Reply}
	running.Go(func() {
		defer cancel()
		r.weight, r.err = p.Resume(healthcheck.WithReply(ctx, &r.reply))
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
	e.punctual.Set(wait)
	for _, p := range e.opts.Poller.Wait(time.Now().Add(wait)) {
		t := p.Owner.(*target)
		t.polled = nil
		if p.Resume != nil {
			e.resume(ctx, running, p)
			continue
		}
		e.result(result{t: t, err: p.Err, weight: p.Weight, reply: p.Reply, began: t.began})
		e.spare = append(e.spare, p)
	}
}
