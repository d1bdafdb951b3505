package sysctls

import (
	"io/fs"
	"strings"

	"github.com/drover-lb/drover/internal/host/sysctl"
)

// KeepAdvertisements returns the settings that must precede [Forwarding6]. With it, the kernel ignores router advertisements unless
// accept_ra is 2, and removes the default routes that it has learned from them. root is the directory /proc/sys.
//
// An interface that forwards with accept_ra 1 ignores advertisements already, and is left alone.
func KeepAdvertisements(root fs.FS) (out []Setting) {
	const conf = "net/ipv6/conf"
	entries, _ := fs.ReadDir(root, conf) // without IPv6, the setting for forwarding reports the error
	for _, e := range entries {
		name := e.Name()
		value := func(key string) string {
			b, _ := fs.ReadFile(root, conf+"/"+name+"/"+key)
			return strings.TrimSpace(string(b))
		}
		if name == "all" || name == "lo" {
			continue
		}
		if value("accept_ra") == "1" && value("forwarding") == "0" {
			out = append(out, AcceptAdvertisements(name))
		}
	}
	return out
}

// AcceptAdvertisements returns the setting with which an interface accepts router advertisements although the host forwards.
func AcceptAdvertisements(name string) Setting {
	return Setting{
		Row: sysctl.Row{Key: sysctl.Interface("ipv6", "conf", name, "accept_ra"), Value: "2", Optional: true,
			Reason: "with forwarding, this host would otherwise lose the routes and addresses from router advertisements"},
		Source: "Documentation/networking/ip-sysctl.rst; rt6_purge_dflt_routers() in net/ipv6/route.c",
	}
}
