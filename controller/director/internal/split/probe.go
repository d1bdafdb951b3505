package split

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/arp/frame"
)

const (
	// probeInterval is the pause after a probe that was answered. Switches may disable a port that sends over 15 ARP requests per second.
	probeInterval = 200 * time.Millisecond
	// probeWindow is how long a probe waits for an answer to its three requests.
	probeWindow = 180 * time.Millisecond
	// idleInterval is the pause after a probe without an answer, unless a takeover depends on the next one.
	idleInterval = 2 * time.Second
)

// Prober asks who has an address, and passes the answers to accept until that returns true or window has passed.
type Prober func(ctx context.Context, c arp.Claim, window time.Duration, accept func(frame.MAC) bool) error

// probeLink is the [Prober] that sends ARP requests or neighbour solicitations.
func probeLink(ctx context.Context, c arp.Claim, window time.Duration, accept func(frame.MAC) bool) error {
	ctx, done := context.WithCancel(ctx)
	defer done()
	_, err := arp.Prober{Interval: window / 3, Count: 3, Notify: func(mac frame.MAC, kind frame.Kind, _ time.Duration) {
		if kind != frame.AskedAsOwner && accept(mac) { // a real server can send requests from a VIP
			done()
		}
	}}.Probe(ctx, c.Interface, c.Addr, window)
	return err
}

// responder returns the director that answers for the first of the claims on each interface; "" if there is none.
func (a *Arbiter) responder(ctx context.Context, window time.Duration, claims ...arp.Claim) (string, error) {
	var targets []arp.Claim
	for _, c := range claims {
		if !slices.ContainsFunc(targets, func(t arp.Claim) bool { return t.Interface == c.Interface }) {
			targets = append(targets, c)
		}
	}
	names := make([]string, len(targets))
	var all errgroup.Group
	for i, c := range targets {
		all.Go(func() error {
			return a.o.Probe(ctx, c, window, func(mac frame.MAC) bool {
				names[i] = a.o.Memory.Owner(mac.String())
				return names[i] != ""
			})
		})
	}
	if err := all.Wait(); err != nil || len(slices.Compact(names)) != 1 {
		return "", err
	}
	return names[0], nil
}

// hostSilent reports whether a director's host does not answer for its own address on an interface.
func (a *Arbiter) hostSilent(ctx context.Context, name, iface string) (bool, error) {
	address, _ := a.o.Settings.Voter(name)
	responder, err := a.responder(ctx, probeWindow, arp.Claim{Interface: iface, Addr: address.Addr()})
	return responder != name, err
}
