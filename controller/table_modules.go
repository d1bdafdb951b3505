package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// MissingSchedulers returns the services whose scheduler the kernel lacks, with its name. The caller must not modify the result.
func (c *Controller) MissingSchedulers() map[ipvs.Key]string {
	return c.table.snapshot().missingSchedulers
}

// UsesScheduler reports whether a service in the kernel had a scheduler at the last pass, which proves that its module is available.
func (c *Controller) UsesScheduler(name string) bool {
	return slices.ContainsFunc(c.table.snapshot().have.Services, func(s plan.Service) bool { return s.Scheduler == name })
}

// SchedulersChanged receives a value when the result of [Controller.MissingSchedulers] has changed.
func (c *Controller) SchedulersChanged() <-chan struct{} { return c.table.schedulerChanges() }

// Programmed reports whether a service was in the kernel, with a scheduler, at the last pass. If not, rejection is the kernel's error, or
// nil if the change is still pending.
func (c *Controller) Programmed(k ipvs.Key) (ok bool, rejection error) {
	p := c.table.snapshot()
	if w := p.want.Find(k); w != nil && p.has(w) {
		return true, nil
	}
	return false, p.rejected[k]
}

// snapshot returns the published state. Any goroutine may call it.
func (t *table) snapshot() *publishedTable { return t.published.Load() }

func (t *table) schedulerChanges() <-chan struct{} { return t.schedulersChanged }

// has reports whether a desired service is in the kernel. A new one can lack its scheduler briefly, or permanently if the kernel does.
func (p *publishedTable) has(w *plan.Service) bool {
	h := p.have.Find(w.Key)
	return h != nil && (h.Scheduler != "none" || w.Scheduler == "none")
}

// rejectedServices returns the errors of the desired services that the kernel rejects, and the schedulers whose absence is the cause.
func (t *table) rejectedServices() (rejected map[ipvs.Key]error, schedulers map[ipvs.Key]string) {
	if len(t.failing) == 0 {
		return nil, nil
	}
	rejected, schedulers = make(map[ipvs.Key]error), make(map[ipvs.Key]string)
	for k, f := range t.failing {
		w := t.want.Find(k.service)
		if w == nil || (k.kind != plan.AddService && k.kind != plan.EditService) {
			continue
		}
		rejected[w.Key] = f.err
		// A missing persistence engine causes the same error.
		if errors.Is(f.err, unix.ENOENT) && (w.PE == "" || t.unloaded[w.Scheduler]) {
			schedulers[w.Key] = w.Scheduler
		}
	}
	return rejected, schedulers
}

// retrySchedulers ends the backoff of the rejected changes once a missing scheduler is loaded. It runs at each tick, so it does not wait
// for modprobe: the kernel runs that whenever a change is repeated.
func (t *table) retrySchedulers(ctx context.Context) {
	names := make(map[string]bool)
	for _, name := range t.snapshot().missingSchedulers {
		names[name] = true
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	for name := range names {
		if !t.unloaded[name] || t.kernel.LoadScheduler(ended, name) != nil {
			continue
		}
		delete(t.unloaded, name)
		for _, f := range t.failing {
			f.next = time.Time{}
		}
	}
}
