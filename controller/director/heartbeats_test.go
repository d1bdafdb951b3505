package director

import (
	"context"
	"math"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/health"
)

// bad fails every probe after its timeout.
type bad struct{}

func (bad) Probe(ctx context.Context, _ healthcheck.Target, _ uint32) (int, error) {
	<-ctx.Done()
	return healthcheck.AsConfigured, ctx.Err()
}

func downInRecord(name string) map[string]string {
	return map[string]string{"TCP 192.0.2.10:80": name + " has no listener"}
}

// A service that its agent reports as down is down immediately, and a silent agent is detected within 0.42 s. If a heartbeat
// is merely late, the services are probed and stay up.
func TestHeartbeats(t *testing.T) {
	f, err := spec.Parse("test", []byte("director: {interface: eth0}\nvips: [192.0.2.10]\nservices: [{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12], "+
		"checks: [{type: tcp, path: rip, interval: 10s, timeout: 5s}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		e := health.New(health.Options{Prober: bad{}})
		e.SetSpec(&f.Spec)
		b := newHeartbeats(e, func(string, netip.AddrPort) {}, downInRecord)
		done := make(chan struct{}, 2)
		go func() { _ = e.Run(ctx); done <- struct{}{} }()
		go func() { b.run(ctx); done <- struct{}{} }()
		reasons := func() string {
			synctest.Wait()
			var out []string
			for _, x := range health.Reports(&f.Spec, e.View())[0].Servers {
				out = append(out, x.State+" "+x.Reason)
			}
			return strings.Join(out, "; ")
		}
		send := func() {
			b.receive("web1", []byte(`{"address":"10.0.0.11"}`))
			time.Sleep(gossip.MinHeartbeatInterval)
		}
		send()
		b.receive("web1", []byte(`no JSON`))
		b.receive("web1", []byte(`{"down":{"TCP 192.0.2.10:80":"x"}}`)) // without an address
		if got := reasons(); got != "unknown ; unknown " {
			t.Errorf("initially: %s", got)
		}
		b.receive("web1", []byte(`{"address":"10.0.0.11","down":{"TCP 192.0.2.10:80":"no listener"}}`))
		if got := reasons(); got != "down its agent reports that no listener; unknown " {
			t.Errorf("reported as down: %s", got)
		}
		b.receive("web1", []byte(`{"address":"10.0.0.11","down_in_record":true}`))
		if got := reasons(); got != "down its agent reports that web1 has no listener; unknown " {
			t.Errorf("too many for a heartbeat: %s", got)
		}
		send()
		if got := reasons(); got != "unknown ; unknown " {
			t.Errorf("no longer reported as down: %s", got)
		}
		for range 10 {
			send()
		}
		time.Sleep(200 * time.Millisecond) // 0.4 s after the last heartbeat: late, and being probed
		if got := reasons(); got != "unknown ; unknown " {
			t.Errorf("0.4 s after the last heartbeat: %s", got)
		}
		send()
		time.Sleep(220 * time.Millisecond)
		const gone = "down its agent sends no heartbeats, and the tcp check of 10.0.0.11:80 failed"
		if got := reasons(); !strings.HasPrefix(got, gone) || !strings.HasSuffix(got, "; unknown ") {
			t.Errorf("0.42 s after the last heartbeat: %s", got)
		}
		b.receive("web1", []byte(`{"address":"10.0.0.11","last":true}`)) // its services no longer need it
		time.Sleep(time.Second)
		if got := reasons(); strings.Contains(got, "no heartbeats") {
			t.Errorf("after its last heartbeat: %s", got)
		}
		send()
		time.Sleep(2 * agentTTL)
		b.mu.Lock()
		if len(b.agents) != 0 {
			t.Errorf("not removed: %v", b.agents)
		}
		b.mu.Unlock()
		cancel()
		<-done
		<-done
	})
}

// Heartbeats carry loads. Invalid loads are ignored and reported in the status.
func TestReportedLoads(t *testing.T) {
	f, err := spec.Parse("test", []byte("director: {interface: eth0}\nvips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, pool: web, adaptive: true, real_servers: [10.0.0.11, 10.0.0.12]}]"))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		e := health.New(health.Options{Prober: bad{}})
		e.SetLead(true)
		e.SetSpec(&f.Spec)
		b := newHeartbeats(e, func(string, netip.AddrPort) {}, downInRecord)
		done := make(chan struct{})
		go func() { _ = e.Run(ctx); close(done) }()
		for range 60 {
			b.receive("web1", []byte(`{"address":"10.0.0.11","load":1500}`))
			b.receive("web2", []byte(`{"address":"10.0.0.12","load":500}`))
			b.receive("web2", []byte(`{"address":"10.0.0.12","load":-1}`))
			b.receive("web2", []byte(`{"address":"10.0.0.12","load":"much"}`))
			time.Sleep(time.Second)
		}
		loads := e.Adapted()[f.Spec.Services[0].Key]
		for i, want := range []float64{1.5, 0.5} {
			got, known := loads[f.Spec.Services[0].RealServers[i].DestKey]
			if !known || math.Round(got.Load*1000)/1000 != want || health.Adaption(got) == "" || (i == 0) != (got.Factor < 0.9) || (i == 1) != (got.Factor > 1.1) {
				t.Errorf("%s: %+v", f.Spec.Services[0].RealServers[i].Name, got)
			}
		}
		cancel()
		<-done
	})
}

// An agent sends heartbeats when it checks its services, every [gossip.HeartbeatStep]. One lost heartbeat does not make it silent.
func TestOneHeartbeatMayBeLost(t *testing.T) {
	for nodes := range 3000 {
		b := &heartbeat{Heartbeat: gossip.Heartbeat{EveryMS: gossip.HeartbeatInterval(nodes).Milliseconds()}}
		if e := b.Every(); e%gossip.HeartbeatStep != 0 || b.lateAfter() < e+gossip.HeartbeatStep/2 || b.silentAfter() < 2*e || nodes*int(time.Second) > 500*int(e) && e < 10*time.Second {
			t.Errorf("%d nodes: every %v, late after %v, silent after %v", nodes, e, b.lateAfter(), b.silentAfter())
		}
	}
}

// After a late heartbeat, as on a busy machine, the agent gets more time for a while. An interval in which the host was down does not count.
func TestLateHeartbeats(t *testing.T) {
	now, stalled := time.Now(), time.Time{}
	receive := func(old *heartbeat, after time.Duration) *heartbeat {
		x := &heartbeat{when: old.when.Add(after)}
		x.inheritSlack(old, stalled)
		return x
	}
	x := &heartbeat{when: now}
	usual := x.silentAfter()
	if x = receive(x, 2*gossip.MinHeartbeatInterval); x.silentAfter() != usual {
		t.Errorf("after a lost heartbeat: silent after %v", x.silentAfter())
	}
	if x = receive(x, 700*time.Millisecond); x.silentAfter() != 1400*time.Millisecond {
		t.Errorf("after a heartbeat that was 700 ms late: silent after %v", x.silentAfter())
	}
	if x = receive(x, 10*time.Second); x.silentAfter() != 1400*time.Millisecond {
		t.Errorf("after its host was down: silent after %v", x.silentAfter())
	}
	for range 5 * 60 * 5 {
		x = receive(x, gossip.MinHeartbeatInterval)
	}
	if x.silentAfter() != usual {
		t.Errorf("five minutes after the late heartbeat: silent after %v", x.silentAfter())
	}
	stalled = x.when.Add(900 * time.Millisecond)
	if x = receive(x, 900*time.Millisecond); x.silentAfter() != usual {
		t.Errorf("after this process was starved of CPU: silent after %v", x.silentAfter())
	}
}

func TestOvertakenHeartbeatsAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHeartbeats(health.New(health.Options{Prober: bad{}}), func(string, netip.AddrPort) {}, downInRecord)
		send := func(fields string) { b.receive("s1", []byte(`{"address": "10.0.0.11", `+fields+`}`)) }
		send(`"sent": 9`)
		send(`"sent": 8, "down": {"TCP 192.0.2.10:80": "no process listens"}`)
		if b.agents["s1"].Down != nil {
			t.Error("the earlier state applies")
		}
		time.Sleep(gossip.MinHeartbeatInterval)
		send(`"sent": 2, "last": true`) // the clock was set back
		send(`"sent": 1`)
		if len(b.agents) > 0 {
			t.Error("further heartbeats are expected after the last one")
		}
	})
}

func TestUnchangedHeartbeatsAreNotDecoded(t *testing.T) {
	b := newHeartbeats(health.New(health.Options{Prober: bad{}}), func(string, netip.AddrPort) {}, downInRecord)
	b.receive("s1", []byte(`{"address":"10.0.0.11","load":5,"sent":1}`))
	first := b.agents["s1"]
	b.receive("s1", []byte(`{"address":"10.0.0.11","load":5,"sent":2}`))
	if x := b.agents["s1"]; x.Load != first.Load || x.Sent != 2 {
		t.Errorf("an unchanged heartbeat was decoded again, or has the wrong time: %+v", x)
	}
	b.receive("s1", []byte(`{"address":"10.0.0.11","load":6,"sent":3}`))
	if x := b.agents["s1"]; *x.Load != 6 {
		t.Errorf("a change was missed: %+v", x)
	}
}
