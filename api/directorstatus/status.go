// Package directorstatus has the JSON values with which a director describes its file and its kernel, for GET /v1/status.
package directorstatus

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
)

// Status is the state of a director. Durations are in seconds.
type Status struct {
	Version   string          `json:"version"`
	Started   time.Time       `json:"started"`
	Uptime    float64         `json:"uptime_seconds"`
	Ready     bool            `json:"ready"`   // the first pass is complete
	Healthy   bool            `json:"healthy"` // the kernel is in the desired state
	Summary   string          `json:"summary"`
	File      FileStatus      `json:"file"`
	Options   OptionStatus    `json:"options"`
	Reconcile ReconcileStatus `json:"reconcile"`
	Groups    []GroupStatus   `json:"groups"` // none for a standalone director
	VIPs      []VIPStatus     `json:"vips"`
	Sync      *SyncStatus     `json:"sync,omitempty"` // nil if connections are not synchronised
	// Connections is nil before the table was listed. A large table is listed once a minute.
	Connections *ConnectionStatus    `json:"connections,omitempty"`
	FenceError  string               `json:"fence_error,omitempty"` // why the kernel does not enforce the leases
	Writes      WriteStatus          `json:"writes"`
	Errors      []ErrorStatus        `json:"errors"`    // changes that the kernel rejects
	Strangers   []string             `json:"strangers"` // unmanaged services, which the director does not change
	Sysctls     []SysctlStatus       `json:"sysctls"`
	SysctlError string               `json:"sysctl_error,omitempty"`
	StateError  string               `json:"state_error,omitempty"` // why the state file cannot be written
	Want        []ServiceStatus      `json:"want"`
	Have        []ServiceStatus      `json:"have"` // as last seen, with unmanaged services
	Checks      []healthcheck.Report `json:"checks"`
	Drains      []DrainStatus        `json:"drains"` // draining real servers
	Problems    []Problem            `json:"problems,omitempty"`
	Paths       []PathStatus         `json:"paths,omitempty"` // changes of forwarding, tunnels or ports in progress
}

// FileStatus describes the current file, and the reason if a newer one was rejected.
type FileStatus struct {
	Path       string     `json:"path"`
	Hash       string     `json:"hash"` // SHA-256 of the spec
	Loaded     time.Time  `json:"loaded"`
	Warnings   []string   `json:"warnings,omitempty"`
	Rejected   string     `json:"rejected,omitempty"`
	RejectedAt *time.Time `json:"rejected_at,omitempty"`
	// Unenforceable has the restrictions in force that would not apply, with their lines. What they were meant for is closed.
	Unenforceable []string `json:"unenforceable,omitempty"`
}

// OptionStatus contains the current settings.
type OptionStatus struct {
	Ownership         spec.Ownership `json:"ownership"`
	OnStop            spec.OnStop    `json:"on_stop"`
	ReconcileInterval float64        `json:"reconcile_interval_seconds"`
	VIPLifetime       float64        `json:"vip_lifetime_seconds"`
	Sysctls           bool           `json:"sysctls"`
}

// ReconcileStatus describes the comparison with the kernel.
type ReconcileStatus struct {
	Passes   uint64    `json:"passes"`
	Last     time.Time `json:"last"`
	Duration float64   `json:"duration_seconds"` // of the last pass
	Heals    uint64    `json:"heals"`            // passes that reverted changes of other programs
	Error    string    `json:"error,omitempty"`  // why the table could not be read or changed
}

// GroupStatus is the role of this director for one group of VIPs.
type GroupStatus struct {
	Group string    `json:"group"`
	Role  string    `json:"role"` // active or standby
	Epoch uint64    `json:"epoch"`
	Since time.Time `json:"since"`
	Why   string    `json:"why"`
}

// VIPStatus is the state of one VIP.
type VIPStatus struct {
	Address   netip.Prefix `json:"address"`
	Interface string       `json:"interface"`
	Group     string       `json:"group"`
	State     VIPState     `json:"state"`
	Since     time.Time    `json:"since"`
	Carrier   bool         `json:"carrier"` // of the interface
	Error     string       `json:"error,omitempty"`
	// Unanswered: the kernel did not respond in time, so State may be out of date. It will be queried again soon.
	Unanswered bool `json:"-"`
}

// WriteStatus counts writes since the start of the process.
type WriteStatus struct {
	Messages uint64         `json:"messages"` // commands sent to the kernel that change the IPVS table
	Changes  []ChangeCounts `json:"changes"`
}

// ChangeCounts counts changes of one kind with the same result: done, failed, skipped (it depends on a change that failed) or unknown (the
// kernel did not respond).
type ChangeCounts struct {
	Kind   string `json:"kind"`
	Result string `json:"result"`
	Count  uint64 `json:"count"`
}

// ErrorStatus is a change that the kernel rejects.
type ErrorStatus struct {
	Change  string    `json:"change"`
	Service string    `json:"service"`
	Name    string    `json:"name,omitempty"` // of the service in the file
	Server  string    `json:"server,omitempty"`
	Error   string    `json:"error"`
	Since   time.Time `json:"since"`
	Tries   int       `json:"tries"`
}

// SysctlStatus is the state of one kernel setting.
type SysctlStatus struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Reason string `json:"reason"`
	Source string `json:"source"`
}

// ServiceStatus is a service with its real servers, in the terms of ipvsadm.
type ServiceStatus struct {
	Service string         `json:"service"`
	Name    string         `json:"name,omitempty"`
	Error   string         `json:"error,omitempty"` // the last one
	Command string         `json:"command"`
	Servers []ServerStatus `json:"servers"`
}

// ServerStatus is a real server of a service.
type ServerStatus struct {
	Server  string `json:"server"`
	Forward string `json:"forward"`
	Weight  uint32 `json:"weight"`
	Upper   uint32 `json:"upper_threshold,omitempty"`
	Lower   uint32 `json:"lower_threshold,omitempty"`
}

// VIPState is the state of a VIP.
type VIPState string

const (
	VIPWaiting     VIPState = "waiting"        // none of its services is in the kernel yet
	VIPHeld        VIPState = "held"           // on the interface, with a lifetime that is renewed
	VIPStatic      VIPState = "static"         // permanently on the interface, added by another program; see [vips.adopts]
	VIPNoInterface VIPState = "no interface"   // the interface does not exist
	VIPDown        VIPState = "interface down" // the interface is switched off, or not set up yet
	VIPFailed      VIPState = "failed"         // the kernel rejects it
	VIPLeaving     VIPState = "leaving"        // no longer wanted, but not removed from the interface yet
	VIPStandby     VIPState = "standby"        // not on the interface, because another director is active
	VIPHidden      VIPState = "hidden"         // not on the interface, but still served; see [vips.hide]
)
