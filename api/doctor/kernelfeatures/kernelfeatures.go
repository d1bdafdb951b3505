// Package kernelfeatures finds the features of a configuration that the running kernel does not support. It changes nothing. It tests what
// the kernel has instead of comparing versions, because distributions backport features.
package kernelfeatures

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/features"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// Gap is a feature that does not work on this kernel.
type Gap struct {
	Cause  string
	Effect string
	Module string // the missing module, if that is the cause
}

func (g Gap) String() string { return g.Cause + ": " + g.Effect }

// since has the first version of Linux with a module, where that is recent.
var since = map[string]string{"ip_vs_mh": "4.18", "ip_vs_twos": "5.12"}

// Kernel answers questions about a kernel.
type Kernel struct {
	// Lacks reports whether a module is certainly neither built in, loaded nor installed.
	Lacks func(module string) bool
	// Load returns why the kernel rejects a program; nil if it does not, or if this user cannot find out.
	Load func(*tcfilter.Program) error
	// LacksLiveFrames reports whether the kernel certainly cannot inject frames with BPF (Linux 5.18).
	LacksLiveFrames func() bool
	// LacksHelper reports whether filters certainly cannot call a function of the kernel.
	LacksHelper func(asm.BuiltinFunc) bool
}

// Running returns the running kernel.
func Running() Kernel {
	lists := sync.OnceValue(moduleLists)
	return Kernel{
		Lacks: func(module string) bool {
			_, err := os.Stat("/sys/module/" + module)
			return err != nil && lists() != "" && !strings.Contains(lists(), "/"+module+".ko")
		},
		Load: func(p *tcfilter.Program) error {
			err := p.Check()
			if errors.Is(err, unix.EPERM) && os.Geteuid() != 0 {
				return nil
			}
			return err
		},
		LacksLiveFrames: lacksLiveFrames,
		LacksHelper: func(f asm.BuiltinFunc) bool {
			return errors.Is(features.HaveProgramHelper(ebpf.SchedCLS, f), ebpf.ErrNotSupported)
		},
	}
}

// lacksLiveFrames runs a program that drops a live frame.
func lacksLiveFrames() bool {
	const xdpDrop = 1
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts programs as locked memory
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.XDP, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, xdpDrop), asm.Return()}})
	if err == nil {
		defer p.Close()
		_, err = p.Run(&ebpf.RunOptions{Data: make([]byte, 60), Repeat: 1, BatchSize: 1, Flags: unix.BPF_F_TEST_XDP_LIVE_FRAMES})
	}
	return err != nil && !errors.Is(err, unix.EPERM)
}

// moduleLists returns the lists of installed and built-in modules; "" without the kernel's package, as in a container.
func moduleLists() (text string) {
	var system unix.Utsname
	if unix.Uname(&system) != nil {
		return ""
	}
	for _, name := range []string{"modules.dep", "modules.builtin"} {
		b, err := os.ReadFile("/lib/modules/" + unix.ByteSliceToString(system.Release[:]) + "/" + name)
		if err != nil {
			return ""
		}
		text += string(b)
	}
	return text
}

// modules returns a gap for the first of the modules that is missing.
func (k Kernel) modules(effect string, names ...string) []Gap {
	i := slices.IndexFunc(names, k.Lacks)
	if i < 0 {
		return nil
	}
	g := Gap{Cause: "the kernel lacks the module " + names[i], Effect: effect, Module: names[i]}
	if version := since[g.Module]; version != "" {
		g.Cause += " (Linux " + version + ")"
	}
	return []Gap{g}
}

// filter returns a gap if a program cannot be attached.
func (k Kernel) filter(effect string, p *tcfilter.Program) []Gap {
	if err := k.Load(p); err != nil {
		return []Gap{{Cause: err.Error(), Effect: effect}}
	}
	return k.modules(effect, "sch_ingress", "cls_bpf")
}

// Director returns the gaps for the file of a director.
func (k Kernel) Director(f *spec.File) (out []Gap) {
	if f.Cluster != nil && !f.Cluster.Standalone {
		const effect = "the kernel does not enforce leases, so a frozen director may answer for its VIPs until vip_lifetime ends"
		out = k.filter(effect, tcfilter.Trial(asm.FnKtimeGetBootNs))
	}
	if len(f.Spec.Sources) > 0 {
		out = append(out, k.filter("the director's own ports stay open at the VIPs of sources", tcfilter.Mark(nil, 0))...)
	}
	if slices.ContainsFunc(f.Spec.VIPs, func(v spec.VIP) bool { return v.Closed }) {
		out = append(out, k.filter("the director's own ports stay open at VIPs with other_ports: closed", tcfilter.Trial())...)
	}
	services := f.Spec.Services
	if slices.ContainsFunc(services, func(s spec.Service) bool { return s.Clients.Restricts() }) {
		out = append(out, k.filter("services with a list of clients are not served", tcfilter.Trial())...)
	}
	if len(services) == 0 {
		return out
	}
	if gaps := k.modules("this director cannot forward anything", "ip_vs"); gaps != nil {
		return append(out, gaps...)
	}
	var schedulers []string
	var ports, checks bool
	for i := range services {
		s := &services[i]
		if s.Scheduler != "" && !slices.Contains(schedulers, s.Scheduler) {
			schedulers = append(schedulers, s.Scheduler)
			effect := fmt.Sprintf("services with the scheduler %s, such as %q, cannot be created", s.Scheduler, s.Name)
			out = append(out, k.modules(effect, "ip_vs_"+s.Scheduler)...)
		}
		ports = ports || s.MultiPort()
		checks = checks || slices.ContainsFunc(s.Checks, func(c spec.Check) bool { return c.Path == spec.PathVIP })
	}
	if err := k.Load(tcfilter.Trial()); err != nil {
		out = append(out, Gap{Cause: err.Error(), Effect: "the director does not notice failed handshakes of clients"})
	}
	if ports {
		out = append(out, k.filter("services with several ports get no packets", tcfilter.Mark(nil, 0))...)
	}
	if checks {
		const effect = "checks of VIPs pass through IPVS, and fail behind a firewall that drops INVALID packets"
		out = append(out, k.filter(effect, tcfilter.Trial())...)
	}
	return out
}

// Distributor returns the gaps for the file of a distributor.
func (k Kernel) Distributor(f *distconf.File) []Gap {
	if !slices.ContainsFunc(f.Pools, func(p distconf.Pool) bool { return p.DirectReturn }) {
		return nil
	}
	const effect = "the connections of pools with return: direct are relayed"
	if k.LacksHelper(asm.FnRedirectNeigh) {
		return []Gap{{Cause: "the kernel lacks bpf_redirect_neigh (Linux 5.10)", Effect: effect}}
	}
	return k.modules(effect, "sch_ingress", "cls_bpf")
}

// ARPTest returns the gaps for an agent's test that ARP is suppressed.
func (k Kernel) ARPTest() []Gap {
	gaps := k.modules("the agent cannot test that ARP is suppressed", "dummy", "sch_ingress", "cls_matchall", "act_mirred")
	if gaps == nil || !k.LacksLiveFrames() {
		return nil
	}
	return gaps
}

// Agent returns the gaps for the tunnels of a real server.
func (k Kernel) Agent(tunnels []agentconf.Tunnel) (out []Gap) {
	if len(tunnels) == 0 {
		return nil
	}
	out = k.filter("tunnels do not work", tcfilter.ClampMSS(nil))
	for _, t := range tunnels {
		for _, director := range t.Directors {
			for _, g := range k.modules(t.Type+" tunnels do not work", tunnelModules(t.Type, t.VIP.Is6(), director.Is6())...) {
				if !slices.Contains(out, g) {
					out = append(out, g)
				}
			}
		}
	}
	return out
}

func tunnelModules(kind string, inner6, outer6 bool) []string {
	device, gue := "ipip", "fou"
	switch {
	case kind == "gre" && outer6:
		device = "ip6_gre"
	case kind == "gre":
		device = "ip_gre"
	case outer6:
		device, gue = "ip6_tunnel", "fou6"
	case inner6:
		device = "sit"
	}
	if kind == "gue" {
		return []string{device, gue}
	}
	return []string{device}
}
