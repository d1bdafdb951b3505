package admin

import "slices"

// Kinds of daemons.
const (
	Director    = "director"
	Distributor = "distributor"
	Agent       = "agent"
)

// Daemon is the response to GET /v1/daemon.
type Daemon struct {
	Kind       string   `json:"kind" doc:"director, distributor or agent."`
	Version    string   `json:"version"`
	Operations []string `json:"operations" doc:"The operationId of each route, and the options that not every daemon supports."`
}

// Supports reports whether the daemon has an operation.
func (d *Daemon) Supports(operation string) bool { return slices.Contains(d.Operations, operation) }

// DirectorSocket is the path of a director's socket unless its file specifies another one.
const DirectorSocket = "/run/drover/director.sock"
