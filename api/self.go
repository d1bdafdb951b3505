package api

import (
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
)

// SelfCall is a request of an agent to a director. It only concerns the host of the sender.
const SelfCall = gossip.Call[SelfRequest, SelfResponse](gossip.KindSelf)

// SelfRequest has at most one field. Without any, it requests the services and pools that have the host.
type SelfRequest struct {
	Drain    *admin.Drain       `json:"drain,omitempty"`
	Progress *admin.DrainTarget `json:"progress,omitempty"`
}

// SelfResponse has the result of a [SelfRequest], or an error with its HTTP status.
type SelfResponse struct {
	Services *Services            `json:"services,omitempty"`
	Changed  *admin.Changed       `json:"changed,omitempty"`
	Progress *admin.DrainProgress `json:"progress,omitempty"`
	Error    *admin.Error         `json:"error,omitempty"`
	Status   int                  `json:"status,omitempty"`
}
