package verdict

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

func TestFloatingAddress(t *testing.T) {
	port := func(director, state string) admin.Tracker {
		return admin.Tracker{Director: director, Name: "proxy", Weight: 1, Port: 443, State: state}
	}
	uplink := func(director string) admin.Tracker {
		return admin.Tracker{Director: director, Name: "uplink", Weight: 1, State: "failing"}
	}
	retry := port("d1", "starting")
	retry.Reason = "connection refused"
	replica := admin.Tracker{Director: "d2", Name: "primary", Required: true, State: "failing", OtherRole: true}
	for _, c := range []struct {
		name     string
		trackers []admin.Tracker
		standby  gossip.Code
		want     string
	}{
		{"the port fails everywhere", []admin.Tracker{port("d1", "failing"), port("d2", "failing")}, "", "critical port_down tracker_fails"},
		{"the address is about to move", []admin.Tracker{port("d1", "failing"), port("d2", "passing")}, "", "degraded tracker_fails"},
		{"the port only works in maintenance", []admin.Tracker{port("d1", "failing"), port("d2", "passing")}, gossip.InMaintenance,
			"critical port_down standby_unavailable tracker_fails"},
		{"another tracker fails everywhere", []admin.Tracker{uplink("d1"), uplink("d2")}, "", "degraded tracker_fails"},
		{"a cold standby", []admin.Tracker{port("d1", "passing"), port("d2", "idle")}, "", "healthy"},
		{"the program is starting", []admin.Tracker{port("d1", "starting"), port("d2", "idle")}, "", "degraded handover"},
		{"it is starting after failures everywhere", []admin.Tracker{retry, port("d2", "failing")}, "",
			"critical port_down handover tracker_fails"},
		{"a replica", []admin.Tracker{replica}, gossip.OtherRole, "healthy"},
		{"a failed replica", nil, gossip.HostFault, "degraded standby_unavailable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthySite()
			s.Services.Services, s.Cluster.Trackers = nil, c.trackers
			if c.standby != "" {
				s.Cluster.Members[1].Ineligible = map[string]gossip.Ineligibility{"default": {Code: c.standby, Text: "a reason"}}
			}
			v := Of(s)
			if got := codes(v); got != c.want || strings.HasPrefix(v.Counts, "0 of 1 VIP") != (v.State == admin.Critical) {
				t.Errorf("got %q with %q, want %q", got, v.Counts, c.want)
			}
		})
	}
}

func TestOnlyThePortOfAnAddressIsCritical(t *testing.T) {
	const degraded, critical = "degraded tracker_fails", "critical port_down tracker_fails"
	for _, c := range []struct {
		name          string
		tracked, used []uint16
		failing       uint16
		want          string
	}{
		{"the port of its clients", []uint16{9100, 443}, []uint16{22, 443}, 443, critical},
		{"another port", []uint16{9100, 443}, []uint16{443}, 9100, degraded},
		{"the only tracker is for another port", []uint16{9100}, []uint16{443}, 9100, degraded},
		{"the second port of its clients", []uint16{443, 25}, []uint16{25, 443}, 25, critical},
		{"the first tracker, without clients", []uint16{443, 9100}, nil, 443, critical},
		{"the second tracker, without clients", []uint16{443, 9100}, nil, 9100, degraded},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthySite()
			s.Services.Services, s.Cluster.UsedPorts = nil, map[string][]uint16{s.Cluster.Groups[0].VIPs[0]: c.used}
			for _, director := range []string{"d1", "d2"} {
				for _, port := range c.tracked {
					x := admin.Tracker{Director: director, Name: fmt.Sprint("port-", port), Weight: 1, Port: port, State: "passing"}
					if port == c.failing {
						x.State = "failing"
					}
					s.Cluster.Trackers = append(s.Cluster.Trackers, x)
				}
			}
			if got := codes(Of(s)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestServiceThatSelectsARole(t *testing.T) {
	up := api.Server{Listed: true, State: admin.In, Health: "up"}
	replica := api.Server{Listed: true, State: api.Out, Health: "down", Reasons: []api.Reason{{Code: api.ReasonOtherRole}}}
	failed := api.Server{Listed: true, State: api.Out, Health: "down"}
	for _, c := range []struct {
		name    string
		servers []api.Server
		want    string
	}{
		{"a primary with replicas", []api.Server{up, replica, replica}, "healthy"},
		{"a replica has failed", []api.Server{up, replica, failed}, "degraded server_down"},
		{"no primary", []api.Server{replica, replica}, "critical service_down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthySite()
			web(s).Servers = c.servers
			if got := codes(Of(s)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
