package conntable

import (
	"context"

	"github.com/drover-lb/drover/ipvs"
)

// OriginLister is an optional part of a [Kernel]; see [ipvs.Client.ConnectionOrigins].
type OriginLister interface {
	ConnectionOrigins(ctx context.Context, f func(c ipvs.Connection, synced bool) error) error
}

// Origins lists the connections of k. Unless it is an [OriginLister], all of them count as synchronised.
func Origins(ctx context.Context, k Kernel, f func(c ipvs.Connection, synced bool) error) error {
	if l, ok := k.(OriginLister); ok {
		return l.ConnectionOrigins(ctx, f)
	}
	return k.Connections(ctx, func(c ipvs.Connection) error { return f(c, true) })
}
