package conformancetest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
)

// step is a drain or an undrain by an operator. Each step builds on the previous ones.
type step struct {
	name, verb, service, server string
	dryRun                      bool
	status                      int
	changed                     bool
	drained                     bool // web1, afterwards
}

var steps = []step{
	{name: "dry run", verb: "drain", server: "web1", dryRun: true, status: 200},
	{name: "drain", verb: "drain", server: "web1", status: 200, changed: true, drained: true},
	{name: "drain again", verb: "drain", service: "web", server: "web1", status: 200, drained: true},
	{name: "min_servers", verb: "drain", service: "web", server: "both", status: 412, drained: true},
	{name: "unknown server", verb: "drain", server: "wbe1", status: 404, drained: true},
	{name: "unknown service", verb: "drain", service: "shop", server: "web1", status: 404, drained: true},
	{name: "no server", verb: "drain", status: 400, drained: true},
	{name: "undrain", verb: "undrain", server: "web1", status: 200, changed: true},
	{name: "undrain again", verb: "undrain", server: "web1", status: 200},
}

// frontEnd makes a step as a user, and returns its status and whether it has changed something.
type frontEnd func(t *testing.T, user string, s *step) (status int, changed bool)

// runFrontEnds makes the steps through the Go client, and through the page's endpoint in both formats.
func runFrontEnds(t *testing.T, d *Daemon) {
	for name, send := range map[string]frontEnd{"client": d.throughClient, "page op": d.throughPage("op"), "page do": d.throughPage("do")} {
		t.Run(name, func(t *testing.T) {
			if status, _ := send(t, "viewer", &steps[1]); status != http.StatusForbidden {
				t.Errorf("a viewer's drain: got %d", status)
			}
			for i := range steps {
				s := &steps[i]
				if status, changed := send(t, "operator", s); status != s.status || changed != s.changed {
					t.Fatalf("%s: got %d, changed: %t", s.name, status, changed)
				}
				d.awaitState(t, s.drained)
			}
		})
	}
	if v, err := d.client(t, "viewer").Status(t.Context()); err != nil || v.State != admin.Healthy && v.State != admin.Degraded {
		t.Errorf("the verdict: %+v, %v", v, err)
	}
}

// awaitState waits until web1 is drained, or in service.
func (d *Daemon) awaitState(t *testing.T, drained bool) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := d.client(t, "deployer")
	await := c.AwaitUndrain
	if drained {
		await = c.AwaitDrain
	}
	if err := await(ctx, "web", "web1"); err != nil {
		t.Fatal(err)
	}
}

func (d *Daemon) client(t *testing.T, user string) *client.Client {
	c, err := client.New(client.Config{Directors: []string{d.URL}, Token: user + tokenSuffix, CAFile: d.CAFile})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (d *Daemon) throughClient(t *testing.T, user string, s *step) (status int, changed bool) {
	c := d.client(t, user)
	change := map[string]func(context.Context, string, string, client.Options) (*client.Result, error){"drain": c.Drain, "undrain": c.Undrain}
	out, err := change[s.verb](t.Context(), s.service, s.server, client.Options{DryRun: s.dryRun})
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return refused.Status, false
	}
	if err != nil {
		t.Fatal(err)
	}
	return http.StatusOK, out.Changed && !s.dryRun
}

// throughPage returns the front end of a page whose requests have the verb in a field. Like a page, it confirms a dry run.
func (d *Daemon) throughPage(field string) frontEnd {
	return func(t *testing.T, user string, s *step) (int, bool) {
		in := map[string]any{field: s.verb, "service": s.service, "server": s.server, "try": true}
		status, plan := d.postChange(t, user, in)
		if status == http.StatusOK && (!strings.Contains(plan.Title, s.server) || plan.Button == "" || len(plan.Effects) != 1) {
			t.Errorf("%s: the dialogue is %+v", s.name, plan)
		}
		if status != http.StatusOK || s.dryRun {
			return status, false
		}
		in["try"], in["if_version"] = false, plan.Version
		status, done := d.postChange(t, user, in)
		return status, status == http.StatusOK && !done.Unchanged
	}
}

func (d *Daemon) postChange(t *testing.T, user string, in any) (status int, out routes.PageResult) {
	c, err := api.Connect(d.URL, apiconn.Credentials{Token: user + tokenSuffix, CAFile: d.CAFile})
	if err == nil {
		err = c.Do(t.Context(), http.MethodPost, "/change", in, &out)
	}
	if refused, ok := errors.AsType[*admin.Error](err); ok {
		return refused.Status, out
	}
	if err != nil {
		t.Fatal(err)
	}
	return http.StatusOK, out
}
