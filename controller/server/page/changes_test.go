package page

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// recordingDirector is a director of a cluster that records requested changes.
type recordingDirector struct {
	routes.Balancer
	versions []api.Entry // the newest first
	asked    []admin.Change
	handed   []gossip.Handover
}

func (d *recordingDirector) History(context.Context) ([]api.Entry, error) { return d.versions, nil }

func (d *recordingDirector) Lacks(string) string { return "" }

func (d *recordingDirector) Drain(ctx context.Context, q admin.Drain) (*admin.Changed, error) {
	content := fmt.Sprintf("%s/%s, end: %t", q.Service, q.Server, q.End)
	return d.Change(ctx, admin.Change{Content: content, Who: q.Who, DryRun: q.DryRun, IfVersion: cmp.Or(q.IfVersion, d.versions[0].Version)},
		"")
}

func (d *recordingDirector) Services(context.Context) (*api.Services, error) {
	server := func(name, state string, active uint64) api.Server {
		return api.Server{Name: name, Server: name + ":80", Listed: true, State: state, Counts: api.Counts{Active: active}}
	}
	return &api.Services{Version: d.versions[0].Version, Services: []api.Service{
		{Name: "web", Service: "TCP 192.0.2.10:80", Servers: []api.Server{server("10.0.0.11", admin.In, 12), server("10.0.0.12", admin.In, 0)}},
		{Name: "shop", Service: "TCP 192.0.2.10:81", Servers: []api.Server{server("10.0.0.11", admin.In, 0), server("10.0.0.12", api.Out, 0)}},
	}}, nil
}

func (d *recordingDirector) LocalCluster(context.Context) (*api.Cluster, error) {
	return &api.Cluster{Groups: []api.Group{{Name: "default", VIPs: []string{"192.0.2.10"}, Active: "d1"}},
		Members: []api.Member{{Name: "d1", Role: "director", State: "alive"}, {Name: "d2", Role: "director", State: "alive", Behind: true},
			{Name: "web1", Role: "realserver"}}}, nil
}

func (d *recordingDirector) Change(_ context.Context, ch admin.Change, _ string) (*admin.Changed, error) {
	d.asked = append(d.asked, ch)
	switch {
	case ch.IfVersion != d.versions[0].Version:
		return nil, admin.Refuse(http.StatusConflict, "version %s is in force", d.versions[0].Version)
	case ch.DryRun:
		return &admin.Changed{Plan: json.RawMessage(`"-e -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 0\n"`)}, nil
	}
	return &admin.Changed{Version: "1.9", Stored: []string{"d1", "d2"}}, nil
}

func (d *recordingDirector) RollBack(ctx context.Context, q admin.Revert) (*admin.Changed, error) {
	content := fmt.Sprintf("to %s, keep drains: %t", q.Version, q.KeepDrains)
	out, err := d.Change(ctx, admin.Change{Content: content, Who: q.Who, DryRun: q.DryRun, IfVersion: q.IfVersion}, "")
	if out != nil && !q.KeepDrains {
		out.EndedDrains = []string{"web1"}
	}
	return out, err
}

func (d *recordingDirector) Handover(_ context.Context, h gossip.Handover) error {
	d.handed = append(d.handed, h)
	return nil
}

func (d *recordingDirector) Reversals(gossip.Handover) []string { return nil }

func (d *recordingDirector) AddEvent(slog.Level, string, string) {}

func TestChanges(t *testing.T) {
	const plain = `vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: shop, address: 192.0.2.10, port: 81, real_servers: [10.0.0.11, 10.0.0.12]}
`
	for _, tc := range []struct {
		request string
		effects string // of the dry run; done has a part of the result
		done    string
		content string // of the requested specification
	}{
		{`{"op": "drain", "service": "web", "server": "10.0.0.11"}`,
			"Drain 10.0.0.11?|web: 10.0.0.11 gets no new connections. Its 12 active connections continue until they end or the service's drain deadline expires. One other real server takes new connections.|-e -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 0",
			"Version 1.9 is in force, and on the disks of d1, d2.", "web/10.0.0.11, end: false"},
		{`{"op": "drain", "server": "10.0.0.11"}`,
			"shop: 10.0.0.11 gets no new connections. NO OTHER REAL SERVER IS IN SERVICE: new clients will be rejected.", "Version 1.9",
			"/10.0.0.11, end: false"},
		{`{"op": "undrain", "service": "web", "server": "10.0.0.11"}`,
			"End the drain of 10.0.0.11?|web: 10.0.0.11 gets new connections again.", "Version 1.9",
			"web/10.0.0.11, end: true"},
		{`{"op": "promote", "node": "d2"}`, "Make d2 the active director?|192.0.2.10 moves from d1 to d2 within a second.|d2 HAS NOT SYNCHRONISED ALL CONNECTIONS", "d2 is active.", ""},
		{`{"op": "rollback", "version": "1.1"}`, "Roll back the last change?|1.2: more servers, by anna, will no longer be in force.|" +
			"The drain of web1 will end.|VIPs and services return to their state of version 1.1.", "Version 1.9", "to 1.1, keep drains: false"},
		{`{"op": "rollback", "undo": "1.2"}`, "by anna, will no longer be in force.|VIPs", "Version 1.9", "to 1.1, keep drains: true"},
		{`{"op": "rollback", "version": "1.2"}`, `error: "1.2" is not an earlier version`, "", ""},
		{`{"op": "promote", "node": "web1"}`, `error: there is no director "web1"`, "", ""},
		{`{"op": "drain", "service": "web"}`, "error: server is required", "", ""},
		{`{"op": "reboot"}`, `error: "reboot" is not one of: drain, undrain, promote, rollback`, "", ""},
	} {
		d := &recordingDirector{versions: []api.Entry{{Version: "1.2", Who: "anna", What: "more servers", Content: plain}, {Version: "1.1", Content: plain}}}
		p := &changer{director: d, log: slog.New(slog.DiscardHandler)}
		ask := func(more string) (string, *routes.PageResult) {
			got, err := p.change(t.Context(), "otto@10.0.0.9", json.RawMessage(strings.TrimSuffix(tc.request, "}")+more+"}"))
			if err != nil {
				return "error: " + err.Error(), nil
			}
			out := got.(*routes.PageResult)
			return strings.Join(append([]string{out.Title}, append(out.Effects, out.Plan)...), "|"), out
		}
		effects, plan := ask(`, "try": true`)
		if !strings.Contains(effects, tc.effects) {
			t.Errorf("%s:\n%s\nwant\n%s", tc.request, effects, tc.effects)
		}
		for _, ch := range d.asked {
			if !ch.DryRun {
				t.Errorf("%s: is made despite the dry run", tc.request)
			}
		}
		if len(d.handed) > 0 {
			t.Errorf("%s: is made despite the dry run", tc.request)
		}
		if plan == nil {
			continue
		}
		d.asked = nil
		if effects, _ := ask(`, "if_version": "` + plan.Version + `"`); !strings.Contains(effects, tc.done) {
			t.Errorf("%s: %s, want %s", tc.request, effects, tc.done)
		}
		who := ""
		for _, ch := range d.asked {
			who = ch.Who
			if !strings.Contains(ch.Content, tc.content) {
				t.Errorf("%s: requests\n%s", tc.request, ch.Content)
			}
		}
		for _, x := range d.handed {
			who = strings.TrimSuffix(x.Why, ", on the page")
		}
		if who != "otto@10.0.0.9" {
			t.Errorf("%s: is attributed to %q", tc.request, who)
		}
		if len(d.handed) == 0 {
			if effects, _ := ask(`, "if_version": "1.1"`); !strings.Contains(effects, "The specification has been changed meanwhile, so nothing was done") {
				t.Errorf("%s, for an old version: %s", tc.request, effects)
			}
		}
	}
}
