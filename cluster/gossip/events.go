package gossip

// EventsRequest selects the events with a number above After.
type EventsRequest struct {
	After uint64 `json:"after"`
}
