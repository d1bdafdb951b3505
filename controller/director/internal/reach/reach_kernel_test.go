//go:build kernel

package reach

import (
	"context"
	"encoding/json"
	"net/netip"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// survivor is the only one of the servers in [mostlyDead] that exists. An even sample of them does not have it.
var survivor = netip.MustParseAddr("10.0.0.12")

func connectSurvivor(t *testing.T) {
	t.Helper()
	t.Cleanup(func() { _ = exec.Command("sh", "-c", "ip link del lan; ip netns del web").Run() })
	const script = `modprobe veth || true
		ip netns add web
		ip link add lan type veth peer eth0 netns web
		ip address add 10.0.0.1/24 dev lan
		ip link set lan up
		ip -n web address add 10.0.0.12/24 dev eth0
		ip -n web link set eth0 up`
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func mostlyDead(checks ...spec.Check) *spec.Spec {
	s := spec.Service{Checks: checks}
	for a := survivor.Prev(); len(s.RealServers) < 3*reachServers; a = a.Next() {
		s.RealServers = append(s.RealServers, spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: a, Port: 80}}})
	}
	return &spec.Spec{Services: []spec.Service{s}}
}

// awaitSurvivor runs a Checker until it reaches a server. It must not give up the VIPs meanwhile.
func awaitSurvivor(t *testing.T, o Options) *Checker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var r *Checker
	o.Changed = func() {}
	o.Report = func(why string) {
		if why != "" {
			t.Errorf("the director yields because %s", why)
		}
		if why != "" || r.Result().Reached > 0 {
			cancel()
		}
	}
	r = New(o)
	r.Run(ctx)
	if got, want := *r.Result(), (gossip.Reach{Asked: reachServers, Reached: 1}); got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
	return r
}

func TestTriesTheServerThatAnotherDirectorReaches(t *testing.T) {
	connectSurvivor(t)
	s, peerSpec := mostlyDead(), mostlyDead()
	peerSpec.Services[0].RealServers = peerSpec.Services[0].RealServers[1:] // which shifts its sample
	d2 := New(Options{Spec: func() *spec.Spec { return peerSpec }})
	r := awaitSurvivor(t, Options{
		Spec: func() *spec.Spec { return s },
		Others: func() map[string]gossip.Director {
			return map[string]gossip.Director{"d2": {Reach: &gossip.Reach{Asked: reachServers, Reached: 1}}}
		},
		Request: func(ctx context.Context, from string, _ byte, b []byte) ([]byte, error) {
			return d2.Serve(ctx, from, b)
		},
	})
	b, err := r.Serve(t.Context(), "d3", nil)
	var got result
	if err != nil || json.Unmarshal(b, &got) != nil || !slices.Equal(got.Servers, []netip.Addr{survivor}) {
		t.Errorf("the next round has the result %s, %v; want the server %s", b, err, survivor)
	}
}

func TestTriesAServerThatRepliesToChecks(t *testing.T) {
	connectSurvivor(t)
	s, engine := checkEvery(t, time.Second)
	awaitSurvivor(t, Options{Spec: func() *spec.Spec { return s }, Checks: engine, Others: func() map[string]gossip.Director { return nil }})
}

func TestEarlierRepliesOutsideTheSampleDoNotCount(t *testing.T) {
	connectSurvivor(t)
	s, engine := checkEvery(t, 20*time.Second)
	r := New(Options{Spec: func() *spec.Spec { return s }, Checks: engine})
	r.chosen.update(s, nil)
	for deadline := time.Now().Add(time.Minute); !r.checked(s, nil)[survivor].replied; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the check gets no reply")
		}
	}
	if out, err := exec.CommandContext(t.Context(), "ip", "-n", "web", "link", "set", "eth0", "down").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if r.findOutsideSample(t.Context(), []netip.Addr{survivor}, time.Now()) {
		t.Error("a server counts as reached after its cable was pulled")
	}
}

// checkEvery runs the checks of [mostlyDead].
func checkEvery(t *testing.T, interval time.Duration) (*spec.Spec, *health.Engine) {
	t.Helper()
	s := mostlyDead(spec.Check{Check: checks.Check{Kind: checks.TCP, Interval: interval, Fast: interval, Timeout: time.Second,
		Rise: 1, Fall: 1}})
	engine := health.New(health.Options{Prober: &probe.Prober{}})
	engine.SetSpec(s)
	engine.SetLead(true)
	var running sync.WaitGroup
	running.Go(func() { _ = engine.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s, engine
}
