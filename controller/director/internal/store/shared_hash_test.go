package store

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestSharedHashIgnoresHosts(t *testing.T) {
	var cache sharedHash
	hash := func(vips string) string {
		f, err := spec.Parse("", []byte("director: {interface: eth0}\nservices: []\nvips: ["+vips+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		return cache.of(&f.Spec, f.Spec.Hash())
	}
	for vips, equal := range map[string]bool{
		"192.0.2.2, {address: 192.0.2.1/24, interface: ens3}": true,
		"192.0.2.1":            false,
		"192.0.2.1, 192.0.2.3": false,
	} {
		if got := hash(vips) == hash("192.0.2.1, 192.0.2.2"); got != equal {
			t.Errorf("%s: equal is %t, want %t", vips, got, equal)
		}
	}
}

func TestPortableHashIgnoresSourcesOfChecks(t *testing.T) {
	hash := func(keys string) string {
		f, err := spec.ParseSpec("", []byte("vips: []\nservices: [{address: 10.0.0.9, port: 80, real_servers: [], checks: {"+keys+"}}]"))
		if err != nil {
			t.Fatal(err)
		}
		var h sharedHash
		h.of(&f.Spec, keys)
		return h.portable
	}
	if first := hash("type: tcp, bind: 10.0.0.1"); first != hash("type: tcp, bind: 10.0.0.2") || first == hash("type: http, bind: 10.0.0.1") {
		t.Error("the hash must depend on the type of a check, but not on bind")
	}
}
