//test:pure

package loss

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

const web = "{name: web, address: 192.0.2.10, port: 80, pool: web},"

const site = `vips: [192.0.2.10, 192.0.2.20, 192.0.2.30]
services: [` + web + `
  {name: ftp, address: 192.0.2.20, port: [21, 5000-5100], real_servers: [10.0.0.1]},
  {name: db, address: 192.0.2.20, port: 99, forwarding: masquerade, real_servers: [{name: a, address: 10.0.0.2, port: 91}]}]
listeners: [{address: 0.0.0.0, port: 80}]
routes: [{answer: 200}]
`

func TestOf(t *testing.T) {
	parse := func(text string) *spec.Spec {
		f, err := spec.ParseSpec("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return &f.Spec
	}
	kinds := []string{Service: "service", Ports: "ports", Server: "server", VIP: "VIP", Listener: "listener"}
	for name, c := range map[string]struct{ from, to, want string }{
		"another pool":            {"pool: web", "pool: other", ""},
		"a renamed service":       {"name: web", "name: shop", ""},
		"more ports":              {"port: 80, pool", "port: [79, 80], pool", "service[]"},
		"another port":            {"port: 80, pool", "port: 81, pool", "service[80]"},
		"and another name":        {"web, address: 192.0.2.10, port: 80", "shop, address: 192.0.2.10, port: 81", "service[80]"},
		"another protocol":        {"port: 80, pool", "port: 80, protocol: udp, pool", "service[80]"},
		"another VIP":             {"[192.0.2.10", "[192.0.2.11", "service[80]VIP[0-65535]"},
		"a floating address":      {"192.0.2.30", "192.0.2.31", "VIP[0-65535]"},
		"only the listener stays": {web, "", "service[]"},
		"another listener":        {"0.0.0.0, port: 80", "0.0.0.0, port: 81", "listener[80]"},
		"another family":          {"0.0.0.0", "'::1'", "listener[80]"},
		"both families":           {"0.0.0.0", "'::'", ""},
		"a longer range":          {"5100", "5200", ""},
		"a gap in a range":        {"5000-5100", "5000-5010, 5020-5099", "ports[5011-5019 5100]"},
		"another server":          {"10.0.0.1]", "10.0.0.9]", "server[]"},
		"a renamed server":        {"name: a,", "name: b,", ""},
		"a server's port":         {"port: 91", "port: 92", ""},
	} {
		got := ""
		for _, l := range Of(parse(site), parse(strings.Replace(site, c.from, c.to, 1))) {
			got += fmt.Sprint(kinds[l.Kind], l.Closed)
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
