package tunnel

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/google/renameio/v2"
	"github.com/mdlayher/genetlink"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/sysctl"
)

// From include/uapi/linux/fou.h. The function FouAdd of vishvananda/netlink sends an attribute that the kernel rejects for GUE.
const (
	fouAdd, fouDelete, fouGet    = 1, 2, 3
	fouPort, fouFamily, fouType  = 1, 2, 4
	fouTypeGUE                   = 2
	fouTimeout, modprobeInterval = 5 * time.Second, time.Minute
)

// port is a UDP port on which the kernel decapsulates GUE.
type port struct {
	Family uint8  `json:"family"`
	Number uint16 `json:"port"`
}

// guePorts records the ports that the agent has opened: the kernel does not distinguish them from those of other programs.
type guePorts struct {
	path   string
	loaded bool
	saved  savedPorts
	probed time.Time // last attempt to load the modules
}

// savedPorts is valid until the next reboot, and in the same network namespace.
type savedPorts struct {
	Scope string `json:"scope"`
	Ports []port `json:"ports"`
}

// owned returns the recorded ports. A damaged file counts as empty, which only leaves ports open.
func (g *guePorts) owned() []port {
	if !g.loaded {
		boot, namespace := sysctl.Scope()
		b, _ := os.ReadFile(g.path)
		if json.Unmarshal(b, &g.saved) != nil || g.saved.Scope != boot+" "+namespace {
			g.saved = savedPorts{Scope: boot + " " + namespace}
		}
		g.loaded = true
	}
	return slices.Clone(g.saved.Ports)
}

// record adds or removes a port.
func (g *guePorts) record(p port, ours bool) error {
	next := savedPorts{g.saved.Scope, slices.DeleteFunc(g.owned(), func(o port) bool { return o == p })}
	if ours {
		next.Ports = append(next.Ports, p)
	}
	b, err := json.Marshal(next)
	if err == nil && len(next.Ports) > 0 {
		err = renameio.WriteFile(g.path, b, 0o600)
	} else if err == nil {
		err = os.Remove(g.path)
	}
	if err != nil && (ours || !errors.Is(err, fs.ErrNotExist)) {
		return fmt.Errorf("failed to record the GUE ports: %w", err)
	}
	g.saved = next
	return nil
}

// loadModules tries to load the modules for GUE, which the kernel never does on demand. The agent's systemd unit forbids this, and has
// systemd load them instead.
func (g *guePorts) loadModules() {
	if time.Since(g.probed) < modprobeInterval {
		return
	}
	g.probed = time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), fouTimeout)
	defer cancel()
	_ = exec.CommandContext(ctx, "modprobe", "-q", "-a", "fou", "fou6").Run() // the next request reports a missing module
}

// applyPorts opens the GUE ports of t, and closes the others that the agent has opened.
func (p *pass) applyPorts(t *agentconf.Tunnels) {
	want := make(map[port][]netip.Addr)
	for _, x := range t.List {
		for _, director := range x.Directors {
			at := port{unix.AF_INET, x.Port}
			if director.Is6() {
				at.Family = unix.AF_INET6
			}
			if x.Type == "gue" {
				want[at] = append(want[at], x.VIP)
			}
		}
	}
	for _, at := range p.ports.owned() {
		if want[at] != nil {
			continue
		}
		// EINVAL: it is closed already.
		if _, err := fou(fouDelete, at); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, fs.ErrNotExist) {
			p.warn(fmt.Errorf("failed to close the GUE port %d: %w", at.Number, err))
			continue
		}
		p.warn(p.ports.record(at, false))
		p.report.Changes = append(p.report.Changes, fmt.Sprintf("GUE port %d closed", at.Number))
	}
	for at, vips := range want {
		if err := p.openPort(at); err != nil {
			p.fail(vips, fmt.Errorf("failed to open UDP port %d for GUE: %w", at.Number, err))
		}
	}
}

// openPort opens a port, unless it is open already.
func (p *pass) openPort(at port) error {
	open, err := isOpen(at)
	if errors.Is(err, fs.ErrNotExist) {
		p.ports.loadModules()
		open, err = isOpen(at)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("the kernel module fou is not loaded: run modprobe -a fou fou6, or use ipip if the kernel lacks it, as on RHEL")
	}
	if open || err != nil {
		return err
	}
	again := slices.Contains(p.ports.owned(), at)
	if err := p.ports.record(at, true); err != nil {
		return err
	}
	if _, err := fou(fouAdd, at); err != nil {
		return errors.Join(err, p.ports.record(at, false))
	}
	if again {
		p.report.Repairs = append(p.report.Repairs, fmt.Sprintf("the GUE port %d was closed by another program, and restored", at.Number))
	} else {
		p.report.Changes = append(p.report.Changes, fmt.Sprintf("GUE port %d opened", at.Number))
	}
	return nil
}

// isOpen reports whether the kernel decapsulates GUE on a port.
func isOpen(at port) (bool, error) {
	replies, err := fou(fouGet, at)
	for _, m := range replies {
		attrs, _ := netlink.UnmarshalAttributes(m.Data)
		has := func(typ uint16, value ...byte) bool {
			return slices.ContainsFunc(attrs, func(a netlink.Attribute) bool { return a.Type == typ && slices.Equal(a.Data, value) })
		}
		if has(fouFamily, at.Family) && has(fouPort, byte(at.Number>>8), byte(at.Number)) && has(fouType, fouTypeGUE) {
			return true, nil
		}
	}
	return false, err
}

// fou sends a command for a port; fouGet lists all ports. The error is fs.ErrNotExist without the module.
func fou(command uint8, at port) ([]genetlink.Message, error) {
	c, err := genetlink.Dial(nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	if err := c.SetDeadline(time.Now().Add(fouTimeout)); err != nil {
		return nil, err
	}
	family, err := c.GetFamily("fou")
	if err != nil {
		return nil, err
	}
	m := genetlink.Message{Header: genetlink.Header{Command: command, Version: family.Version}}
	if command == fouGet {
		return c.Execute(m, family.ID, netlink.Request|netlink.Dump)
	}
	attrs := netlink.NewAttributeEncoder()
	attrs.Bytes(fouPort, binary.BigEndian.AppendUint16(nil, at.Number))
	attrs.Uint8(fouFamily, at.Family)
	attrs.Uint8(fouType, fouTypeGUE)
	if m.Data, err = attrs.Encode(); err != nil {
		return nil, err
	}
	return c.Execute(m, family.ID, netlink.Request|netlink.Acknowledge)
}
