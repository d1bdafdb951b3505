// Package configcheck validates the file of a real server, and reports what this host lacks for it.
package configcheck

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/hostaddr"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/phrase"
)

// MissingOnHost returns what this host lacks for a valid file, which may be intended for another host.
func MissingOnHost(c *agentconf.Config) (out []string) {
	add := func(what, why string) {
		if why != "" {
			out = append(out, what+": "+why)
		}
	}
	if c.Cluster != nil && !c.Cluster.Address.IsValid() {
		add("cluster", "address is required, as this host has no route to another node in join")
	} else if c.Cluster != nil {
		add("cluster", process.AddressProblem(c.Cluster.Address.Addr()))
		add("cluster", c.Cluster.Mistaken())
		if c.Address.IsValid() && c.Address != c.Cluster.Address.Addr() {
			add("address", process.AddressProblem(c.Address))
		}
	}
	if c.SecondAddress.IsValid() {
		add("address", process.AddressProblem(c.SecondAddress))
	}
	if l := c.Load; l != nil {
		switch l.Source {
		case agentconf.LoadScript:
			add("load", process.ProgramProblem(l.Command[0]))
			if _, err := program.Credential(l.User, false); err != nil {
				add("load", fmt.Sprintf("the program cannot be run as %q: %v", l.User, err))
			}
		case agentconf.LoadPressure:
			if _, err := os.Stat("/proc/pressure/cpu"); err != nil {
				add("load", "this kernel has no pressure stall information: "+err.Error())
			}
		}
	}
	return append(out, misplacedVIPs(c)...)
}

// misplacedVIPs returns the VIPs on other interfaces, for which this host responds to ARP requests like a director.
func misplacedVIPs(c *agentconf.Config) (out []string) {
	links, err := net.Interfaces()
	if err != nil {
		return []string{"the interfaces cannot be listed: " + err.Error()}
	}
	for _, l := range links {
		addrs, err := hostaddr.Of(&l)
		if err != nil {
			continue
		}
		if l.Flags&net.FlagLoopback != 0 || l.Name == c.Device {
			for _, p := range addrs {
				if slices.Contains(c.VIPs, p.Addr()) && !p.IsSingleIP() {
					out = append(out, fmt.Sprintf("VIP %s: it is on %s with netmask /%d, which hides that subnet from this host; the agent corrects it", p.Addr(), l.Name, p.Bits()))
				}
			}
			continue
		}
		if len(l.HardwareAddr) != 6 { // a tunnel, which has no ARP
			continue
		}
		ownAddress := slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return !slices.Contains(c.VIPs, p.Addr()) && !p.Addr().IsLinkLocalUnicast() })
		for _, p := range addrs {
			switch a := p.Addr(); {
			case !slices.Contains(c.VIPs, a):
			case !ownAddress:
				out = append(out, fmt.Sprintf("VIP %s is the address of this host on %s: must be an address that no host uses", a, l.Name))
			default:
				out = append(out, fmt.Sprintf("VIP %s: interface %s has it, too: remove it there, unless this host is also a director", a, l.Name))
			}
		}
	}
	return out
}

// Load reads a real server's file. The error is an [*process.ConfigError].
func Load(path string) (*agentconf.Config, error) {
	cfg, err := agentconf.Load(path)
	if err != nil {
		return nil, &process.ConfigError{Err: err}
	}
	return cfg, nil
}

// Check validates a file and prints the errors and warnings, one per line, like a compiler.
func Check(path string, stdout, stderr io.Writer) (*daemon.Checked, error) {
	cfg, err := Load(path)
	if err == nil {
		err = cfg.Unenforceable.Refusal()
	}
	if err != nil {
		fmt.Fprintln(stderr, err)
		return nil, cli.Exit("", daemon.ExitUsage)
	}
	for _, text := range MissingOnHost(cfg) {
		fmt.Fprintf(stderr, "%s: %s (warning)\n", path, text)
	}
	has := phrase.Plural(len(cfg.VIPs), "VIP") + " on " + cfg.Device
	switch {
	case len(cfg.Pools) > 1:
		has = "a member of the pools " + strings.Join(cfg.Pools, ", ") + "; its VIPs come from the directors"
	case cfg.Learn:
		has = "a member of the pool " + cfg.Pool + "; its VIPs come from the directors"
	case len(cfg.VIPs) == 0:
		has = "a member of the cluster without VIPs"
	}
	fmt.Fprintf(stdout, "%s: valid: %s\n", path, has)
	return checked(cfg), nil
}
