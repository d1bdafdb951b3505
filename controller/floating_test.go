package controller

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

func TestResetsAreSuppressedOnlyForGroupsWithServices(t *testing.T) {
	const vips = "director: {interface: eth0}\nvips: [192.0.2.10, {address: 192.0.2.20, group: mail}]\n"
	for _, tt := range []struct {
		name, services string
		hushed         bool
	}{
		{"floating address", "[]", false},
		{"service of another group", "[{address: 192.0.2.20, port: 25, real_servers: [10.0.0.11]}]", false},
		{"service", "[{address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}]", true},
		{"service by mark", "[{fwmark: 1, real_servers: [10.0.0.11]}]", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fake(t, func(w *world, k *kerneltest.Kernel) {
				w.start(vips+"services: "+tt.services, synced, fenced(k))
				k.Journal()
				w.mustRole("default", Role{Active: true, Epoch: 1})
				if journal := k.Journal(); slices.Contains(journal, "fence hush default 3.5s") != tt.hushed {
					t.Errorf("resets must be suppressed: %t; got %q", tt.hushed, journal)
				}
			})
		})
	}
}
