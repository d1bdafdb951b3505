package siteview

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/drover-lb/drover/api/exposition"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/admission"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/observe/clientwatch"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/metricstest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

func TestMetricsMatchDocumentation(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [192.0.2.10]\nservices: []\n"))
	if err != nil {
		t.Fatal(err)
	}
	reg := metricstest.New()
	c, err := controller.New(controller.Options{Kernel: kerneltest.New("lo", "eth0"), Registry: reg}, f, "director.yaml")
	if err != nil {
		t.Fatal(err)
	}
	go c.Run(t.Context())
	reg.MustRegister(described(directFamilies), routingMetrics{}, leaseMetrics{}, access.NewMonitor("director", slog.New(slog.DiscardHandler)))
	noBans, _ := bans.Open("")
	reg.MustRegister(clientwatch.New(clientwatch.Options{}), admission.New(noBans, nil).Collector())
	if _, err := notify.New(notify.Options{Registry: reg}); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "key"), "MDEyMzQ1Njc4OWFiY2RlZg==\n")
	in, err := spec.Parse(filepath.Join(dir, "director.yaml"), []byte("cluster: {name: d1, key_file: key, voters: [{name: d1, address: 127.0.0.1}]}"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := gossip.NewNode(in.Cluster, cluster.Director, slog.New(slog.DiscardHandler), reg); err != nil {
		t.Fatal(err)
	}
	reg.Check(t, "../../../docs/metrics.md", "Directors")
}

// described has the descriptions of metrics that bypass the registry.
type described []*exposition.Family

func (d described) Describe(out chan<- *prometheus.Desc) {
	for _, f := range d {
		out <- prometheus.NewDesc(f.Name, f.Help, f.Labels, nil)
	}
}

func (described) Collect(chan<- prometheus.Metric) {}

func TestTrafficOfServices(t *testing.T) {
	const text = `
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12, 10.0.0.13]}
`
	f, err := spec.Parse("director.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	e := ipvs.ServiceEntry{Service: f.Spec.Services[0].Service, Stats: ipvs.Stats{Connections: 7, InBytes: 900}}
	for i, weight := range []uint32{1, 0} {
		x := ipvs.DestinationEntry{Destination: f.Spec.Services[0].RealServers[i].Destination}
		x.Weight, x.Counts.Active = weight, 2
		e.Destinations = append(e.Destinations, x)
	}
	d := standalone(t, text, e)
	traffic := func(ctx context.Context, out *exposition.Set) { d.collectTraffic(d.listOnce(ctx), out) }
	got := valuesOf(metricstest.Parse(t, exposition.Handler(prometheus.NewRegistry(), traffic, func() time.Duration { return time.Minute })))
	for name, want := range map[string]float64{
		"drover_director_service_real_servers web in": 1, "drover_director_service_real_servers web drained": 1, "drover_director_service_real_servers web out": 1,
		"drover_director_service_connections web active": 4, "drover_director_service_connections_total web": 7, "drover_director_service_received_bytes_total web": 900,
	} {
		if v, there := got[name]; !there || v != want {
			t.Errorf("%s: got %v, want %v", name, v, want)
		}
	}
}

type failingProber struct{}

func (failingProber) Probe(context.Context, healthcheck.Target, uint32) (int, error) {
	return 0, &healthcheck.ReplyError{Err: io.EOF}
}

func TestFailedServerWithWeightZeroCountsAsOut(t *testing.T) {
	const text = `{director: {interface: eth0}, vips: [192.0.2.10], services: [{name: web, address: 192.0.2.10, port: 80, checks: tcp,
  real_servers: [10.0.0.11, {address: 10.0.0.12, weight: 0}]}]}`
	d := standalone(t, text)
	_, wanted := d.Specifications()
	svc := &wanted.Services[0]
	e := ipvs.ServiceEntry{Service: svc.Service}
	d.o.Health = health.New(health.Options{Prober: failingProber{}})
	d.o.Health.SetSpec(wanted)
	t.Cleanup(runtest.Start(t, d.o.Health.Run))
	for _, r := range svc.RealServers {
		e.Destinations = append(e.Destinations, ipvs.DestinationEntry{Destination: ipvs.Destination{DestKey: r.DestKey}})
		for v := d.o.Health.View()[svc.Key]; v == nil || v.Servers[r.DestKey].State != health.Down; v = d.o.Health.View()[svc.Key] {
			<-d.o.Health.Changed()
		}
	}
	traffic := func(_ context.Context, out *exposition.Set) {
		d.collectTraffic(func() ([]ipvs.ServiceEntry, error) { return []ipvs.ServiceEntry{e}, nil }, out)
	}
	got := valuesOf(metricstest.Parse(t, exposition.Handler(prometheus.NewRegistry(), traffic, func() time.Duration { return time.Minute })))
	for _, state := range []string{"out", "drained"} {
		if n := got["drover_director_service_real_servers web "+state]; n != 1 {
			t.Errorf("%s: got %v, want 1", state, n)
		}
	}
}

// gather returns the current values of a collector, by name and labels.
func gather(t *testing.T, c prometheus.Collector) map[string]float64 {
	t.Helper()
	reg := metricstest.New()
	reg.MustRegister(c)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return valuesOf(families)
}

func valuesOf(families []*dto.MetricFamily) map[string]float64 {
	got := make(map[string]float64)
	for _, x := range families {
		for _, m := range x.GetMetric() {
			name := x.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			got[name] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return got
}

// A speaker with one of two sessions established.
func TestMetricsOfRouters(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "speaker")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"routes": [], "peers": [{"address": "127.0.0.1", "state": "established", "lost": 3, "advertised": 1, "received": 20}, {"address": "127.0.0.2", "state": "active"}]}`)
	}))
	d := standalone(t, "director: {interface: eth0}\nvips: [{address: 198.51.100.10, announce: bgp}, 192.0.2.10]\nservices: []\n"+
		"bgp: {as: 65001, socket: "+socket+", peers: [{address: 127.0.0.1, as: 65000}, {address: 127.0.0.2, as: 65000}]}\n")
	runtest.Start(t, func(ctx context.Context) error { return d.whole().Run(ctx) })
	want := map[string]float64{"drover_director_bgp_session 127.0.0.1": 1, "drover_director_bgp_session 127.0.0.2": 0, "drover_director_bgp_vip_announced 198.51.100.10": 1, "drover_director_bgp_preferred": 1,
		"drover_director_table_equal":                        1,
		"drover_director_bgp_session_losses_total 127.0.0.1": 3, "drover_director_bgp_session_losses_total 127.0.0.2": 0,
		"drover_director_bgp_routes advertised 127.0.0.1": 1, "drover_director_bgp_routes advertised 127.0.0.2": 0,
		"drover_director_bgp_routes received 127.0.0.1": 20, "drover_director_bgp_routes received 127.0.0.2": 0}
	got := gather(t, routingMetrics{d})
	for end := time.Now().Add(20 * time.Second); !maps.Equal(got, want) && time.Now().Before(end); got = gather(t, routingMetrics{d}) {
		time.Sleep(10 * time.Millisecond)
	}
	if !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
