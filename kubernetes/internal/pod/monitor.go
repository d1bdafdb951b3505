package pod

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// SummaryPath is where each pod serves its [Summary] to the others.
	SummaryPath = "/pod/summary"
	maxSummary  = 4 << 10
	// joinTimeout limits how long a new pod is not ready because it expects to become a voter.
	joinTimeout = 45 * time.Second
)

// status is what the director's container reports to the controller's.
type status struct {
	Known       bool // the record has been read
	Director    bool // this pod should run one
	Joining     bool
	NoAPIServer bool // the last pass has failed to read the record
	Voters      []string
	Nodes       map[string]Node
	Settings    string
	Problems    []problem
	Interval    time.Duration // between two passes of a spare
}

// readStatus returns the zero value until the director's container has reported.
func readStatus() *status {
	st := new(status)
	_ = readJSON(statusPath, st)
	return st
}

// ControllerSettings returns the content of kubernetes.yaml that is in force; "" if this pod needs no controller.
func ControllerSettings() string {
	if st := readStatus(); st.Director {
		return st.Settings
	}
	return ""
}

// Summary is the state of the directors, as one pod knows it.
type Summary struct {
	Director  bool `json:"director"`  // this pod runs one
	Active    bool `json:"active"`    // that director serves
	Serving   bool `json:"serving"`   // a director is active, and Outage is empty
	Redundant bool `json:"redundant"` // a director would serve after the loss of any one node
	Problems  int  `json:"problems"`  // with the values or this pod

	NoAPIServer bool `json:"no_api_server,omitzero"` // this pod cannot use it
	// Outage is why the active director serves no Service, whatever their pods do.
	Outage string `json:"outage,omitzero"`
}

// Monitor reports the state of the directors to Kubernetes.
type Monitor struct {
	director *director
	events   eventWriter
	node     string
	port     uint16
	started  time.Time
	summary  atomic.Pointer[Summary]
	wasReady atomic.Bool
}

// NewMonitor returns the monitor of this pod. It does not connect.
func NewMonitor(r Recorder, v *Values, log *slog.Logger) (*Monitor, error) {
	d, err := newDirector()
	m := &Monitor{director: d, events: eventWriter{recorder: r, values: v, log: log}, node: os.Getenv("NODE_NAME"), port: uint16(v.Port),
		started: time.Now()}
	m.summary.Store(new(Summary))
	return m, err
}

// Summary returns the last observation.
func (m *Monitor) Summary() Summary { return *m.summary.Load() }

// Run updates the summary and records events until ctx ends. outage returns the value of [plan.Plan].Outage in this pod.
func (m *Monitor) Run(ctx context.Context, outage func() string) {
	for interval := changeInterval; pause(ctx, interval); {
		st, c := readStatus(), new(clusterState)
		interval = max(st.Interval, followInterval)
		if st.Director {
			c, interval = m.director.state(ctx), followInterval
		}
		s, reports := m.summarize(ctx, st, c, outage())
		m.summary.Store(s)
		if reports {
			st.Problems = append(st.Problems, describe(st, c, s))
		}
		m.events.write(ctx, time.Now(), st)
	}
}

// summarize returns the state of the directors, and whether this pod must record it as an event.
func (m *Monitor) summarize(ctx context.Context, st *status, c *clusterState, outage string) (s *Summary, reports bool) {
	s = &Summary{Director: st.Director, Active: c.active(), Problems: len(st.Problems), NoAPIServer: st.NoAPIServer}
	if !s.Active && !c.hasLeader() {
		return s, st.Known && m.askVoters(ctx, st, s)
	}
	holder := c.Groups[0].Active
	i := slices.IndexFunc(st.Voters, func(node string) bool { return directorName(node) == holder })
	switch module := c.missingModule(holder); {
	case module != "":
		s.Outage = fmt.Sprintf("the active director, %s, lacks the kernel module %s: %s", holder, module, loadModules)
	case s.Active:
		s.Outage = outage
	case i >= 0:
		peer, _ := askPeer(ctx, st.Nodes[st.Voters[i]].Address, m.port) // behind a firewall, only that pod reports its outage
		s.Outage = peer.Outage
	}
	s.Serving = s.Outage == ""
	s.Redundant = s.Serving && c.redundant()
	return s, s.Active
}

// askVoters completes the summary of a pod that knows no active director, which may be due to a partition. It returns whether this pod
// must report an outage; the first voter that responds does.
func (m *Monitor) askVoters(ctx context.Context, st *status, s *Summary) (reports bool) {
	reports = true
	unknown := 0
	for _, node := range st.Voters {
		n := st.Nodes[node]
		if node == m.node || !n.Address.IsValid() {
			continue
		}
		switch peer, err := askPeer(ctx, n.Address, m.port); {
		case peer.Active:
			s.Serving, s.Redundant, s.Outage = peer.Serving, peer.Redundant, peer.Outage
			return false
		case err == nil:
			reports = reports && st.Director && m.node < node
		case n.Ready && !errors.Is(err, syscall.ECONNREFUSED):
			unknown++
		}
	}
	if unknown > 0 && !st.Director { // behind a firewall, a spare only knows the Nodes
		s.Serving, s.Redundant = 2*unknown >= len(st.Voters), unknown == len(st.Voters) && unknown > 1
		return false
	}
	return reports
}

var peers = http.Client{Timeout: connectTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// askPeer returns the summary of the pod on a node.
func askPeer(ctx context.Context, node netip.Addr, port uint16) (s Summary, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+netip.AddrPortFrom(node, port).String()+SummaryPath, nil)
	if err != nil {
		return s, err
	}
	resp, err := peers.Do(req)
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	err = json.NewDecoder(io.LimitReader(resp.Body, maxSummary)).Decode(&s)
	return s, err
}

// Ready returns why the next pod must not be replaced yet. director and controller return their problems.
//
// A pod stays ready once it has been. A rolling update deletes all pods that are not ready at once, so a brief loss of the majority or of
// the API server would otherwise restart all directors together.
func (m *Monitor) Ready(ctx context.Context, director func(context.Context) error, controller func() error) (err error) {
	switch st := readStatus(); {
	case m.wasReady.Load():
	case exists(crashedPath): // even if a spare has replaced it, or a faulty image would reach all nodes
		err = errors.New("the director has exited: see the log of its container")
	case len(st.Voters) == 0:
		err = errors.New("no node runs a director yet: see the events of the DaemonSet")
	case st.Joining && time.Since(m.started) < joinTimeout:
		err = errors.New("the director is joining the others")
	case st.Director:
		err = m.director.state(ctx).ready(st.Voters, m.Summary().Outage, director(ctx), controller())
	}
	m.wasReady.CompareAndSwap(false, err == nil)
	return err
}

// ready returns why a pod with a director is not ready. During an outage, the probe of the active director fails because it cannot hold the
// addresses, which a new pod would not change.
func (c *clusterState) ready(voters []string, outage string, director, controller error) error {
	if c.active() && outage != "" {
		director = nil
	}
	return cmp.Or(c.joined(voters), director, controller)
}

// joined returns an error unless some nodes are the voters in force, and this director has the connections of the active one.
func (c *clusterState) joined(voters []string) error {
	if !c.priorityMode() && !c.hasVoters(voters) {
		return fmt.Errorf("the voters in force are not %v yet: see drover status", voters)
	}
	if slices.ContainsFunc(c.Members, func(m memberState) bool { return m.Name == c.Node && m.Behind }) {
		return errors.New("the director does not have all connections yet")
	}
	return nil
}
