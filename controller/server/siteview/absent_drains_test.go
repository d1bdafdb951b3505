package siteview

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/ipvs"
)

// A standby counts no connections, so it needs the active director's state of a drain, even if a failure has removed the server.
func TestStandbySeesTheDrainOfAnAbsentServerEnd(t *testing.T) {
	key := ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: netip.MustParseAddr("192.0.2.10"), Port: 80}
	at := [2]string{key.String(), "10.0.0.11:80"}
	text, err := encodeCounters([]ipvs.ServiceEntry{{Service: ipvs.Service{Key: key}}},
		map[[2]string]directorstatus.DrainStatus{at: {State: admin.Drained, Text: "no connection left"}})
	var active tableCounters
	if err != nil || json.Unmarshal(text, &active) != nil {
		t.Fatalf("%v: %s", err, text)
	}
	v := view{tables: map[string]tableCounters{"d1": active}, drains: map[[2]string]directorstatus.DrainStatus{at: {State: admin.Draining}}}
	d := api.Server{Server: at[1]}
	progress := v.addCounters(new(api.Service), at[0], at[1], &d, "d1")
	if got := v.drain(at[0], &d, &progress); d.State != api.Out || got.State != admin.Drained {
		t.Errorf("the server is %s, with the drain %+v", d.State, got)
	}
}
