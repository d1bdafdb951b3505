package health

import (
	"fmt"
	"time"

	"github.com/drover-lb/drover/api/spec"
)

// Report is the state of a service with checks, for users.
type Report struct {
	Service string         `json:"service"` // such as "TCP 192.0.2.10:80"
	Name    string         `json:"name"`
	Panics  bool           `json:"panics,omitempty"` // too many servers went down at once, and stay in use
	Sorry   bool           `json:"sorry,omitempty"`  // the sorry server is in use
	Servers []ServerReport `json:"servers"`
	// Unproven is set if servers stay in use although they fail a changed check, because it has never passed on any server.
	Unproven bool `json:"unproven,omitempty"`
}

// ServerReport is the state of a real server.
type ServerReport struct {
	Server string    `json:"server"` // address and port
	Name   string    `json:"name"`
	State  string    `json:"state"`            // up, down or unknown
	Kept   bool      `json:"kept,omitempty"`   // down, but still in use
	Weight uint32    `json:"weight"`           // effective weight
	Factor float64   `json:"factor,omitempty"` // load-based factor of the configured weight, if enabled
	Since  time.Time `json:"since,omitzero"`
	Reason string    `json:"reason,omitempty"` // why it is down, or the result of the last probe
	Cause  Cause     `json:"cause,omitempty"`  // of a failure in Reason
	Idle   bool      `json:"idle,omitempty"`   // it is up, and a check assigns it weight 0
}

// Reports returns the services of s that are checked, in its order.
func Reports(s *spec.Spec, v View) []Report {
	out := []Report{}
	for i := range s.Services {
		svc := &s.Services[i]
		if !svc.Checked() {
			continue
		}
		r := Report{Service: svc.Key.String(), Name: svc.Name, Servers: make([]ServerReport, len(svc.RealServers))}
		if x := v[svc.Key]; x != nil {
			r.Panics, r.Sorry, r.Unproven = x.Panics, x.Sorry, x.Unproven
		}
		for j := range svc.RealServers {
			d := &svc.RealServers[j]
			x := v.of(svc.Key, d.DestKey)
			r.Servers[j] = ServerReport{Server: d.DestKey.String(), Name: d.Name, State: x.State.String(), Kept: x.Kept,
				Weight: x.Weight, Factor: x.Memory.Factor, Since: x.Since, Reason: x.Explanation(), Cause: x.Cause, Idle: x.Idle()}
		}
		out = append(out, r)
	}
	return out
}

// String returns a short description of the event.
func (e Event) String() string {
	if e.Server != "" {
		return fmt.Sprintf("%s: %s %s", e.Service, e.Server, e.Text)
	}
	return e.Service + ": " + e.Text
}
