package drains

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

// A server of a pool is back in service when all distributors run the undrain, and none of them has marked it down.
func TestReturnToServiceAtDistributors(t *testing.T) {
	f, err := spec.ParseSpec("f", []byte(`{vips: [], services: [], listeners: [{address: 0.0.0.0, port: 80}], routes: [{pool: app}],
  pools: [{name: app, port: 80, real_servers: [{name: web1, address: 10.0.0.9}, {name: dns1, address: web.example}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	current := gossip.Distributing{Version: "1.2"}
	down := func(server string) gossip.Distributing {
		return gossip.Distributing{Version: "1.2", Out: map[string]string{server: "down"}}
	}
	for _, tc := range []struct {
		name, server string
		distributors []gossip.Distributing
		want         string
	}{
		{"all send requests", "web1", []gossip.Distributing{current, current}, "app/web1 is in service"},
		{"none runs", "web1", nil, "app/web1 is not in service: no distributor is running"},
		{"one lags", "web1", []gossip.Distributing{current, {Version: "1.1"}}, "app/web1 is not in service: the change has not reached l1 yet"},
		{"down at one", "web1", []gossip.Distributing{current, down("app/web1")}, "app/web1 is not in service: its checks fail at l1"},
		{"another is down", "web1", []gossip.Distributing{down("app/web10")}, "app/web1 is in service"},
		{"host name", "dns1", []gossip.Distributing{down("app/dns1/10.0.0.7")}, "app/dns1 is not in service: its checks fail at l0"},
		{"unknown server", "web2", []gossip.Distributing{current}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cluster := &api.Cluster{Spec: gossip.Spec{Version: "1.2"}}
			for i := range tc.distributors {
				cluster.Members = append(cluster.Members, api.Member{Name: fmt.Sprint("l", i), State: "alive", Distributor: &tc.distributors[i]})
			}
			report := RequestFor(admin.DrainTarget{Server: tc.server}).Progress(&f.Spec, new(api.Services), cluster)
			got := report.Result(func(*api.Service) bool { return true })
			if got.Text != tc.want || got.InService != strings.HasSuffix(tc.want, "is in service") {
				t.Errorf("got %+v, want %s", got, tc.want)
			}
		})
	}
}

// Until the reconcile loop has the longer deadline of a repeated drain, it still reports that the old one has passed.
func TestLongerDeadlineIsNotExpired(t *testing.T) {
	since := time.Now().Add(-time.Minute)
	server := &api.Server{Drain: &api.Drain{State: admin.Expired, Since: since, Until: new(since.Add(time.Second))}}
	for deadline, want := range map[time.Duration]string{time.Second: admin.Expired, time.Hour: admin.Draining, 0: admin.Draining} {
		requested := spec.Drain{On: true, DrainPolicy: spec.DrainPolicy{Deadline: deadline}}
		if got := withRequested(server, requested).Drain.State; got != want {
			t.Errorf("deadline %s: got %s, want %s", deadline, got, want)
		}
	}
}

// The API's limits equal the specification's, which package admin cannot import.
func TestLimitsOfTheContract(t *testing.T) {
	got := fmt.Sprint(admin.MaxDeadline, admin.MaxWeight, admin.ThenKeep, admin.ThenRemove)
	if want := fmt.Sprint(spec.MaxDrain, ipvs.MaxWeight, spec.DrainKeep, spec.DrainRemove); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
