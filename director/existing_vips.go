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

// adoptTimeout is shorter than the start timeout of systemd. On a busy machine, the kernel can take seconds to respond.
const adoptTimeout = 30 * time.Second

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
