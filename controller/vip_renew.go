package controller

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
)

// removeExpired removes the VIPs that this director may no longer hold.
func (s *vips) removeExpired(ctx context.Context) {
	var expired []*vip
	stuck := false // further calls would fail, too
	leased := s.currentLeases()
	for _, v := range s.known {
		switch {
		case leased(v.key):
		case v.held:
			expired = append(expired, v)
		case v.uncertain && !stuck:
			stuck = !s.withdraw(ctx, v)
		}
	}
	s.withdrawAll(ctx, expired)
}

// renew extends the lifetime of all VIPs that are held.
func (s *vips) renew(ctx context.Context) {
	on := make(map[time.Duration][]*vip)
	leased, began := s.currentLeases(), time.Now()
	for _, v := range s.known {
		if v.held && leased(v.key) {
			on[s.lifetime(v.key)] = append(on[s.lifetime(v.key)], v)
		}
	}
	for _, life := range slices.Sorted(maps.Keys(on)) {
		s.extend(ctx, on[life], life)
	}
	s.pauses.written, s.pauses.took = time.Now(), time.Since(began)
}

// extend renews VIPs that have the same lifetime.
func (s *vips) extend(ctx context.Context, on []*vip, life time.Duration) {
	errs := s.kernel.Renew(ctx, addressesOf(on), life)
	leased := s.currentLeases()
	for i, err := range errs {
		v := on[i]
		s.renewed(err)
		if err == nil {
			v.setLifetime(life)
		}
		switch {
		case !leased(v.key): // the process may have been suspended since the first check
			s.withdraw(ctx, v)
		case err != nil:
			s.setState(v, v.state, err)
		case v.state == directorstatus.VIPHeld || v.state == directorstatus.VIPFailed:
			s.setState(v, directorstatus.VIPHeld, nil)
		}
	}
}

// keep makes all VIPs that are held permanent.
func (s *vips) keep(ctx context.Context) error {
	var errs []error
	for _, k := range slices.SortedFunc(maps.Keys(s.known), vipKey.Compare) {
		if v := s.known[k]; v.held {
			if err := s.kernel.SetAddress(ctx, v.index, k.Prefix, kernel.Forever); err != nil {
				errs = append(errs, err)
				continue
			}
			s.lines.add(slog.LevelInfo, k, "VIP stays on the interface without lifetime")
		}
	}
	return errors.Join(errs...)
}
