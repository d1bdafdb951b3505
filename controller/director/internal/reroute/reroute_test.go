package reroute

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// serviceWith returns a specification with one service that has further keys.
func serviceWith(t *testing.T, keys string) *spec.Spec {
	t.Helper()
	f, err := spec.ParseSpec("test", []byte("{vips: [192.0.2.10], services: [{name: web, address: 192.0.2.10, port: 80, "+keys+"}]}"))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

func TestReviewOfPaths(t *testing.T) {
	const (
		listed = "real_servers: [10.0.0.11]"
		nat    = "checks: tcp, min_servers: 1, forwarding: masquerade, real_servers: [{address: 10.0.0.11, port: %d}]"
	)
	members := []spec.Member{{Name: "web1", Pool: "web", Address: netip.MustParseAddr("10.0.0.11"), Weight: 1,
		VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.10")}}}
	for _, tt := range []struct {
		name, from, to string
		rerouted       int
		warning        string
	}{
		{"a weight", listed, "real_servers: [{address: 10.0.0.11, weight: 2}]", 0, ""},
		{"another server", listed, "forwarding: tunnel, real_servers: [10.0.0.12]", 0, ""},
		{"a pool", "pool: web", "pool: web, forwarding: tunnel", 1, ""},
		{"a port", fmt.Sprintf(nat, 81), fmt.Sprintf(nat, 82), 1, ""},
		{"no checks", listed, listed + ", forwarding: tunnel", 1, "switches to ipip tunnel untested"},
		{"to NAT", "checks: tcp, " + listed, fmt.Sprintf(nat, 81), 1, "reply through the director"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			old, next := serviceWith(t, tt.from).Expand(members), serviceWith(t, tt.to).Expand(members)
			got := Compare(&old, &next)
			text := strings.Join(got.Unverified(), "")
			if len(got) != tt.rerouted || !strings.Contains(text, tt.warning) || tt.warning == "" && text != "" {
				t.Errorf("%d services change their paths, with the warnings %q", len(got), text)
			}
		})
	}
}

func TestCommandWaitsForTheSwitch(t *testing.T) {
	old, next := serviceWith(t, "real_servers: [10.0.0.11]"), serviceWith(t, "forwarding: tunnel, real_servers: [10.0.0.11]")
	for _, tt := range []struct {
		name              string
		applied, switched time.Duration
		want              string
	}{
		{"it switches", time.Second, 2 * time.Second, ""},
		{"the new path fails", 0, time.Hour, "web1 still uses direct routing, because ipip tunnel does not work: no reply"},
		{"the controller is busy", time.Hour, time.Hour, "has not switched"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				paths := func() (*spec.Spec, []directorstatus.PathStatus) {
					if time.Since(began) < tt.applied {
						return old, nil
					}
					return next, []directorstatus.PathStatus{{Key: next.Services[0].Key, Name: "web", ServerName: "web1", From: "direct routing",
						To: "ipip tunnel", Failure: "no reply", Switched: time.Since(began) >= tt.switched}}
				}
				got := strings.Join(Compare(old, next).Await(t.Context(), paths), "")
				if took := time.Since(began); !strings.Contains(got, tt.want) || tt.want == "" && got != "" || took != min(tt.switched, switchTimeout) {
					t.Errorf("got %q after %s", got, took)
				}
			})
		})
	}
}

func TestTunnelsInUseAreAnnounced(t *testing.T) {
	const (
		direct = "pool: web"
		gre    = direct + ", forwarding: tunnel, tunnel: gre"
	)
	oldGUE := ipvs.Destination{Forward: ipvs.Tunnel, TunnelType: ipvs.TunnelGUE, TunnelPort: 6080}
	for _, tt := range []struct {
		name, inForce, applied string
		changes                []directorstatus.PathStatus
		want                   string
		pending                int
	}{
		{"unchanged", gre, gre, nil, "gre ", 0},
		{"the controller lacks the change", direct, gre, nil, "gre ", 0},
		{"the controller lacks the new tunnel", gre, direct, nil, "gre ", 1},
		{"before the switch", gre, gre, []directorstatus.PathStatus{{Old: oldGUE}}, "gre gue ", 1},
		{"connections remain", direct, direct, []directorstatus.PathStatus{{Old: oldGUE, Switched: true}}, "gue ", 0},
		{"no connection remains", direct, direct, nil, "", 0},
		{"GRE gets checksums", direct + ", forwarding: tunnel, tunnel: {type: gre, checksum: true}", gre, nil, "gretrue ", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := serviceWith(t, tt.inForce)
			for i := range tt.changes {
				tt.changes[i].Key = s.Services[0].Key
			}
			out, _ := Tunnels(s, serviceWith(t, tt.applied), tt.changes)
			got := ""
			for _, x := range out.Pools["web"] {
				got += x.Type + x.Checksum + " "
			}
			if got != tt.want || len(out.Pending) != tt.pending {
				t.Errorf("got %q, pending for %v", got, out.Pending)
			}
		})
	}
}
