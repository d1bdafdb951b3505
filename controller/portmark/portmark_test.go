package portmark

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestOnlyAddressesOfSourcesAreClosed(t *testing.T) {
	f, err := spec.Parse("", []byte(`{director: {interface: eth0}, sources: [{name: s, addresses: [192.0.2.0/24]}], vips: [192.0.2.1],
services: [{address: 192.0.2.1, port: 80, real_servers: []}]}`))
	if err != nil {
		t.Fatal(err)
	}
	content, err := spec.ParseSource("", []byte(`{vips: [192.0.2.2, 192.0.2.3], services: [{address: 192.0.2.2, port: 80, real_servers: []},
{address: 192.0.2.2, port: 0, protocol: udp, persistence: 1m, real_servers: []}]}`), nil)
	if err != nil {
		t.Fatal(err)
	}
	f, _ = f.WithSources(map[string]*spec.Spec{"s": &content.Spec})
	if got, want := fmt.Sprint(sourceEntries(f)), "[{192.0.2.2 255 0 0 0} {192.0.2.2 6 80 80 0} {192.0.2.2 17 0 65535 0}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDataPortsOfFTP(t *testing.T) {
	for _, x := range []struct {
		name, keys string
		open       bool
	}{
		{"direct routing", "real_servers: [192.0.2.9]", false},
		{"persistence", "persistence: 1m, real_servers: [192.0.2.9]", true},
		{"masquerading", "forwarding: masquerade, real_servers: [192.0.2.9]", true},
	} {
		t.Run(x.name, func(t *testing.T) {
			content, err := spec.ParseSource("", []byte("{vips: [192.0.2.2], services: [{address: 192.0.2.2, port: 21, "+x.keys+"}]}"), nil)
			if err != nil {
				t.Fatal(err)
			}
			f := &spec.File{Spec: spec.Spec{Sources: []spec.Source{{Name: "s", Addresses: []netip.Prefix{content.Spec.VIPs[0].Prefix}}}}}
			f.Director.Interface = "eth0"
			f, _ = f.WithSources(map[string]*spec.Spec{"s": &content.Spec})
			if entries := sourceEntries(f); (entries[len(entries)-1].Last > 21) != x.open {
				t.Errorf("got %v, want open data ports: %t", entries, x.open)
			}
		})
	}
}
