package controller

import (
	"context"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/ipvs"
)

// lateKernel does not respond to the first requests in time, as on a busy machine.
type lateKernel struct {
	*kerneltest.Kernel
	links, addresses, services int // number of requests of each kind that time out
}

func timesOut(n *int) bool {
	*n--
	return *n >= 0
}

func (k *lateKernel) Link(ctx context.Context, name string) (kernel.Link, error) {
	if timesOut(&k.links) {
		return kernel.Link{}, context.DeadlineExceeded
	}
	return k.Kernel.Link(ctx, name)
}

func (k *lateKernel) Addresses(ctx context.Context) ([]kernel.Address, error) {
	if timesOut(&k.addresses) {
		return nil, context.DeadlineExceeded
	}
	return k.Kernel.Addresses(ctx)
}

func (k *lateKernel) Services(ctx context.Context) ([]ipvs.ServiceEntry, error) {
	if timesOut(&k.services) {
		return nil, ipvs.ErrTimeout
	}
	return k.Kernel.Services(ctx)
}

// If the kernel does not respond to the first requests of a director, the director retries before the VIP of its predecessor expires, not
// just at the next tick.
func TestRetriesWithSlowKernel(t *testing.T) {
	for name, slow := range map[string]lateKernel{"links": {links: 1}, "addresses": {addresses: 1}, "services": {services: 2}, "all": {links: 2, addresses: 2, services: 2}} {
		t.Run(name, func(t *testing.T) {
			fake(t, func(w *world, k *kerneltest.Kernel) {
				w.start(one)
				w.kill()
				slow.Kernel = k
				begin := time.Now()
				w.start(one, func(o *Options) { o.Kernel = &slow })
				if took := time.Since(begin); took >= w.lifetime {
					t.Errorf("ready after %s", took)
				}
				time.Sleep(w.interval)
				if a := w.address("192.0.2.10/32"); a == nil || w.vipState("192.0.2.10") != directorstatus.VIPHeld {
					t.Errorf("address %v, state %s", a, w.vipState("192.0.2.10"))
				}
				k.Journal()
				w.stop()
			})
		})
	}
}
