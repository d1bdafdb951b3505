package apiserver

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// deployment makes changes on a standalone director.
type deployment struct {
	t   *testing.T
	d   *Server
	ask func(method, target string, in, out any) int
}

func siteOnPort(port int) string {
	return fmt.Sprintf("vips: [192.0.2.10]\nservices:\n  - {name: web, address: 192.0.2.10, port: %d, real_servers: "+
		"[{name: web1, address: 10.0.0.11}, {name: web2, address: 10.0.0.12}]}\n", port)
}

func newDeployment(t *testing.T) *deployment {
	d, ask, stop := running(t, t.TempDir(), "director: {interface: eth0, socket: \"\"}\n"+siteOnPort(79))
	t.Cleanup(stop)
	polltest.Until(t, "the director is ready", func() bool { return d.View.Ready(t.Context()) == nil })
	return &deployment{t, d, ask}
}

func (x *deployment) must(method, target string, in any) (out admin.Changed) {
	x.t.Helper()
	if status := x.ask(method, target, in, &out); status != http.StatusOK {
		x.t.Fatalf("%s %s: status %d", method, target, status)
	}
	return out
}

func (x *deployment) apply(content string) string {
	x.t.Helper()
	return x.must("PUT", "/v1/spec", admin.Change{Content: content, KeepDrains: true, Who: "ada"}).Version
}

// do runs steps such as "drain web1".
func (x *deployment) do(steps ...string) {
	x.t.Helper()
	for _, step := range steps {
		verb, server, _ := strings.Cut(step, " ")
		x.must("POST", "/v1/servers/"+verb, map[string]string{"server": server})
	}
}

// expect compares the port of the service and its drained servers.
func (x *deployment) expect(want string) {
	x.t.Helper()
	svc := x.d.director.Specification.Written().Spec.Services[0]
	got := fmt.Sprint(svc.Port)
	for _, r := range svc.RealServers {
		if r.Drain.On {
			got += " " + r.Name
		}
	}
	if got != want {
		x.t.Errorf("port and drains are %q, want %q", got, want)
	}
}

func TestDeploymentsKeepTheHistory(t *testing.T) {
	t.Parallel()
	x := newDeployment(t)
	good := x.apply(siteOnPort(80))
	bad := x.apply(siteOnPort(81))
	x.do("drain web1")
	reviewed, saved := x.d.Document().Version, x.d.Document().Content
	x.do("undrain web1")
	for range replica.MaxHistory/2 + 1 {
		x.do("drain web1", "undrain web1")
	}
	for name, c := range map[string]struct {
		change admin.Change
		status int
	}{
		"the applied version":            {admin.Change{Content: siteOnPort(82), IfVersion: bad, KeepDrains: true}, 200},
		"a drain that is no longer kept": {admin.Change{Content: siteOnPort(82), IfVersion: reviewed, KeepDrains: true}, 200},
		"an earlier applied version":     {admin.Change{Content: siteOnPort(82), IfVersion: good, KeepDrains: true}, 409},
		"a future version":               {admin.Change{Content: siteOnPort(82), IfVersion: bad + "00", KeepDrains: true}, 409},
		"a change that ends drains":      {admin.Change{Content: siteOnPort(82), IfVersion: bad}, 409},
		"a text with a command's drain":  {admin.Change{Content: saved, IfVersion: reviewed, KeepDrains: true}, 409},
	} {
		c.change.DryRun = true
		if status := x.ask("PUT", "/v1/spec", c.change, new(admin.Changed)); status != c.status {
			t.Errorf("if_version of %s: status %d, want %d", name, status, c.status)
		}
	}
	out := x.must("POST", "/v1/rollback", admin.Revert{})
	if u := out.Undone; u == nil || u.Version != bad || u.Who != "ada" || out.Restored != good {
		t.Errorf("the rollback has undone %+v and restored %s, want %s and %s", u, out.Restored, bad, good)
	}
	x.expect("80")
	x.must("POST", "/v1/history/"+bad+"/rollback", admin.Change{})
	x.expect("81")
	var list []api.Entry
	x.ask("GET", "/v1/history", nil, &list)
	list = api.Lineage(list)
	if !slices.ContainsFunc(list, func(e api.Entry) bool { return e.Version == good && e.Acked }) {
		t.Errorf("the history lacks version %s: %+v", good, list)
	}
}

// Bans are not in the specification, so no change of it adds or lifts one.
func TestChangesOfTheSpecificationIgnoreBans(t *testing.T) {
	t.Parallel()
	x := newDeployment(t)
	ban := func(path, prefix string) { x.must("POST", path, map[string][]string{"prefixes": {prefix}}) }
	ban("/v1/bans", "203.0.113.1")
	first := x.apply(siteOnPort(80))
	var saved, later api.Document
	x.ask("GET", "/v1/spec", nil, &saved)
	ban("/v1/bans/lift", "203.0.113.1")
	x.must("POST", "/v1/bans", api.BanRequest{Prefixes: []string{"203.0.113.2"}, Service: "web"})
	x.ask("GET", "/v1/spec", nil, &later)
	if later.Version != first || later.Content != saved.Content || strings.Contains(saved.Content, "203.0.113") {
		t.Errorf("bans have changed the saved specification from %+v to %+v", saved, later)
	}
	expect := func(after, port string) {
		t.Helper()
		x.expect(port)
		var bans []api.Ban
		if x.ask("GET", "/v1/bans", nil, &bans); len(bans) != 1 || bans[0].Prefix.String() != "203.0.113.2/32" {
			t.Errorf("after %s, the bans are %+v", after, bans)
		}
	}
	x.apply(siteOnPort(81))
	expect("apply", "81")
	x.must("POST", "/v1/rollback", admin.Revert{})
	expect("rollback", "80")
	x.apply(siteOnPort(82))
	x.must("PUT", "/v1/spec", admin.Change{Content: saved.Content})
	expect("restore", "80")
}

func TestRollbackAndDrains(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after []string // the steps before the good version, and after the bad one
		version, keep bool
		want, ended   string
	}{
		"a drain is the latest change":    {after: []string{"drain web1", "drain web2"}, want: "81 web1", ended: "web2"},
		"an ended drain is skipped":       {after: []string{"drain web1", "drain web2", "undrain web2"}, want: "81", ended: "web1"},
		"an earlier drain continues":      {before: []string{"drain web1"}, want: "80 web1"},
		"an ended drain does not restart": {before: []string{"drain web1"}, after: []string{"undrain web1"}, want: "80"},
		"nor with a version":              {before: []string{"drain web1"}, after: []string{"undrain web1"}, version: true, want: "80"},
		"a version ends only the new drains": {before: []string{"drain web1"}, after: []string{"drain web2"}, version: true,
			want: "80 web1", ended: "web2"},
		"an option keeps them": {after: []string{"drain web2"}, version: true, keep: true, want: "80 web2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newDeployment(t)
			x.do(c.before...)
			q := admin.Revert{Version: x.apply(siteOnPort(80)), KeepDrains: c.keep}
			bad := x.apply(siteOnPort(81))
			x.do(c.after...)
			if !c.version {
				q.Version = ""
			}
			out := x.must("POST", "/v1/rollback", q)
			x.expect(c.want)
			if got := strings.Join(out.EndedDrains, " "); got != c.ended {
				t.Errorf("it has ended the drains of %q, want %q", got, c.ended)
			}
			if stays := out.Applied != nil && out.Applied.Version == bad; stays != strings.HasPrefix(c.want, "81") {
				t.Errorf("the applied version is %+v", out.Applied)
			}
		})
	}
}

func TestHistoryStatesWhatChanged(t *testing.T) {
	t.Parallel()
	x := newDeployment(t)
	x.must("PUT", "/v1/spec", admin.Change{Content: siteOnPort(80), Who: "a\nb", What: "Move the port\r\n\r\nSee the ticket.\x1b"})
	x.must("POST", "/v1/servers/drain", map[string]string{"server": "web1", "what": "fix a typo"})
	var list []api.Entry
	x.ask("GET", "/v1/history", nil, &list)
	for i, want := range []string{"drain web1 (reason: fix a typo)", "change service web (reason: Move the port See the ticket.)"} {
		if e := list[i]; e.Description != want || e.Drain != (i == 0) || e.What != e.Reason {
			t.Errorf("got %+v, want %q", e, want)
		}
		if events := eventTexts(x.d.Events()); !strings.Contains(events, want) {
			t.Errorf("the events lack %q: %s", want, events)
		}
	}
}
