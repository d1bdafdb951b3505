package director

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// Run runs the director and its controller until ctx ends. It then hands over the groups and leaves the cluster. The functions in also run
// until ctx or gossip ends. If Run fails before ctx ends, it leaves the kernel unchanged, as if the process had been killed.
func (d *Director) Run(ctx context.Context, also ...func(context.Context)) error {
	if err := d.Node.Listen(); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	// The controller stops last, because it removes the VIPs on a graceful shutdown.
	controllerCtx, stopController := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stopController(nil)
	ended := make(chan struct{})
	group.Go(func() error {
		defer close(ended)
		return d.Controller.Run(controllerCtx)
	})
	group.Go(func() error {
		select {
		case <-d.Controller.Ready():
		case <-ctx.Done():
		}
		return d.run(ctx, also, stopController, ended)
	})
	return group.Wait()
}

// run runs the director until ctx ends. It then gives up the groups, stops the controller, and leaves the cluster once the controller has
// stopped.
func (d *Director) run(ctx context.Context, also []func(context.Context), stopController context.CancelCauseFunc,
	ended <-chan struct{}) error {
	defer stopController(nil)
	defer d.store.Close()
	requested := ctx
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rest, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	deep, deepCtx := errgroup.WithContext(rest) // parts that are needed to give up the groups
	deep.Go(func() error { return d.Node.Run(rest) })
	deep.Go(func() error { return d.runElection(rest) })
	d.follower.ReportVersions(ctx) // before this director is eligible, or voters would reject it
	d.chooseLease(ctx)
	if !d.Settings.Standalone {
		deep.Go(func() error { d.splitMemory.Run(rest); return nil })
		deep.Go(func() error { d.splits.Run(rest); return nil })
		also = append(also, d.crossCheck.Run, d.keys.Run)
	}
	if !d.simulated {
		deep.Go(func() error { return d.vips.watcher.Run(rest) })
	}
	floats := !d.simulated && !d.Settings.Standalone
	if floats {
		also = append(also, d.floating.Run, func(ctx context.Context) {
			gossip.AnnounceGateways(ctx, d.Node, d.Settings, d.log, hostaddr.OnlyGateway)
		})
	}
	if m := d.Members; m.memory != nil {
		also = append(also, m.memory.Run, d.Reaper.Run)
	}
	deep.Go(func() error { d.Roles.run(rest, d.roleChanged); return nil })
	deep.Go(func() error { d.Voters.follow(rest, d.listed); return nil })
	deep.Go(func() error {
		d.disputed.Forward(rest.Done(), func(vips ...netip.Addr) { d.vips.reannouncer.reannounce(vips...) })
		return nil
	})
	deep.Go(func() error { d.anycast.UpdateSpeaker(rest); return nil })
	var group sync.WaitGroup
	group.Go(func() {
		select {
		case <-d.Node.Ready():
		case <-d.addressTimeout:
		case <-ctx.Done():
			return
		}
		select {
		case <-d.Election.Ready():
			close(d.ready)
		case <-ctx.Done():
		}
	})
	also = append(also, d.plantSeed,
		func(ctx context.Context) { d.recall.Run(ctx, d.Controller) },
		func(ctx context.Context) { d.custody.Run(ctx, d.program) },
		func(ctx context.Context) { d.follower.Run(ctx, d.respecified) })
	for _, g := range d.Settings.Groups {
		group.Go(func() { d.alone.Run(ctx, g) })
		if d.vips.arbiter != nil {
			group.Go(func() { d.vips.arbiter.Run(ctx, g) })
		}
	}
	for _, f := range append([]func(context.Context){d.Eligibility.run, d.reach.Run, d.follow, d.heartbeats.run, d.sharing.run, d.announce,
		d.followTrackers, d.anycast.Run, d.contactRestartedVoters, d.quorum.Run, d.followChecks}, also...) {
		group.Go(func() { f(ctx) })
	}
	select {
	case <-ctx.Done():
	case <-deepCtx.Done(): // a part has failed, and the daemon exits with its error
		cancel()
	}
	group.Wait()
	if requested.Err() == nil {
		stopController(controller.ErrAbandoned)
		<-ended
		stop()
		return deep.Wait()
	}
	d.follower.AwaitCopies(rest)
	d.anycast.Leave(d.publishNow)
	d.Eligibility.stop()
	if !d.Settings.Standalone { // a standalone director follows on_stop
		d.Roles.leave()
	}
	if floats && slices.ContainsFunc(d.Settings.Groups, func(g string) bool { return d.Standings.successor(g) != "" }) {
		group.Go(func() { d.floating.Finish(rest) })
	}
	d.publishNow(rest) // this director still sends notifications before it stops, and the others must know that
	d.recall.Stop(d.Controller)
	stopController(nil)
	<-ended
	group.Wait()
	stop()
	return deep.Wait()
}
