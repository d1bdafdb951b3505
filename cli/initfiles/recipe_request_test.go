package initfiles

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

func TestRecipeRequests(t *testing.T) {
	key := func(p ipvs.Protocol, port uint16) ipvs.Key {
		return ipvs.Key{Family: ipvs.IPv4, Protocol: p, Addr: netip.MustParseAddr("192.0.2.10"), Port: port}
	}
	for want, q := range map[string]RecipeRequest{
		"dns TCP 53 wrr tcp 1, dns-udp UDP 53 wrr udp 1": {Recipe: "dns", Key: key(ipvs.TCP, 53), Pool: "dns", Members: 2},
		"names UDP 5353 wrr udp 0":                       {Recipe: "dns", Key: key(ipvs.UDP, 5353), Name: "names"},
		"http TCP 81 wrr http 0":                         {Recipe: "http", Key: key(ipvs.TCP, 81), Pool: "web", Members: 1},
		"smtp TCP 465 wlc tls 0":                         {Recipe: "smtp", Key: key(ipvs.TCP, 465)},
		"redis TCP 6379 fo tcp 1":                        {Recipe: "redis", Key: key(ipvs.TCP, 6379), Pool: "db", Members: 2},
		"mariadb TCP 3307 wlc icmp 0":                    {Recipe: "mariadb", Key: key(ipvs.TCP, 3307), Pool: "db", Writes: WritesAll},
		"every member of the pool would get writes":      {Recipe: "mysql", Key: key(ipvs.TCP, 3307), Pool: "db"},
		"needs a service with -u":                        {Recipe: "ntp", Key: key(ipvs.TCP, 123)},
		"needs a service with -t":                        {Recipe: "ssh", Key: key(ipvs.UDP, 22)},
		"must be one of: dns, http,":                     {Recipe: "gopher", Key: key(ipvs.TCP, 70)},
	} {
		list, _, err := q.Services()
		var got []string
		for _, s := range list {
			got = append(got, fmt.Sprint(s.Name, " ", s.Protocol, " ", s.Port, " ", s.Scheduler, " ", s.Checks[0].Kind, " ", s.MinServers))
		}
		if strings.Join(got, ", ") != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: got %q, %v, want %q", q, got, err, want)
		}
	}
	for _, name := range RecipeNames() {
		_, _, tcp := (&RecipeRequest{Recipe: name, Key: key(ipvs.TCP, 9)}).Services()
		if _, _, udp := (&RecipeRequest{Recipe: name, Key: key(ipvs.UDP, 9)}).Services(); tcp != nil && udp != nil {
			t.Errorf("%s: %v; %v", name, tcp, udp)
		}
	}
}

func TestJoinCommandKeepsTheFileOfTheHost(t *testing.T) {
	dir := t.TempDir()
	path, command := filepath.Join(dir, agentFile), strings.Replace(JoinCommand("app"), "/etc/drover", dir, 1)
	for before, after := range map[string]string{
		"pool: web":                "pool: [web, app]",
		"pool: apps # not app":     "pool: [apps, app] # not app",
		"pool: [web, my-app, ] #!": "pool: [web, my-app, app] #!",
		"pool: [app, web]":         "pool: [app, web]",
		"pool:\n  - web":           "pool:\n  - web",
	} {
		const rest = "\nweight: 7\n"
		if err := os.WriteFile(path, []byte(before+rest), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.CommandContext(t.Context(), "sh", "-c", command+" && "+command+" && cat "+path).CombinedOutput()
		if err != nil || string(out) != after+rest {
			t.Errorf("%q: got %q, %v", before, out, err)
		}
	}
}
