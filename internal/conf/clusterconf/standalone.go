package clusterconf

import (
	"net/netip"
	"os"
	"strings"
)

// NewStandalone returns the settings of a director whose file has no cluster mapping: a single-node cluster without a network. The director is always active.
func NewStandalone() *Options {
	name := hostName()
	if !ValidName(name) {
		name = "director"
	}
	self := netip.AddrPortFrom(netip.IPv6Loopback(), DefaultPort)
	return &Options{Name: name, Address: self, Voters: []Voter{{Name: name, Address: self, Director: true}}, Groups: []string{DefaultGroup},
		Mode: Priority, Lease: MinLease, LongestLease: MinLease, Priority: DefaultPriority, PreemptDelay: -1, Standalone: true}
}

// HostName returns the default name of this node. Programs that validate the files of other hosts replace it.
var HostName = hostName

// hostName returns the first label of the host name.
func hostName() string {
	host, err := os.Hostname()
	if err != nil {
		return ""
	}
	host, _, _ = strings.Cut(host, ".")
	return strings.ToLower(host)
}
