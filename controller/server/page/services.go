package page

import (
	"time"

	"github.com/drover-lb/drover/api"
)

// serviceList is an [api.Services] with only those fields of the real servers that the page shows, because it is encoded and sent every
// few seconds.
type serviceList struct {
	When     time.Time `json:"when"`
	Counted  []string  `json:"counted,omitempty"`
	Services []service `json:"services"`
}

type service struct {
	api.Service
	Servers []server `json:"servers"`
}

// server has the same keys as [api.Server].
type server struct {
	Name      string        `json:"name"`
	Server    string        `json:"server"`
	Weight    uint32        `json:"weight"`
	Drain     *api.Drain    `json:"drain,omitempty"`
	State     string        `json:"state"`
	Since     *time.Time    `json:"since,omitempty"`
	Reasons   []api.Reason  `json:"reasons,omitempty"`
	Condition api.Condition `json:"condition"`
	Health    string        `json:"health,omitempty"`
	Failure   string        `json:"failure,omitempty"`
	Counts    struct {
		Active   uint64 `json:"active"`
		Inactive uint64 `json:"inactive"`
	} `json:"counts"`
	Traffic struct {
		Connections uint64 `json:"connections"`
	} `json:"traffic"`
	LastCheck *lastCheck `json:"last_check,omitempty"`
}

type lastCheck struct {
	Type     string    `json:"type"`
	Reply    string    `json:"reply,omitempty"`
	When     time.Time `json:"when"`
	Took     float64   `json:"took_seconds"`
	Error    string    `json:"error,omitempty"`
	Failures int       `json:"times_down"`
}

// listOf converts a stream of services.
func listOf(head *api.Services, each func(func(*api.Service)), err error) (*serviceList, error) {
	if err != nil {
		return nil, err
	}
	out := &serviceList{When: head.When, Counted: head.Counted, Services: []service{}}
	each(func(svc *api.Service) {
		s := service{Service: *svc, Servers: make([]server, len(svc.Servers))}
		s.Service.Servers = nil
		for i := range svc.Servers {
			s.Servers[i] = serverOf(&svc.Servers[i])
		}
		out.Services = append(out.Services, s)
	})
	return out, nil
}

func serverOf(d *api.Server) server {
	out := server{Name: d.Name, Server: d.Server, Weight: d.Weight, Drain: d.Drain, State: d.State, Since: d.Since, Reasons: d.Reasons,
		Condition: d.Condition, Health: d.Health, Failure: d.Failure}
	out.Counts.Active, out.Counts.Inactive, out.Traffic.Connections = d.Counts.Active, d.Counts.Inactive, d.Traffic.Connections
	if c := d.LastCheck; c != nil {
		out.LastCheck = &lastCheck{Type: c.Type, Reply: c.Reply, When: c.When, Took: c.Took, Error: c.Error, Failures: c.Failures}
	}
	return out
}
