package pod

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/controller/spec/edit"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
)

const requestTimeout = 30 * time.Second

// Director is the director in this pod.
type Director struct {
	conn     *apiconn.Conn
	values   Values
	start    start
	wasReady atomic.Bool
}

// NewDirector reads the files of the pod. It does not connect.
func NewDirector(socket string) (*Director, error) {
	conn, err := apiconn.New([]string{socket}, "the director", apiconn.Credentials{})
	d := &Director{conn: conn}
	return d, errors.Join(err, readJSON(valuesPath, &d.values), readJSON(startPath, &d.start))
}

func (d *Director) get(ctx context.Context, path string, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return d.conn.Do(ctx, apiconn.Request{Method: http.MethodGet, Path: path}, out)
}

// Declare gives a source the addresses in the values of the chart. It changes nothing else in the specification.
func (d *Director) Declare(ctx context.Context, source string) error {
	ranges, err := parseRanges(d.values.Addresses)
	if err != nil {
		return fmt.Errorf("addresses: %w", err)
	}
	var current struct{ Content, Version string }
	if err := d.get(ctx, "/v1/spec", &current); err != nil {
		return err
	}
	changed := true
	next, err := edit.Apply([]byte(current.Content), func(s *spec.Spec) error {
		if declared := s.Source(source); declared != nil {
			changed, declared.Addresses = !slices.Equal(declared.Addresses, ranges), ranges
		} else {
			s.Sources = append(s.Sources, spec.Source{Name: source, Addresses: ranges, Group: spec.DefaultGroup})
		}
		return nil
	})
	if err != nil || !changed {
		return err
	}
	// Force lets a new range exclude addresses that Services have.
	body, err := json.Marshal(admin.Change{Content: string(next.Text), What: "addresses of the Helm chart", Force: true,
		IfVersion: cmp.Or(current.Version, admin.NoVersion)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return d.conn.Do(ctx, apiconn.Request{Method: http.MethodPut, Path: "/v1/spec", Body: body, Change: true}, nil)
}

// Ready returns why the next pod must not be replaced yet. check returns the first problem of the director or the controller.
//
// A pod stays ready once it has been. A rolling update deletes all pods that are not ready at once, so a brief loss of the majority or of
// the API server would otherwise restart all directors together.
func (d *Director) Ready(ctx context.Context, check func(context.Context) error) error {
	if d.wasReady.Load() {
		return nil
	}
	if d.start.Leaving && d.values.priorityMode() { // its director does not run
		return nil
	}
	c, err := d.cluster(ctx)
	if err == nil && !d.start.Leaving {
		err = cmp.Or(c.joined(&d.values), check(ctx))
	}
	d.wasReady.CompareAndSwap(false, err == nil)
	return err
}

// awaitRestart waits while other voters restart. After an error, a restart is still better than an outdated file.
func (d *Director) awaitRestart(ctx context.Context) {
	poll(ctx, stepTimeout, func(ctx context.Context) bool {
		var turn struct {
			WaitsFor []string `json:"waits_for"`
		}
		request := apiconn.Request{Method: http.MethodPost, Path: "/v1/restart?drained_members=true"}
		return d.conn.Do(ctx, request, &turn) != nil || len(turn.WaitsFor) == 0
	})
}

// clusterState has the fields of /v1/cluster that pods need.
type clusterState struct {
	Node    string
	Groups  []groupState
	Members []memberState
}

type groupState struct {
	Active       string
	Voters       []string
	FormerVoters []string `json:"former_voters"`
}

type memberState struct {
	Name, State string
	Behind      bool
}

func (d *Director) cluster(ctx context.Context) (*clusterState, error) {
	c := new(clusterState)
	return c, d.get(ctx, "/v1/cluster?tables=false", c)
}

func (c *clusterState) hasActive() bool {
	return !slices.ContainsFunc(c.Groups, func(g groupState) bool { return g.Active == "" })
}

// hasOthersThan reports whether a live member is not one of some directors.
func (c *clusterState) hasOthersThan(directors []string) bool {
	return slices.ContainsFunc(c.Members, func(m memberState) bool { return m.State == "alive" && !slices.Contains(directors, m.Name) })
}

// joined returns an error unless the nodes in the values are the voters in force, and this director has the connections of the active one.
func (c *clusterState) joined(v *Values) error {
	for _, g := range c.Groups {
		if want := v.directors(); !v.priorityMode() && (!slices.Equal(g.Voters, want) || len(g.FormerVoters) > 0) {
			return fmt.Errorf("the voters in force are not %v yet: see drover status", want)
		}
	}
	if slices.ContainsFunc(c.Members, func(m memberState) bool { return m.Name == c.Node && m.Behind }) {
		return errors.New("the director does not have all connections yet")
	}
	return nil
}
