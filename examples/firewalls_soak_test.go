//go:build lab && soak

package examples

import "testing"

//test:soak-firewalls
func TestExamplesBehindFirewalls(t *testing.T) {
	t.Parallel()
	for _, firewall := range []string{"firewalld", "ufw"} {
		for _, f := range folders(t) {
			t.Run(firewall+"/"+f, func(t *testing.T) {
				t.Parallel()
				if out, status := labRun(t, useFirewallKernel, "--firewall", firewall, f); status != 0 {
					t.Errorf("exit status %d\n%s", status, out)
				}
			})
		}
	}
}
