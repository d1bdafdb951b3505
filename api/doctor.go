package api

import (
	"context"
	"net/url"
)

// Examination is the result of drover doctor on one host.
type Examination struct {
	Findings []Finding `json:"findings"`
	Missed   []string  `json:"not_looked_at,omitempty"` // what could not be checked
}

// Finding is a problem of a host, as in package doctor.
type Finding struct {
	ID      string `json:"id"`
	What    string `json:"what"`
	Breaks  string `json:"breaks"`
	Host    string `json:"host,omitempty"` // run Command on this host; "": the examined one
	Command string `json:"command"`
	Safe    bool   `json:"safe"` // drover doctor --fix can fix it
	Lasting string `json:"lasting,omitempty"`

	HurtsClients bool `json:"hurts_clients"`
}

// Examine has a director examine the host of a node.
func (c *Client) Examine(ctx context.Context, node string) (*Examination, error) {
	return get[Examination](ctx, c, "/v1/doctor?"+url.Values{"node": {node}}.Encode())
}
