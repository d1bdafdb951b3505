package admin

import "net/netip"

// SourceReport is a sign of life from the program that writes a source.
type SourceReport struct {
	Program  string       `json:"program,omitempty" doc:"Its name, for messages."`
	Settings string       `json:"settings,omitempty" doc:"A text that must be equal on all directors. Viewers see its beginning."`
	Problem  string       `json:"problem,omitempty" doc:"Why it cannot maintain the source. The verdict is then degraded."`
	Probe    []netip.Addr `json:"probe,omitempty" doc:"Addresses of the source to probe on the network. This takes 0.3 s."`
}

// SourceFeedback is what a director has observed about a source.
type SourceFeedback struct {
	Agreed        bool                    `json:"agreed" doc:"Whether every director receives reports with only these settings."`
	ClientLists   bool                    `json:"client_lists,omitempty" doc:"Whether all directors support the key clients of a service."`
	InUse         []netip.Addr            `json:"in_use,omitempty" doc:"The addresses of probe that other hosts answer for."`
	OtherServices []string                `json:"other_services,omitempty" doc:"The names that the specification and other sources use."`
	Outages       map[string]SourceOutage `json:"outages,omitempty" doc:"By name, the services that no real server is known to serve."`
}

// SourceOutage is why no real server is known to serve a service.
type SourceOutage struct {
	Code string `json:"code" doc:"checking, idle, failing or rejected."`
	Text string `json:"text,omitempty" doc:"For failing, the failure of one real server. For rejected, the error of the kernel."`
}

// Codes of a [SourceOutage].
const (
	OutageChecking = "checking" // the service is not in the kernel yet, or the first checks are not complete
	OutageIdle     = "idle"     // all real servers are drained, or have weight 0
	OutageFailing  = "failing"  // all others fail their checks
	OutageRejected = "rejected" // the kernel rejects the service
)
