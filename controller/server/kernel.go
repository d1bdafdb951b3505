package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/server/timeouts"
	"github.com/drover-lb/drover/controller/shortcut"
	"github.com/drover-lb/drover/ipvs"
)

// openTimeout limits the first access to the kernel, including the time to load its modules.
const openTimeout = 15 * time.Second

// ipvsRetry is how often a director that needs IPVS, but runs without it, checks whether it has become available.
const ipvsRetry = 2 * time.Second

// errIPVSAvailable ends a director that must be restarted to use IPVS.
var errIPVSAvailable = errors.New("IPVS has become available, and the specification needs it: exiting to be restarted")

// hostKernel is the kernel with or without IPVS.
type hostKernel interface {
	controller.Kernel
	timeouts.Kernel
	io.Closer
}

// openKernel connects to the kernel, and returns it as all other parts must use it: with the shortcut. If the kernel has no IPVS and f has
// no services, it continues without IPVS and without a shortcut, and records that in f.
func openKernel(ctx context.Context, f *spec.File, log *slog.Logger) (hostKernel, *shortcut.Shortcut, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	k, err := kernel.Open(ctx, log)
	switch {
	case err == nil:
		s := shortcut.New(k, f.Cluster != nil, log.With("component", "shortcut"))
		return shortcut.Kernel{Kernel: k, Shortcut: s}, s, nil
	case !kernel.LacksIPVS(err) || len(f.Spec.Services) > 0:
		return nil, nil, err
	}
	log.Info("running without IPVS: this director can hold VIPs, but cannot have services", "reason", err)
	if err := disableIPVS(f, fmt.Errorf("%w; restart the director once IPVS is available", err)); err != nil {
		return nil, nil, err
	}
	without, err := kernel.OpenWithoutIPVS(err, log)
	return without, nil, err
}

// disableIPVS adapts a file to a director that runs without IPVS, for the reason why. It returns an error if the file has services.
func disableIPVS(f *spec.File, why error) error {
	if len(f.Spec.Services) > 0 {
		return fmt.Errorf("service %q requires IPVS, which this director lacks: %w", f.Spec.Services[0].Name, why)
	}
	f.NoIPVS = why
	if f.Cluster != nil {
		f.Cluster.Sync.Enabled = false
	}
	return nil
}

// awaitIPVS returns [errIPVSAvailable] when the kernel has IPVS while this director needs it, and nil when ctx ends.
// Otherwise a module that failed to load once, for example at boot, would leave the director without services forever.
func (d *wiring) awaitIPVS(ctx context.Context) error {
	if d.file.NoIPVS == nil {
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(ipvsRetry):
		}
		if !d.director.Standings.NeedsIPVS() {
			continue
		}
		if client, err := ipvs.Dial(ctx, ipvs.Config{}); err == nil {
			_ = client.Close()
			return errIPVSAvailable
		}
	}
}
