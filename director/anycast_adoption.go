package director

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/spec"
)

const (
	// adoptTimeout is shorter than the start timeout of systemd. On a busy machine, the kernel can take seconds to respond.
	adoptTimeout   = 30 * time.Second
	resumeInterval = 200 * time.Millisecond
	// resumeTimeout is shorter than the time for which a speaker keeps its routes without a director.
	resumeTimeout = 5 * time.Second
)

// existingVIPs returns the anycast VIPs that are already on this host, because a director was killed here. Its speaker still advertises
// them, and routers keep sending packets.
func existingVIPs(k controller.Addresses, f *spec.File) ([]spec.VIP, error) {
	return vipsOnHost(k, f, (*spec.VIP).IsAnycast)
}

// vipsOnHost returns the selected VIPs of a file that are on their interfaces.
func vipsOnHost(k controller.Addresses, f *spec.File, selected func(*spec.VIP) bool) (vips []spec.VIP, err error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), adoptTimeout, errors.New("the kernel does not respond"))
	defer cancel()
	for _, v := range f.Spec.VIPs {
		if !selected(&v) {
			continue
		}
		name := cmp.Or(v.Interface, f.Director.Interface)
		var link kernel.Link
		err := retryTimeouts(ctx, func() (err error) { link, err = k.Link(ctx, name); return err })
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		var list []kernel.Address
		if err := retryTimeouts(ctx, func() (err error) { list, err = k.Addresses(ctx); return err }); err != nil {
			return nil, err
		}
		for _, a := range list {
			if a.Index == link.Index && a.Prefix == v.Prefix {
				vips = append(vips, v)
				break
			}
		}
	}
	return vips, nil
}

// retryTimeouts repeats a request to the kernel until it completes in time, or ctx ends.
func retryTimeouts(ctx context.Context, ask func() error) error {
	for {
		if err := ask(); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return err
		}
	}
}

// runInherited calls run. If this director started with the VIPs of its predecessor, it first waits until the director is ready or
// resumeTimeout has passed, and leaves the routes unchanged until then: otherwise routers would move connections to other directors, and
// back.
func (e *anycast) runInherited(ctx context.Context) {
	e.mu.Lock()
	served := e.served
	e.mu.Unlock()
	tick := time.NewTicker(resumeInterval)
	defer tick.Stop()
	for served && time.Since(e.start) < resumeTimeout && !e.ready(ctx, e.d.spec(), e.start) {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
	e.run(ctx)
}
