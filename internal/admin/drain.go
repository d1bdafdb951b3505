package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// Limits of a [Drain].
const (
	MaxDeadline = 7 * 24 * time.Hour
	MaxWeight   = 65535
)

// What happens to a real server at the end of its drain.
const (
	ThenKeep   = "keep"
	ThenRemove = "remove"
)

// Operations of drains, as in [Daemon.Operations]. Those with a dot are options of a route.
const (
	OpDrain      = "drainServer"
	OpUndrain    = "undrainServer"
	OpThenRemove = OpDrain + ".then_remove"
	OpIfVersion  = OpDrain + ".if_version" // also of an undrain
	OpWeight     = OpUndrain + ".weight"
)

// States of a drain.
const (
	In       = "in" // no drain is in force
	Draining = "draining"
	Drained  = "drained"
	Expired  = "expired" // past its deadline with connections left
)

// DrainTarget selects real servers, like the same fields of [ServerDrain].
type DrainTarget struct{ Server, Service string }

// Validate returns an [*Error] if the target has no server.
func (t DrainTarget) Validate() error {
	if t.Server == "" {
		return Refuse(http.StatusBadRequest, "server is required: the name or the address of a real server")
	}
	return nil
}

// Query returns the target as the query of GET /v1/servers/drain.
func (t DrainTarget) Query() string {
	return url.Values{"service": {t.Service}, "server": {t.Server}}.Encode()
}

// ServerDrain is the body of POST /v1/servers/drain and POST /v1/servers/undrain.
type ServerDrain struct {
	Server  string `json:"server" doc:"The name of the real server, its address, or its address and port." required:"true"`
	Service string `json:"service,omitempty" doc:"Only in this service. Default: in all services, and in the pools of distributors."`

	Deadline *float64 `json:"deadline_seconds,omitempty" doc:"For a drain; 0 for none. Default: as in the service." range:"0..604800"`
	Then     string   `json:"then,omitempty" doc:"What happens at the end of a drain. Default: as in the service." enum:",keep,remove"`
	Weight   uint32   `json:"weight,omitempty" doc:"The new weight after an undrain. Default: the weight before the drain." range:"0..65535"`

	IfVersion   string `json:"if_version,omitempty" doc:"Fail with 409 unless this version of the specification is in force."`
	DryRun      bool   `json:"dry_run,omitempty" doc:"Only return the effects."`
	AllowOutage bool   `json:"allow_outage,omitempty" doc:"Override min_servers."`
	AllowAbsent bool   `json:"allow_absent,omitempty" doc:"With service: server names a member that has yet to join its pool."`
	Who         string `json:"who,omitempty" doc:"Ignored over HTTPS, where the history records the authenticated user."`
	What        string `json:"what,omitempty" doc:"The message for the history."`
}

// Target returns the real servers of the request.
func (d *ServerDrain) Target() DrainTarget { return DrainTarget{Server: d.Server, Service: d.Service} }

// Drain starts or ends a drain.
type Drain struct {
	ServerDrain
	End bool `json:"end,omitempty"`
}

// Path returns the path of the request's route.
func (d *Drain) Path() string {
	if d.End {
		return "/v1/servers/undrain"
	}
	return "/v1/servers/drain"
}

// Validate returns an [*Error] unless the request is valid for any daemon that has its [Drain.Operations].
func (d *Drain) Validate() error {
	switch {
	case d.End && (d.Deadline != nil || d.Then != "") || !d.End && d.Weight != 0:
		return Refuse(http.StatusBadRequest, "deadline_seconds and then only apply to a drain, and weight only to an undrain")
	case d.Deadline != nil && (*d.Deadline < 0 || *d.Deadline > MaxDeadline.Seconds()):
		return Refuse(http.StatusBadRequest, "deadline_seconds (%v) must be between 0 (none) and %.0f", *d.Deadline, MaxDeadline.Seconds())
	case d.Then != "" && d.Then != ThenKeep && d.Then != ThenRemove:
		return Refuse(http.StatusBadRequest, "then (%q) must be %s or %s", d.Then, ThenKeep, ThenRemove)
	case d.AllowAbsent && (d.End || d.Service == ""):
		return Refuse(http.StatusBadRequest, "allow_absent only applies to a drain in one service")
	case d.Weight > MaxWeight:
		return Refuse(http.StatusBadRequest, "weight (%d) must be between 1 and %d", d.Weight, MaxWeight)
	}
	return d.Target().Validate()
}

// Operations returns the operations that a daemon must support for the request.
func (d *Drain) Operations() []string {
	out := []string{OpDrain}
	if d.End {
		out[0] = OpUndrain
	}
	if d.Then == ThenRemove {
		out = append(out, OpThenRemove)
	}
	if d.IfVersion != "" {
		out = append(out, OpIfVersion)
	}
	if d.Weight != 0 {
		out = append(out, OpWeight)
	}
	return out
}

// DeadlineDuration returns the deadline of a valid request, and whether it has set one.
func (d *Drain) DeadlineDuration() (_ time.Duration, set bool) {
	if d.Deadline == nil {
		return 0, false
	}
	return time.Duration(*d.Deadline * float64(time.Second)).Round(time.Millisecond), true
}

// DrainProgress is the state of a real server's drain in all services and distributors that it applies to.
type DrainProgress struct {
	State     string `json:"state" doc:"draining, drained, expired (past the deadline with connections left), or in: no drain is in force."`
	Text      string `json:"text" doc:"The progress in each service, for people."`
	InService bool   `json:"in_service,omitempty" doc:"No drain is in force, and the server gets new connections wherever it is listed."`
}

// DrainPoll is the interval at which clients query the progress of a drain: that at which a director counts the connections.
const DrainPoll = 500 * time.Millisecond

// Errors of [AwaitDrain].
var (
	ErrDrainExpired = errors.New("the deadline has passed with connections left")
	ErrNoDrain      = errors.New("the server is not being drained: its drain has been ended, or was never started")
)

// AwaitDrain polls fetch until a real server is drained or, with end, back in service. It returns the first error of fetch, and the cause
// of ctx if that ends first.
func AwaitDrain(ctx context.Context, end bool, fetch func() (*DrainProgress, error)) error {
	const patience = 10 // polls; the responding director may not have applied the drain yet
	for missing := 0; ; {
		p, err := fetch()
		switch {
		case err != nil:
			return err
		case end && p.InService, !end && p.State == Drained:
			return nil
		case end:
		case p.State == Expired:
			return ErrDrainExpired
		case p.State == In && missing == patience:
			return ErrNoDrain
		case p.State == In:
			missing++
		}
		select {
		case <-time.After(DrainPoll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
