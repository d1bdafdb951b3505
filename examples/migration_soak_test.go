//go:build lab && soak

package examples

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// vrrpInstance has priority 100 on the first host, and 90 on the second.
func vrrpInstance(id int, vip, more string) string {
	return fmt.Sprintf("vrrp_instance V%d {\ninterface eth0\nvirtual_router_id %[1]d\n@10.0.0.5 priority 100\n@10.0.0.6 priority 90\n"+
		"virtual_ipaddress {\n%s\n}\n%s\n}\n", id, vip, more)
}

// virtualServer has the real servers 11 and 12 of a network.
func virtualServer(vip, method, network string) string {
	text := fmt.Sprintf("virtual_server %s 80 {\ndelay_loop 2\nlb_algo rr\nlb_kind %s\nprotocol TCP\n", vip, method)
	for _, host := range []string{"11", "12"} {
		text += "real_server " + network + host + " 80 {\nTCP_CHECK {\nconnect_timeout 3\n}\n}\n"
	}
	return text + "}\n"
}

// Clients are served during the takeover from keepalived, after the loss of each voter, and after the way back.
//
//test:soak-labs
func TestKeepalivedPairs(t *testing.T) {
	const (
		vip, url = "10.0.0.100", "http://10.0.0.100"
		witness  = "--witness 10.0.0.7"
		script   = "global_defs {\nscript_user root\n}\nvrrp_script ok {\nscript /bin/true\ninterval 5\n}\n"
		group    = "vrrp_sync_group G {\ngroup {\nV1\nV2\n}\n}\n"
	)
	first, web := vrrpInstance(1, vip, ""), virtualServer(vip, "DR", "10.0.0.")
	for _, tc := range []struct{ name, file, options, urls string }{
		{"two-hosts", first + web, "", url},
		{"agents", first + web, "--servers all", url},
		{"two-masters", first + vrrpInstance(2, "10.0.0.101", "@10.0.0.5 priority 80") + web + virtualServer("10.0.0.101", "DR", "10.0.0."),
			witness, url + " http://10.0.0.101"},
		// The hosts have no address in the subnet of the second VIP.
		{"trackers", script + vrrpInstance(1, vip+"\n198.51.100.10/29", "track_script {\nok\n}\ntrack_interface {\neth1\n}") + web, witness, url},
		// Without preferred_lft, keepalived would send its own checks from the VIP, and remove all servers.
		{"IPv6", vrrpInstance(1, "fd00::100/64 preferred_lft 0", "") + virtualServer("fd00::100", "DR", "fd00::"), witness, "http://[fd00::100]"},
		{"virtual-MAC", vrrpInstance(51, vip, "use_vmac") + web, witness, url},
		{"NAT-sync-group", group + first + vrrpInstance(2, "10.0.0.254", "") + virtualServer(vip, "NAT", "10.0.0."), witness, url},
	} {
		t.Run(tc.name, func(t *testing.T) {
			playScript(t, "migrate.sh", filetest.Temp(t, "keepalived.conf", tc.file), tc.options, tc.urls)
		})
	}
}
