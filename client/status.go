package client

import (
	"context"
	"net/http"
	"time"
)

// Status is the verdict of a director on its cluster.
type Status struct {
	_ extensible
	// State is healthy, degraded (clients are served, but a part has failed), critical (some clients are not served) or unknown.
	State   string `json:"state"`
	Summary string `json:"summary"` // the most severe problems, for people; "" if there are none
	// Problems has the most severe problem first. A healthy cluster can have notices.
	Problems []Problem `json:"problems,omitempty"`
}

// Problem is a fault of the cluster. docs/reference/problems.md lists the codes; the wording of texts may change.
type Problem struct {
	_        extensible
	Code     string    `json:"code"`
	Severity string    `json:"severity"` // critical, degraded or notice
	Text     string    `json:"text"`
	Cause    string    `json:"cause,omitempty"`
	Fix      string    `json:"fix,omitempty"`
	Since    time.Time `json:"since,omitzero"`

	// The affected objects, if any.
	VIP     string `json:"vip,omitempty"`
	Node    string `json:"node,omitempty"`
	Service string `json:"service,omitempty"`
	Pool    string `json:"pool,omitempty"`
	Server  string `json:"server,omitempty"`
}

// Status returns the verdict. It needs the role viewer, operator or admin.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	var v Status
	if err := c.do(ctx, http.MethodGet, "/v1/verdict", false, nil, &v); err != nil {
		return nil, err
	}
	return &v, nil
}

// Service is a virtual service.
type Service struct {
	_        extensible
	Name     string   `json:"name"`
	Endpoint string   `json:"service"` // such as "TCP 192.0.2.10:80"
	State    string   `json:"state"`   // "in" if it gets new connections
	Servers  []Server `json:"servers"`
}

// Server is a real server of a service.
type Server struct {
	_       extensible
	Name    string `json:"name"`
	Address string `json:"server"` // with the port
	State   string `json:"state"`  // in, draining, drained or out
}

// Services returns the state of the services, or of a standalone distributor's pools. A deployer only gets its own.
func (c *Client) Services(ctx context.Context) ([]Service, error) {
	out, err := c.list(ctx)
	return out.Services, err
}

// Pools returns the state of the pools of a cluster's distributors. A deployer only gets its own.
func (c *Client) Pools(ctx context.Context) ([]Service, error) {
	out, err := c.list(ctx)
	return out.Pools, err
}

type serviceList struct {
	Services []Service `json:"services"`
	Pools    []Service `json:"pools"`
}

func (c *Client) list(ctx context.Context) (out serviceList, err error) {
	err = c.do(ctx, http.MethodGet, "/v1/services", false, nil, &out)
	return out, err
}
