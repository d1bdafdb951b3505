package nat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/sysctls"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/quoting"
)

// recordFile is written to the data directory at the first start. Stored state without it is from a release up to 0.10.
const recordFile = "forwarding.json"

// record is the content of recordFile.
type record struct {
	// Inherited is set while the director is a gateway because an earlier release made it one.
	Inherited bool `json:"inherited_gateway"`
}

// Options are the inputs of a [Host].
type Options struct {
	DataDir string // "": nothing is stored
	Sysctls fs.FS  // the directory /proc/sys
	// ServedNAT reports whether the stored state has servers with masquerading. It is only called at the first start.
	ServedNAT func() bool
	Log       *slog.Logger
}

// Host knows whether this director is a gateway, and what its kernel needs for NAT. It is safe for concurrent use.
type Host struct {
	o Options

	mu     sync.Mutex // guards what follows
	record record
	stored bool // the data directory has the record
	warned bool // about a failure to store it
}

// Open reads the record of a director. Call [Host.Update] before the director stores anything else.
func Open(o Options) *Host {
	h := &Host{o: o, stored: true}
	if o.DataDir == "" {
		return h
	}
	content, err := os.ReadFile(filepath.Join(o.DataDir, recordFile))
	if err == nil {
		err = json.Unmarshal(content, &h.record)
	}
	if err != nil {
		h.record, h.stored = record{Inherited: o.ServedNAT()}, false
	}
	return h
}

// Update ends an inherited role as gateway if the settings state a choice, and stores the record unless that has succeeded before.
func (h *Host) Update(o *spec.Options) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.record.Inherited && o.GatewaySet {
		h.record.Inherited, h.stored = false, false
	}
	if h.stored {
		return
	}
	content, _ := json.Marshal(h.record) // a bool always encodes
	err := atomicfile.Replace(filepath.Join(h.o.DataDir, recordFile), content)
	if err != nil && !h.warned {
		h.o.Log.Warn("failed to store whether this director is a gateway; retrying", "error", err)
	}
	h.stored, h.warned = err == nil, err != nil
}

// isGateway reports whether the director enables forwarding for the whole host.
func (h *Host) isGateway(o *spec.Options) bool {
	if o.GatewaySet {
		return o.Gateway
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.record.Inherited
}

// read returns the value of a setting; "" if it cannot be read.
func (h *Host) read(key string) (value string, exists bool) {
	path, _ := sysctl.Path(key) // only constants are passed
	content, err := fs.ReadFile(h.o.Sysctls, path)
	return strings.TrimSpace(string(content)), !errors.Is(err, fs.ErrNotExist)
}

// MissingForIPv6 returns the settings that the operator must make before this host can serve NAT for IPv6, as KEY=VALUE in the order in
// which they must be written. It returns none if the director can do that, or manages no settings.
func (h *Host) MissingForIPv6(o *spec.Options) (out []string) {
	if !o.Sysctls || h.isGateway(o) {
		return nil
	}
	if _, perInterface := h.read(sysctls.ForceForwarding6); perInterface {
		return nil
	}
	if value, _ := h.read(sysctls.Forwarding6); value != "0" {
		return nil
	}
	for _, s := range append(sysctls.KeepAdvertisements(h.o.Sysctls), sysctls.OfGateway(sysctls.Forwarding6)) {
		out = append(out, s.Key+"="+s.Value)
	}
	return out
}

// Problems returns what the operator of the director node must do or decide for a file.
func (h *Host) Problems(node string, f *spec.File) []problem.Problem {
	ipv4, ipv6 := sysctls.NATFamilies(sysctls.NATServers(&f.Spec))
	if !f.Director.Sysctls || (!ipv4 && !ipv6) {
		return nil
	}
	if !f.Director.GatewaySet && h.isGateway(&f.Director) {
		return []problem.Problem{problem.InheritedGateway.New(problem.Details{
			Text:  node + " forwards packets between all its networks",
			Cause: "it served NAT before its upgrade, and its real servers may reach other networks through it",
			Fix: "if they do, set gateway: true under director: in the file of each director; otherwise set gateway: false, and turn " +
				sysctls.Forwarding4 + " and " + sysctls.Forwarding6 + " off on each standby, or reboot"})}
	}
	missing := h.MissingForIPv6(&f.Director)
	if !ipv6 || len(missing) == 0 {
		return nil
	}
	return []problem.Problem{problem.Host.New(problem.Details{Text: node + " drops the replies of IPv6 servers with masquerading",
		Cause: onlyGlobal, Fix: commands(missing)})}
}

const onlyGlobal = "a kernel before Linux 6.17 only forwards IPv6 for all interfaces at once, which makes the host a router"

// commands describes how to make the result of [Host.MissingForIPv6] permanent.
func commands(missing []string) string {
	var list []string
	for _, setting := range missing {
		list = append(list, "sysctl -w "+quoting.Shell(setting))
	}
	return "run " + strings.Join(list, " && ") + ", and add the same settings to /etc/sysctl.d; or set gateway: true under director:"
}

// AddsIPv6 reports whether next has IPv6 servers with masquerading, and old has none. Other changes must stay possible without forwarding.
func AddsIPv6(old, next *spec.Spec) bool {
	_, after := sysctls.NATFamilies(sysctls.NATServers(next))
	if !after {
		return false
	}
	_, before := sysctls.NATFamilies(sysctls.NATServers(old))
	return !before
}

// Refusal returns the error for a change that needs the result of [Host.MissingForIPv6] on a director.
func Refusal(node string, missing []string) error {
	return fmt.Errorf("NAT for IPv6 needs forwarding, and %s: on %s, %s", onlyGlobal, node, commands(missing))
}
