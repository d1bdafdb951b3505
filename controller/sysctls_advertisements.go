package controller

import (
	"io/fs"
	"strings"

	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// keepAdvertisements returns the settings that must precede IPv6 forwarding. With forwarding, the kernel ignores router advertisements
// unless accept_ra is 2, and removes the default routes that it has learned from them. conf is the directory net/ipv6/conf.
//
// An interface that forwards with accept_ra 1 ignores advertisements already, and is left alone. One with 2 is included, because this
// director may have set that value, which must stay as long as forwarding does.
func keepAdvertisements(conf fs.FS) (out []sysctls.Setting) {
	entries, _ := fs.ReadDir(conf, ".") // without IPv6, the setting for forwarding reports the error
	for _, e := range entries {
		name := e.Name()
		value := func(key string) string {
			b, _ := fs.ReadFile(conf, name+"/"+key)
			return strings.TrimSpace(string(b))
		}
		if accept := value("accept_ra"); name == "all" || name == "lo" || accept != "2" && (accept != "1" || value("forwarding") != "0") {
			continue
		}
		out = append(out, sysctls.Setting{
			Row: sysctl.Row{Key: sysctl.Interface("ipv6", "conf", name, "accept_ra"), Value: "2", Optional: true,
				Reason: "with forwarding, this host would otherwise lose the routes and addresses from router advertisements"},
			Source: "Documentation/networking/ip-sysctl.rst; rt6_purge_dflt_routers() in net/ipv6/route.c",
		})
	}
	return out
}
