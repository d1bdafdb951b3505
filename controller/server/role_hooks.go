package server

import (
	"context"
	"log/slog"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
)

// newRoleHooks returns the runner of the role hooks. The graceful shutdown begins when ctx ends.
func (d *wiring) newRoleHooks(ctx context.Context) *rolehook.Runner {
	return rolehook.New(rolehook.Options{
		Groups:   d.director.Settings.Groups,
		Hooks:    d.director.Own().RoleHooks,
		Await:    d.director.RoleWatch.Await,
		Stopping: func() bool { return ctx.Err() != nil },
		KeepsVIPs: func() bool {
			return d.director.Settings.Standalone && d.director.Specification.Own().Director.OnStop == spec.Keep
		},
		Environment: d.hookEnvironment(),
		Report: func(level slog.Level, group, text string) {
			d.events.Send(notify.Event{Level: level, Kind: notifyconf.RoleHook, Group: group, Text: text})
		},
	})
}

// hookEnvironment returns the variables that describe this director.
func (d *wiring) hookEnvironment() []string {
	env := []string{"DROVER_EVENT_DIRECTOR=" + d.director.Settings.Name}
	if label := d.director.Settings.Label; label != "" {
		env = append(env, "DROVER_EVENT_CLUSTER="+label)
	}
	return env
}
