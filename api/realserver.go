package api

import (
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

// RealServer is the response of a real server's agent to GET /v1/status.
type RealServer struct {
	Version       string    `json:"version"`
	Started       time.Time `json:"started"`
	Name          string    `json:"name,omitempty"` // in the cluster
	SettingsError string    `json:"settings_error,omitempty"`
	gossip.Agent
	// Directors are the directors of the cluster, as seen by this host.
	Directors []NodeState `json:"directors,omitempty"`
	// Reported has the problems that the agent reports to them.
	Reported []gossip.Reported `json:"reported,omitempty"`
}

// NodeState is the state of a node of the cluster: alive, failed or left.
type NodeState struct {
	Name  string `json:"name"`
	State string `json:"state"`
}
