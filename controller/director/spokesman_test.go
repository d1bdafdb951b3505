package director

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// Exactly one live director sends a notification, no matter which one was active.
func TestSpeaks(t *testing.T) {
	view := func(active, claims string, live ...string) holders {
		return holders{active: active, claimants: strings.Fields(claims), live: live}
	}
	for name, tc := range map[string]struct {
		before string
		now    holders
		want   string
	}{
		"still active":             {"d1", view("d1", "d1", "d1", "d2", "d3"), ""}, // and has sent it
		"handed over":              {"d1", view("d2", "d2", "d1", "d2", "d3"), ""},
		"left the cluster":         {"d1", view("d2", "d2", "d2", "d3"), ""},
		"died":                     {"d1", view("d2", "d1 d2", "d1", "d2", "d3"), "d2"},
		"died long ago":            {"d1", view("d3", "d1 d3", "d2", "d3"), "d3"},
		"died without a successor": {"d1", view("", "d1", "d2", "d3"), "d2"},
		"none was active":          {"", view("d3", "d3", "d1", "d2", "d3"), "d3"},
		"none is active":           {"", view("", "", "d3", "d2"), "d2"},
	} {
		var got []string
		for _, self := range tc.now.live {
			if self != tc.before && speaks(self, tc.before, tc.now) {
				got = append(got, self)
			}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: %v send it, want %s", name, got, tc.want)
		}
	}
	if !speaks("d1", "d1", view("d1", "", "d1")) {
		t.Error("a director that became active at that moment does not send it")
	}
}

func TestGroupOf(t *testing.T) {
	f, err := spec.Parse("f", []byte(`
director: {interface: eth0}
cluster: {name: d1, key_file: k, groups: [blue, green], voters: [{name: d1, address: 10.0.0.1}]}
vips: [{address: 192.0.2.1, group: green}, {address: 192.0.2.2, group: blue}]
services:
  - {name: web, address: 192.0.2.1, port: 80, real_servers: []}
  - {name: dns, address: 192.0.2.2, port: 53, real_servers: []}
  - {name: marked, fwmark: 7, real_servers: []}
  - {name: elsewhere, address: 192.0.2.9, port: 80, real_servers: []}
`))
	if err != nil {
		t.Fatal(err)
	}
	c := clusterOf(f.Cluster, nil, nil)
	useFile(t, c, f)
	d := withRoles(c)
	for service, want := range map[string]string{"web": "green", "dns": "blue", "marked": "blue", "elsewhere": "blue", "gone": "blue"} {
		if got := d.Spokesman.groupOf(service); got != want {
			t.Errorf("%s: %s, want %s", service, got, want)
		}
	}
}
