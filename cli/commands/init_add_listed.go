package commands

import (
	"fmt"
	"io"

	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// explainListings prints the commands that add real servers to services without a pool.
func explainListings(w io.Writer, listings []initfiles.Listing) {
	if len(listings) == 0 {
		return
	}
	fmt.Fprint(w, "\nThese services list their real servers. Run this on a director, then update your site.yaml with drover save:\n\n")
	for _, l := range listings {
		switch {
		case l.Server.Forward == ipvs.Masq:
			fmt.Fprintf(w, "# With NAT, %s needs the same gateway as the other real servers.\n", l.Server.Addr)
		case !l.Service.VIP().IsValid():
			fmt.Fprintf(w, "# First add the virtual IPs of this firewall mark to vips in the realserver.yaml of %s.\n", l.Server.Addr)
		}
		fmt.Fprintln(w, serverAddCommand(l))
	}
}

func serverAddCommand(l initfiles.Listing) string {
	d := l.Server
	options := fmt.Sprint("-w ", d.Weight)
	if d.Upper > 0 {
		options += fmt.Sprintf(" -x %d -y %d", d.Upper, d.Lower)
	}
	if d.Forward == ipvs.Masq {
		options += " -m"
	}
	if d.Forward == ipvs.Tunnel {
		options += " -i --tun-type " + d.TunnelType.String()
		if d.TunnelType == ipvs.TunnelGUE {
			options += fmt.Sprint(" --tun-port ", d.TunnelPort)
		}
		options += map[ipvs.TunnelFlags]string{ipvs.TunnelChecksum: " --tun-csum", ipvs.TunnelRemoteChecksum: " --tun-remcsum"}[d.TunnelFlags]
	}
	server := d.Addr.String()
	if d.Port != l.Service.Port {
		server = d.DestKey.String()
	}
	return fmt.Sprintf("drover server add %s %s %s", options, quoting.Shell(l.Service.Name), quoting.Shell(server))
}
