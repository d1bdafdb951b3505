package controller

import (
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

func TestKubeProxyOnTheDirector(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(`
director: {interface: eth0}
vips: [10.0.0.100]
services:
  - {name: api, address: 10.0.0.100, port: 6443, checks: [tcp], real_servers: [10.0.0.11]}
  - {name: cluster, address: 10.0.0.100, port: 80, checks: [{type: http, path: rip, port: 10256}], real_servers: [10.0.0.11]}
  - {name: local, address: 10.0.0.100, port: 81, checks: [{type: http, path: rip, port: 32000, uri: /healthz}], real_servers: [10.0.0.11]}
`))
	if err != nil {
		t.Fatal(err)
	}
	const ssh = "sl local_address rem_address st\n0: 00000000:0016 00000000:0000 0A\n"
	var k kubeProxy
	now := time.Now()
	for _, x := range []struct {
		sockets string
		want    []string
	}{
		{ssh + "1: 0500000A:2810 0B00000A:0050 01\n", nil}, // a connection from that port
		{ssh + "1: 00000000:2810 00000000:0000 0A\n", []string{"cluster", "local"}},
		{ssh, nil},
	} {
		now = now.Add(kubeProxyInterval)
		var got []string
		for _, p := range k.problems(&f.Spec, fstest.MapFS{"tcp6": {Data: []byte(x.sockets)}}, now) {
			got = append(got, p.Service)
		}
		if !slices.Equal(got, x.want) {
			t.Errorf("with\n%sgot %v, want %v", x.sockets, got, x.want)
		}
	}
}
