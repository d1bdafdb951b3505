package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

// tableKernel is a kernel table that records the commands applied to it.
type tableKernel struct {
	services []ipvs.ServiceEntry
	timeouts ipvs.Timeouts
	did      []ipvs.Command
	err      error
}

func (k *tableKernel) Services(context.Context) ([]ipvs.ServiceEntry, error) {
	return slices.Clone(k.services), k.err
}

func (k *tableKernel) Apply(_ context.Context, commands []ipvs.Command) []error {
	k.did = append(k.did, commands...)
	return make([]error, len(commands))
}
func (k *tableKernel) Timeouts(context.Context) (ipvs.Timeouts, error) { return k.timeouts, k.err }

func (k *tableKernel) SetTimeouts(_ context.Context, t ipvs.Timeouts) error {
	if t.TCP > time.Hour {
		return errors.New("too long")
	}
	for _, x := range []struct{ to, from *time.Duration }{{&k.timeouts.TCP, &t.TCP}, {&k.timeouts.TCPFin, &t.TCPFin}, {&k.timeouts.UDP, &t.UDP}} {
		if *x.from != 0 {
			*x.to = *x.from
		}
	}
	return nil
}

const apiFile = `
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: rr, real_servers: []} # lost in values
  - {name: dns, address: 192.0.2.10, port: 53, protocol: udp, scheduler: rr, real_servers: []}
`

func TestServicesOfStandaloneDirector(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(apiFile))
	if err != nil {
		t.Fatal(err)
	}
	k := &tableKernel{timeouts: ipvs.Timeouts{TCP: 900 * time.Second, TCPFin: 120 * time.Second, UDP: 300 * time.Second}}
	for i := range f.Spec.Services {
		k.services = append(k.services, ipvs.ServiceEntry{Service: f.Spec.Services[i].Service})
	}
	d := standalone(t, apiFile, kerneltest.New("lo", "eth0"), k)
	runtest.Start(t, d.director.Controller.Run)
	h := d.HandlerWithoutPage(prometheus.NewRegistry())
	ask := func(method, target, content string, out any) (status int, text string) {
		status, got := request(h, method, target, content)
		if err := json.Unmarshal([]byte(got), out); err != nil {
			t.Fatalf("%s %s: %q: %v", method, target, got, err)
		}
		return status, got
	}

	var doc api.Document
	if status, got := ask("GET", "/v1/spec", "", &doc); status != 200 || !doc.Replicated || doc.Path != d.Config || doc.Version != "" {
		t.Errorf("%d %s", status, got)
	}
	if back, err := spec.ParseSpec("", []byte(doc.Content)); err != nil || !back.Spec.Equal(&f.Spec) {
		t.Errorf("the saved specification differs from the one in force: %v\n%s", err, doc.Content)
	}
	var refused admin.Error

	var diff api.Diff
	if status, got := ask("GET", "/v1/diff", "", &diff); status != 200 || !diff.Equal || diff.Plan != "" || diff.Summary != "nothing to do" {
		t.Errorf("%d %s", status, got)
	}
	k.services = append(k.services[:1], ipvs.ServiceEntry{Service: ipvs.Service{Key: ipvs.Key{Family: ipvs.IPv6, FWMark: 9}, Scheduler: "rr"}})
	if status, got := ask("GET", "/v1/diff", "", &diff); status != 200 || diff.Equal || diff.Plan != "-A -u 192.0.2.10:53 -s rr\n" || !slices.Equal(diff.Strangers, []string{"FWM 9 IPv6"}) {
		t.Errorf("%d %s", status, got)
	}

	// The plan of the file in force equals the diff. The plan of another file also has the changes outside the table.
	var planned api.Planned
	for content, want := range map[string]string{
		apiFile[strings.Index(apiFile, "vips"):]: "-A -u 192.0.2.10:53 -s rr\n# services: 1 added\n# unmanaged: FWM 9 IPv6\n",
		"vips: [192.0.2.10]\nservices: [{name: shop, address: 192.0.2.10, port: 80, scheduler: rr, real_servers: []}]": "# nothing to do " +
			"in the table\n# unmanaged: FWM 9 IPv6\n# - service: dns (UDP 192.0.2.10:53)\n# - shop: name: web\n# + shop: name: shop\n",
	} {
		in, err := json.Marshal(api.Plan{Content: content, Ownership: "listed"})
		if err != nil {
			t.Fatal(err)
		}
		if status, got := ask("POST", "/v1/plan", string(in), &planned); status != 200 || planned.Text != want {
			t.Errorf("%d %s", status, got)
		}
	}

	var zeroed api.Zeroed
	web := ipvs.Zero(f.Spec.Services[0].Key)
	for content, want := range map[string]ipvs.Command{`{}`: ipvs.ZeroAll(), `{"service": "web"}`: web, `{"service": "TCP 192.0.2.10:80"}`: web} {
		k.did = nil
		if status, got := ask("POST", "/v1/zero", content, &zeroed); status != 200 || !reflect.DeepEqual(k.did, []ipvs.Command{want}) {
			t.Errorf("%s: %d %s, did %v, want %v", content, status, got, k.did, want)
		}
	}
	k.did = nil
	for content, want := range map[string]int{`{"service": "shop"}`: 404, `{"service": "dns"}`: 500, `{"service": 7}`: 400} {
		if status, got := ask("POST", "/v1/zero", content, &refused); status != want || len(k.did) > 0 {
			t.Errorf("%s: %d %s, did %v", content, status, got, k.did)
		}
	}

	var list []api.NodeTimeouts
	if status, got := ask("GET", "/v1/timeouts", "", &list); status != 200 || len(list) != 1 || list[0] != (api.NodeTimeouts{Node: d.director.Settings.Name, Timeouts: api.Timeouts{TCP: 900, TCPFin: 120, UDP: 300}}) {
		t.Errorf("%d %s", status, got)
	}
	if status, got := ask("PUT", "/v1/timeouts", `{"tcp": 600}`, &list); status != 200 || list[0].Timeouts != (api.Timeouts{TCP: 600, TCPFin: 120, UDP: 300}) {
		t.Errorf("%d %s", status, got)
	}
	for content, want := range map[string]int{`{}`: 400, `{"tcp": 3601}`: 400, `{"tcp": -1}`: 400} {
		if status, got := ask("PUT", "/v1/timeouts", content, &refused); status != want {
			t.Errorf("%s: %d %s", content, status, got)
		}
	}
	k.err = errors.New("no kernel")
	for _, target := range []string{"/v1/diff", "/v1/timeouts"} {
		if status, got := ask("GET", target, "", &refused); status != 500 || refused.Text != "no kernel" {
			t.Errorf("%s: %d %s", target, status, got)
		}
	}
}

// The event about a request to all directors names those on which it has failed, and those that are down.
func TestEventsNameFailedDirectors(t *testing.T) {
	file := threeDirectors(t)
	s, ask, _ := running(t, t.TempDir(), file("d0"))
	failing := kerneltest.New("lo", "eth0")
	failing.FailApply(func(ipvs.Command) error { return errors.ErrUnsupported })
	RunningOn(t, t.TempDir(), file("d1"), failing)
	polltest.Until(t, "d1 has joined", func() bool { return len(s.director.Membership.Peers()) == 1 })
	ask("POST", "/v1/zero", api.Zero{}, new(api.Zeroed))
	ask("PUT", "/v1/timeouts", api.Timeouts{TCP: 600}, new([]api.NodeTimeouts))
	if events := eventTexts(s.Events()); strings.Count(events, "; not confirmed by d1, d2") != 2 {
		t.Errorf("want two events that name d1 and d2: %s", events)
	}
}

// threeDirectors returns a function that returns the file of d0, d1 or d2.
func threeDirectors(t *testing.T) func(name string) string {
	t.Helper()
	voters := fmt.Sprintf(`[{name: d0, address: "%s"}, {name: d1, address: "%s"}, {name: d2, address: "%s"}]`,
		nettest.Free(t), nettest.Free(t), nettest.Free(t))
	key := t.TempDir() + "/key"
	clustertest.WriteKey(t, key)
	return func(name string) string {
		return fmt.Sprintf("director: {socket: \"\"}\ncluster: {name: %s, key_file: %s, voters: %s}\n", name, key, voters)
	}
}

// hookedKernel calls a function for each change.
type hookedKernel struct {
	tableKernel
	changed func()
}

func (k *hookedKernel) Apply(context.Context, []ipvs.Command) []error {
	k.changed()
	return nil
}

func (k *hookedKernel) SetTimeouts(context.Context, ipvs.Timeouts) error {
	k.changed()
	return nil
}

func TestHangingDirectorDoesNotBlockOthers(t *testing.T) {
	for name, tc := range map[string]struct {
		method string
		body   any
	}{
		"zero":     {"POST", api.Zero{}},
		"timeouts": {"PUT", api.Timeouts{TCP: 600}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := threeDirectors(t)
			s, ask, _ := running(t, t.TempDir(), file("d0"))
			var changed atomic.Bool
			for peer, hook := range map[string]func(){"d1": func() { <-t.Context().Done() }, "d2": func() { changed.Store(true) }} {
				d := joinedOn(t, t.TempDir(), file(peer), slog.New(slog.DiscardHandler), prometheus.NewRegistry(), false,
					kerneltest.New("lo", "eth0"), &hookedKernel{changed: hook})
				runtest.Start(t, func(ctx context.Context) error { return d.whole().Run(ctx) })
			}
			polltest.Until(t, "all have joined", func() bool { return len(s.director.Membership.Peers()) == 2 })
			ask(tc.method, "/v1/"+name, tc.body, new(any))
			polltest.Until(t, "d2 has made the change", changed.Load)
			if events := eventTexts(s.Events()); !strings.Contains(events, "; not confirmed by d1") {
				t.Errorf("want an event that names d1: %s", events)
			}
		})
	}
}
