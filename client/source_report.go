package client

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/drover-lb/drover/internal/admin"
)

// SourceReport is a sign of life from the program that writes a source. All fields are optional.
type SourceReport struct {
	_        extensible
	Program  string       // its name, for messages
	Settings string       // a text that must be equal on all directors, without secrets
	Problem  string       // why it cannot maintain the source; the verdict is then degraded
	Probe    []netip.Addr // addresses of the source to probe on the network, which takes 0.3 s
}

// SourceFeedback is what a director has observed about a source.
type SourceFeedback struct {
	_             extensible
	Agreed        bool                    `json:"agreed"`         // every director receives reports with only these settings
	ClientLists   bool                    `json:"client_lists"`   // all directors support the key clients of a service
	InUse         []netip.Addr            `json:"in_use"`         // the probed addresses that other hosts answer for
	OtherServices []string                `json:"other_services"` // the names that the specification and other sources use
	Outages       map[string]SourceOutage `json:"outages"`        // by name, the services that no real server is known to serve
}

// SourceOutage is why no real server is known to serve a service.
type SourceOutage struct {
	_    extensible
	Code string `json:"code"`
	Text string `json:"text"` // for OutageFailing, the failure of one real server; for OutageRejected, the error of the kernel
}

// Codes of a [SourceOutage].
const (
	OutageChecking = admin.OutageChecking // the service is not in the kernel yet, or the first checks are not complete
	OutageIdle     = admin.OutageIdle     // all real servers are drained, or have weight 0
	OutageFailing  = admin.OutageFailing  // all others fail their checks
	OutageRejected = admin.OutageRejected // the kernel rejects the service
)

// ReportSource reports to the responding director that the program of a source runs.
func (c *Client) ReportSource(ctx context.Context, name string, r SourceReport) (*SourceFeedback, error) {
	in, out := admin.SourceReport{Program: r.Program, Settings: r.Settings, Problem: r.Problem, Probe: r.Probe}, new(SourceFeedback)
	if err := c.do(ctx, http.MethodPost, "/v1/sources/"+url.PathEscape(name)+"/report", false, in, out); err != nil {
		return nil, err
	}
	return out, nil
}
