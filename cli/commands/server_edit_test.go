package commands

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

// Each command continues with the result of the previous one.
func TestEditsOfMembersAndRecipes(t *testing.T) {
	g := newRegistry(t, site)
	member := api.Server{Name: "n1", Node: "n1", Server: "10.0.0.21:53", Weight: 7}
	g.services = api.Services{Services: []api.Service{{Name: "dns", Service: "UDP 192.0.2.10:53", Pool: "names",
		Servers: []api.Server{member}}}}
	for _, step := range [][2]string{
		{"server edit -x 100 dns n1", "members: [{name: n1, upper_threshold: 100}]"},
		{"server edit -w 0 10.0.0.21", "members: [{name: n1, weight: 0, upper_threshold: 100}]"},
		{"server edit --reset -w 2 n1", "members: [{name: n1, weight: 2}]"},
		{"server edit -w 3 --allow-absent dns n2", "members: [{name: n1, weight: 2}, {name: n2, weight: 3}]"},
		{"server edit --reset n2", "members: [{name: n1, weight: 2}]"},
		{"server delete dns n1", "real_servers: [10.0.0.11]}"},
		{"service add app -t 192.0.2.10:81 --check '{type: http, uri: /health}'", `uri: "/health"`},
		{"server add --backup app 10.0.0.19", "{address: 10.0.0.19, backup: true}"},
		{"service add -t 192.0.2.11:53 --recipe dns --name other -s rr", "name: other-udp\n    address: 192.0.2.11\n    port: 53\n" +
			"    protocol: udp\n    scheduler: rr\n    one_packet: true"},
	} {
		status, _, errs := drover(t.Context(), "", words(step[0])...)
		if text := g.versions[0].Content; status != 0 || !strings.Contains(text, step[1]) || !strings.Contains(text, "# cellar") {
			t.Fatalf("%s: %d, %s\n%s", step[0], status, errs, text)
		}
	}
}

func TestInvalidOptionsForPools(t *testing.T) {
	newRegistry(t, site)
	for line, want := range map[string]string{
		"service shift web green":                      "such as green=5",
		"service shift web green=101":                  "between 0 and 100",
		"service shift web green=5 green=6":            "named twice",
		"service add -t 192.0.2.10:81 --check htp":     `--check "htp" is invalid`,
		"service add -t 192.0.2.10:81 --recipe gopher": "must be one of",
		"server edit -w 2 --allow-absent n1":           "needs SERVICE",
		"server drain --allow-absent n1":               "needs SERVICE",
		"server drain --self web web1":                 "at most a service",
		"server edit --backup web a":                   "requires checks",
		"explain --self web":                           "takes no arguments",
	} {
		if status, _, errs := drover(t.Context(), "", words(line)...); status != 2 || !strings.Contains(errs, want) {
			t.Errorf("%s: %d, %s", line, status, errs)
		}
	}
}
