package siteview

import (
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
)

func TestReplicaOfASingleWriterIsIdle(t *testing.T) {
	for keys, want := range map[string]bool{"pool: db, ": true, "": false} {
		f, err := spec.ParseSpec("", []byte("vips: []\nservices: [{address: 192.0.2.10, port: 5432, "+keys+
			"real_servers: [10.0.0.11, {address: 10.0.0.12, weight: 0}, {address: 10.0.0.13, weight: 0, drain: true}]}]"))
		if err != nil {
			t.Fatal(err)
		}
		for i, d := range (&view{base: &f.Spec, full: &f.Spec}).services()[0].Servers {
			if got := d.Has(api.ReasonIdle); got != (want && i == 1) {
				t.Errorf("%q: server %d has %+v", keys, i, d.Reasons)
			}
		}
	}
}
