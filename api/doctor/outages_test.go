package doctor

import (
	"fmt"
	"strings"
	"testing"
)

func TestOutages(t *testing.T) {
	const web = "{name: web, address: 10.0.0.100, port: 80, real_servers: [10.0.0.11]}"
	for _, c := range []struct{ name, service, input, want string }{
		{"an open firewall", web, ":INPUT ACCEPT [0:0]", ""},
		{"the VIP is dropped", web, ":INPUT ACCEPT [0:0]\n-A INPUT ! -i lo -d 10.0.0.100/32 -j DROP", "firewall-port true"},
		{"INVALID is dropped", web, ":INPUT ACCEPT [0:0]\n-A INPUT -m conntrack --ctstate INVALID -j DROP", "firewall-invalid false"},
		{"only some clients are admitted", web, ":INPUT DROP [0:0]\n-A INPUT -s 192.0.2.0/24 -j ACCEPT", ""},
		{"only another interface is admitted", web, ":INPUT DROP [0:0]\n-A INPUT -i wg0 -j ACCEPT", "firewall-port false"},
		{"a floating address is dropped", "", ":INPUT ACCEPT [0:0]\n-A INPUT -d 10.0.0.100/32 -j DROP", "firewall-port false"},
		{"a floating address has an open port", "", ":INPUT DROP [0:0]\n-A INPUT -p tcp -m tcp --dport 443 -j ACCEPT", ""},
		{"a floating address only serves UDP", "", ":INPUT DROP [0:0]\n-A INPUT -p udp -m udp --dport 53 -j ACCEPT", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := withService(c.service)
			rules("*filter\n" + c.input + "\n")(f)
			var got []string
			for _, x := range f.outages() {
				got = append(got, fmt.Sprint(x.ID, " ", x.Certain))
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func (f *Facts) outages() []Outage { return f.outagesWith(f.firewallFindings()) }
