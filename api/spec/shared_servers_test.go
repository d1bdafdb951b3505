package spec

import (
	"fmt"
	"strings"
	"testing"
)

// Aliases of a list of real servers have the same effect as copies of it.
func TestSharedServers(t *testing.T) {
	var nodes string
	for i := range 10 {
		nodes += fmt.Sprintf("{name: n%d, address: 192.0.2.%d}, ", i, i+1)
	}
	for _, x := range []struct{ name, server, second string }{
		{"the same port", "192.0.2.20", "address: 192.0.2.131, port: 80"},
		{"another port", "192.0.2.20", "address: 192.0.2.131, port: 81"},
		{"a server has a port", "{address: 192.0.2.20, port: 80}", "address: 192.0.2.131, port: 81"},
		{"a server has a port in its address", "192.0.2.20:80", "address: 192.0.2.131, port: 81"},
		{"another policy for drains", "{address: 192.0.2.20, drain: true}", "address: 192.0.2.131, port: 80, drain: {deadline: 7s}"},
		{"other forwarding", "192.0.2.20", "address: 192.0.2.131, port: 80, forwarding: tunnel"},
		{"another family", "192.0.2.20", `address: "2001:db8::1", port: 80`},
		{"a server is the VIP", "192.0.2.131", "address: 192.0.2.131, port: 81"},
	} {
		t.Run(x.name, func(t *testing.T) {
			list := "[" + nodes + x.server + "]"
			parse := func(first, second string) string {
				f, err := ParseSource("f", fmt.Appendf(nil, "vips: [192.0.2.130, 192.0.2.131, \"2001:db8::1\"]\nservices:\n"+
					"- {address: 192.0.2.130, port: 80, real_servers: %s }\n- {%s, real_servers: %s }\n", first, x.second, second), nil)
				if err != nil {
					_, text, _ := strings.Cut(strings.Split(err.Error(), "\n")[0], " ") // without the location
					return text
				}
				return fmt.Sprintf("%+v", f.Spec.Services)
			}
			if got, want := parse("&n "+list, "*n"), parse(list, list); got != want {
				t.Errorf("got %s\nwant %s", got, want)
			}
		})
	}
}
