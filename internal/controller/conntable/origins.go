package conntable

import (
	"context"

	"github.com/drover-lb/drover/ipvs"
)

// OriginLister is an optional part of a [Kernel]; see [ipvs.Client.ConnectionOrigins].
type OriginLister interface {
	ConnectionOrigins(ctx context.Context, f func(c ipvs.Connection, synced bool) error) error
}

// lister calls f for each connection of a kernel.
type lister func(ctx context.Context, k Kernel, f func(c ipvs.Connection, synced bool) error) error

// Origins lists the connections of k. Unless it is an [OriginLister], all of them count as synchronised.
func Origins(ctx context.Context, k Kernel, f func(c ipvs.Connection, synced bool) error) error {
	if l, ok := k.(OriginLister); ok {
		return l.ConnectionOrigins(ctx, f)
	}
	return withoutOrigins(ctx, k, f)
}

func withoutOrigins(ctx context.Context, k Kernel, f func(c ipvs.Connection, synced bool) error) error {
	return k.Connections(ctx, func(c ipvs.Connection) error { return f(c, true) })
}
