package server

import "context"

// stages returns the order in which the parts of a director start. They stop in reverse order.
func (d *wiring) stages() stages {
	return stages{
		// The fence is removed after the prober's filters, because it may have created the queueing discipline that they share.
		{parts: []part{{release: d.filters.closeFence}}},
		{parts: []part{{run: task(func(ctx context.Context) { d.filters.sources.Run(ctx, d.Log) })}}},
		// The director needs these parts while it hands its VIPs over, and role hooks run a last time once it has.
		{
			parts: []part{
				{run: task(d.hooks.Run)},
				{run: task(d.events.Save)},
				{run: d.notifications.Run},
				{run: task(d.pager.Run)},
				{start: d.socket.listen, run: task(d.socket.run)},
				{run: task(func(ctx context.Context) { d.page.Run(ctx, d.file.HTTP) })},
				{run: d.announcer.run},
				{run: task(func(ctx context.Context) { d.announcer.repeat(ctx, d.director.GuardRepetitions) })},
				{run: d.health.Run, release: d.prober.close},
				{run: task(d.api.Timeouts.Run)},
				{run: task(func(ctx context.Context) { d.filters.keepRunning(ctx, d.cluster.Node, d.Log) })},
				{run: task(d.filters.clients.Run)},
				{run: task(d.bans.Run)},
				{run: task(d.shareAddresses)},
				{run: task(d.runShortcut)},
				{run: task(func(ctx context.Context) { d.collector.follow(ctx, d.cluster.Served) })},
			},
			// The controller has notified the watchdog so far, and the last role hooks may take longer than that allows.
			stopping: d.Notifier.ExtendOnce,
		},
		{
			parts: []part{
				{run: task(d.watcher.Run)},
				{run: task(d.api.Rollout.Run)},
				{start: d.watchFirstClients, run: task(d.clients.Run)},
				{run: task(d.flood.Run)},
				{run: task(d.reportUsedVIPs)},
				{run: d.awaitIPVS, vital: true},
				{run: func(ctx context.Context) error { return d.director.Run(ctx, d.api.Tickets.Run, d.api.Files.Run) }, vital: true},
				{run: task(d.followFile)},
			},
			stopping: d.Notifier.Stopping,
		},
	}
}
