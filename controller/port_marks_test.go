package controller

import (
	"errors"
	"testing"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
)

func TestMissingFilterIsNoOutageOfSources(t *testing.T) {
	f, err := spec.Parse("", []byte("{director: {interface: eth0}, sources: [{name: s, addresses: [192.0.2.0/24]}], vips: [], services: []}"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := spec.ParseSource("", []byte(`{vips: [192.0.2.2], services: [{address: 192.0.2.2, port: 80, real_servers: []},
{address: 192.0.2.2, port: 81, real_servers: []}]}`), nil)
	if err != nil {
		t.Fatal(err)
	}
	f, _ = f.WithSources(map[string]*spec.Spec{"s": &content.Spec})
	m := portMarks{err: errors.New("no cls_bpf")}
	if got := m.problems(f); len(got) != 1 || got[0].Code != directorstatus.PortsOpen || got[0].Outage {
		t.Errorf("got %+v, want one problem about open ports", got)
	}
}
