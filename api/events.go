package api

import "github.com/drover-lb/drover/internal/admin"

// ClusterEvents has the events of all directors.
type ClusterEvents struct {
	Events []NodeEvent `json:"events"` // oldest first, by the clocks of their directors
	// Missing has the reasons why the events of some directors are not included, by name.
	Missing map[string]string `json:"missing,omitempty"`
	// Next is the parameter after for the events that follow.
	Next string `json:"next"`
}

// NodeEvent is an event with the director that recorded it.
type NodeEvent struct {
	Node string `json:"node,omitempty"`
	admin.Event
}
