// Package vipbatch adds and removes many addresses with few system calls, if the kernel has methods for that.
package vipbatch

import (
	"context"
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller/kernel"
)

// Kernel changes single addresses.
type Kernel interface {
	SetAddress(ctx context.Context, index int, p netip.Prefix, lifetime time.Duration) error
	DeleteAddress(ctx context.Context, index int, p netip.Prefix) error
}

// Size returns how many of n addresses to change between two checks of their lease. A move has a limited number of batches, because the
// work after each one grows with n.
func Size(n int) int { return n/16 + 1 }

// Add adds or renews addresses, and returns an error for each.
func Add(ctx context.Context, k Kernel, list []kernel.Held, lifetime time.Duration) (errs []error) {
	if many, ok := k.(interface {
		Renew(context.Context, []kernel.Held, time.Duration) []error
	}); ok && len(list) > 1 {
		return many.Renew(ctx, list, lifetime)
	}
	for _, a := range list {
		errs = append(errs, k.SetAddress(ctx, a.Index, a.Prefix, lifetime))
	}
	return errs
}

// Remove removes addresses, and returns an error for each; fs.ErrNotExist for one that is already absent.
func Remove(ctx context.Context, k Kernel, list []kernel.Held) (errs []error) {
	if many, ok := k.(interface {
		DeleteAddresses(context.Context, []kernel.Held) []error
	}); ok && len(list) > 1 {
		return many.DeleteAddresses(ctx, list)
	}
	for _, a := range list {
		errs = append(errs, k.DeleteAddress(ctx, a.Index, a.Prefix))
	}
	return errs
}
