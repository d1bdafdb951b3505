package server

import (
	"context"
	"log/slog"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// Options are the command line options of a director.
type Options struct {
	*daemon.Process
	StateDir string
	DataDir  string
}

// Run runs a director until ctx ends, in the network namespace of the process. If the file is invalid at the start,
// it returns an [*process.ConfigError] and does not change the kernel.
func Run(ctx context.Context, opts Options) error {
	d := &wiring{Options: opts, collector: newCollector(), signature: process.SignatureOf(opts.Config), loader: new(spec.Loader)}
	var err error
	d.file, err = configcheck.LoadWith(d.loader, d.Config, d.DataDir)
	if err != nil {
		return err
	}
	configcheck.Warn(d.Log, d.file)
	unlock, err := process.Lock(d.StateDir, "director")
	if err != nil {
		return err
	}
	defer unlock()
	if d.file.Cluster != nil {
		process.LockProgram(d.Log)
	} else { // its VIPs outlive a freeze, so a failure is not worth a warning
		process.LockProgram(slog.New(slog.DiscardHandler))
	}
	d.kernel, d.shortcut, err = openKernel(ctx, d.file, d.Log)
	if err != nil {
		return err
	}
	defer d.kernel.Close()
	if err := d.build(ctx); err != nil {
		return err
	}
	return d.stages().run(ctx)
}

// reportUsedVIPs adds an event for each VIP that another host uses when a standalone director starts. The director serves it anyway: the
// other host may be a real server that responds to ARP requests by mistake.
func (d *wiring) reportUsedVIPs(ctx context.Context) {
	if d.file.Cluster != nil {
		return
	}
	for a, who := range configcheck.AddressesInUse(ctx, configcheck.Claims(d.file)) {
		d.events.Add(slog.LevelError, notifyconf.Conflict, "%s is a VIP of this director, and is %s", a, who)
	}
}
