package controller

import (
	"context"
	"slices"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller/kernel"
)

func addressesOf(list []*vip) []kernel.Held {
	out := make([]kernel.Held, len(list))
	for i, v := range list {
		out[i] = kernel.Held{Index: v.index, Prefix: v.key.Prefix}
	}
	return out
}

// addAll adds VIPs in batches, and announces each batch before it adds the next. The caller announces the last one.
func (s *vips) addAll(ctx context.Context, list []*vip) {
	size, unannounced := kernel.BatchSize(len(list)), 0
	for len(list) > 0 {
		if unannounced >= size {
			s.added()
			unannounced = 0
		}
		first, n := list[0].key, 1
		for n < min(size, len(list)) && s.groups[list[n].key] == s.groups[first] && s.lifetime(list[n].key) == s.lifetime(first) {
			n++
		}
		s.addBatch(ctx, list[:n])
		list, unannounced = list[n:], unannounced+n
	}
}

// addBatch adds VIPs that have the same group and lifetime.
func (s *vips) addBatch(ctx context.Context, batch []*vip) {
	group, life := s.groups[batch[0].key], s.lifetime(batch[0].key)
	if !s.leased(group) {
		s.withdrawAll(ctx, batch)
		return
	}
	errs := s.kernel.Renew(ctx, addressesOf(batch), life)
	if !s.leased(group) { // the process may have been suspended since the first check
		s.withdrawAll(ctx, batch)
		return
	}
	for i, v := range batch {
		v.uncertain = errs[i] != nil
		if v.uncertain {
			s.setState(v, directorstatus.VIPFailed, errs[i])
			continue
		}
		v.setLifetime(life)
		v.held = true
		v.epoch++
		s.setState(v, directorstatus.VIPHeld, nil)
	}
}

// withdrawAll is withdraw for many VIPs.
func (s *vips) withdrawAll(ctx context.Context, list []*vip) {
	list = slices.DeleteFunc(slices.Clone(list), func(v *vip) bool { return v.index == 0 && s.withdraw(ctx, v) })
	for i, err := range s.kernel.DeleteAddresses(ctx, addressesOf(list)) {
		v := list[i]
		s.recordWithdrawal(v, s.recordRemoval(v.index, v.key.Prefix, err))
	}
}
