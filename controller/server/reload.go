package server

import (
	"context"
	"log/slog"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

// reloader applies the file after a change.
type reloader struct {
	path          string
	dataDir       string
	loader        *spec.Loader
	log           *slog.Logger
	director      *director.Director
	events        *events.Log
	notifications *events.Notifications
	page          *web.Site
	hooks         *rolehook.Runner
	socket        string // in use
	noIPVS        error  // why this director runs without IPVS; nil if it has IPVS
}

// followFile reports when the director is ready, and reloads its file after each change, until ctx ends.
func (d *wiring) followFile(ctx context.Context) {
	d.Follow(ctx, d.director.Ready(), func(why string, refusal error) { d.reloader.reload(ctx, why, refusal) }, d.signature)
}

func (r *reloader) reload(ctx context.Context, why string, refusal error) {
	f, err := r.load(refusal)
	if err != nil {
		r.reject(why, err)
		if err := r.director.Controller.Reject(ctx, err); err != nil && ctx.Err() == nil {
			r.log.Error("failed to update the controller", "error", err)
		}
		return
	}
	configcheck.Warn(r.log, f)
	if f.Director.Socket != r.socket {
		r.log.Warn("a changed path of the status socket takes effect at the next start", "now", r.socket, "file", f.Director.Socket)
	}
	r.log.Info("file read", "why", why, "path", r.path, "vips", len(f.Spec.VIPs), "services", len(f.Spec.Services))
	if f.Cluster == nil { // otherwise the directors replicate the VIPs and have checked them, or all have the same file
		err = configcheck.RejectUsedAddresses(ctx, r.director.Specification.Own(), f, r.path)
	}
	if err == nil {
		err = r.director.SetFile(ctx, f)
	}
	if err != nil {
		if err := r.director.Controller.Reject(ctx, err); err != nil && ctx.Err() == nil {
			r.log.Error("failed to update the controller", "error", err)
		}
	}
	if err != nil {
		if ctx.Err() == nil {
			r.reject(why, err)
		}
		return
	}
	r.notifications.SetSinks(f.Notify)
	r.hooks.Set(f.RoleHooks)
	r.page.Use(f.HTTP)
}

// load reads the changed file, unless there is a refusal.
func (r *reloader) load(refusal error) (*spec.File, error) {
	if refusal != nil {
		return nil, refusal
	}
	f, err := configcheck.LoadWith(r.loader, r.path, r.dataDir)
	if err == nil {
		err = f.Warnings.Refusal()
	}
	if err == nil && r.noIPVS != nil {
		err = disableIPVS(f, r.noIPVS)
	}
	return f, err
}

// reject adds an event for a file that is rejected.
func (r *reloader) reject(why string, err error) {
	r.events.Add(slog.LevelError, notifyconf.Reload, "configuration rejected (%s), the previous one stays in effect: %s", why,
		strings.ReplaceAll(err.Error(), "\n", "; "))
}
