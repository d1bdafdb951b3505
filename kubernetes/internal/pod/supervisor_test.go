package pod

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/filetest"
)

// installation is an API server, and the directors of its pods as seen through their sockets.
type installation struct {
	mu      sync.Mutex // guards everything below
	values  Values
	data    map[string][]byte
	running []string // nodes with a live director
	steps   []string
}

func (x *installation) locked(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f()
}

func (x *installation) Secret(context.Context, string, string) (s *Secret, _ error) {
	x.locked(func() { s = &Secret{Data: maps.Clone(x.data), ResourceVersion: string(x.data[recordKey])} })
	return s, nil
}

func (x *installation) SetSecret(_ context.Context, _, _ string, s *Secret) (err error) {
	x.locked(func() {
		if s.ResourceVersion == string(x.data[recordKey]) {
			x.data = s.Data
		} else {
			err = ErrConflict
		}
	})
	return err
}

func (x *installation) Values(context.Context, string, string) ([]byte, error) {
	return marshal(x.values), nil
}

func (x *installation) UsedAddresses(context.Context) (map[netip.Addr]bool, error) { return nil, nil }

func (x *installation) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	c := clusterState{Groups: []groupState{{Active: "a"}}}
	x.locked(func() {
		for _, node := range x.running {
			c.Members = append(c.Members, memberState{Name: node, State: "alive"})
		}
	})
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(c)
}

// startPod registers a node, and returns the supervisor of its director.
func (x *installation) startPod(t *testing.T, node, socket string) *supervisor {
	v := x.values
	files, err := register(t.Context(), x, &v, node, nil, testSite())
	conn, connErr := apiconn.New([]string{socket}, "the director", apiconn.Credentials{})
	s := &supervisor{cluster: x, director: &Director{conn: conn, values: v}, node: node, log: slog.New(slog.DiscardHandler),
		path: filepath.Join(filepath.Dir(socket), node)}
	if err != nil || connErr != nil || os.WriteFile(s.path, files[directorPath], 0o600) != nil {
		t.Errorf("%s: %v, %v", node, err, connErr)
	}
	x.locked(func() { x.running, x.steps = append(x.running, node), append(x.steps, "start:"+node) })
	s.restart = func(_ context.Context, stop syscall.Signal) {
		x.locked(func() {
			x.steps = append(x.steps, fmt.Sprintf("%s:%s", stop, node))
			if stop == syscall.SIGTERM {
				x.running = slices.DeleteFunc(x.running, func(name string) bool { return name == node })
			}
		})
	}
	return s
}

func TestRunningDirectorsFollowTheValues(t *testing.T) {
	for _, row := range []struct {
		name, before, dead, after, lease string
		want                             string
	}{
		{"no change", "a b", "", "a b", "1s", ""},
		{"another lease", "a", "", "a", "2s", "killed:a"},
		{"a dead node of two", "a b", "b", "a c", "1s", "killed:a start:c"},
		{"a live node of two", "a b", "", "a c", "1s", "terminated:b killed:a start:c"},
		{"a dead node of three", "a b c", "b c", "a b d", "1s", "killed:a"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			x := &installation{data: map[string][]byte{}, values: Values{Addresses: []string{"10.0.0.16/28"}, Nodes: strings.Fields(row.before),
				Lease: "1s"}}
			socket := filepath.Join(t.TempDir(), "s")
			l, err := net.Listen("unix", socket)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = l.Close() }()
			go func() { _ = http.Serve(l, x) }()
			var live []*supervisor
			for _, node := range x.values.Nodes {
				if s := x.startPod(t, node, socket); !strings.Contains(row.dead, node) {
					live = append(live, s)
				}
			}
			x.running = slices.DeleteFunc(x.running, func(node string) bool { return strings.Contains(row.dead, node) })
			x.steps, x.values.Nodes, x.values.Lease = nil, strings.Fields(row.after), row.lease
			var pods sync.WaitGroup
			for _, node := range x.values.Nodes {
				if !strings.Contains(row.before, node) {
					pods.Go(func() { x.startPod(t, node, socket) })
				}
			}
			for _, s := range live {
				pods.Go(func() {
					if !poll(t.Context(), stepTimeout, func(ctx context.Context) bool { return s.follow(ctx) == nil }) {
						t.Errorf("%s: %v", s.node, s.follow(t.Context()))
					}
				})
			}
			pods.Wait()
			if !x.values.priorityMode() { // new directors may start at any time
				x.steps = slices.DeleteFunc(x.steps, func(step string) bool { return strings.HasPrefix(step, "start:") })
			}
			if got := strings.Join(x.steps, " "); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

func TestInvalidValuesStopNoDirector(t *testing.T) {
	for _, row := range []struct{ name, nodes, lease, want string }{
		{"a lease without a unit", "a b c", "2", "lease"},
		{"a lease that is too short", "a b c", "1ms", "lease"},
		{"a node is removed at the same time", "b c", "2", "lease"},
		{"a node is listed twice", "a b b", "1s", "voters"},
		{"no nodes", "", "1s", "nodes"},
	} {
		t.Run(row.name, func(t *testing.T) {
			x := &installation{data: map[string][]byte{},
				values: Values{Addresses: []string{"10.0.0.16/28"}, Nodes: []string{"a", "b", "c"}, Lease: "1s"}}
			socket := filepath.Join(t.TempDir(), "s")
			s := x.startPod(t, "a", socket)
			x.startPod(t, "b", socket)
			x.startPod(t, "c", socket)
			before := filetest.Read(t, s.path)
			s.restart = func(context.Context, syscall.Signal) { t.Fatal("the director was stopped") }
			x.values.Nodes, x.values.Lease = strings.Fields(row.nodes), row.lease
			if err := s.follow(t.Context()); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want an error about %s", err, row.want)
			}
			if after := filetest.Read(t, s.path); after != before {
				t.Errorf("the file has changed to %s", after)
			}
		})
	}
}

func TestNewPodsWaitUntilTheyHaveJoined(t *testing.T) {
	for _, row := range []struct {
		name, nodes, voters, former string
		behind, ready               bool
	}{
		{"a voter", "a b d", "a b d", "", false, true},
		{"not yet a voter", "a b d", "a b c", "", false, false},
		{"during the change", "a b d", "a b d", "a b c", false, false},
		{"without the connections", "a b d", "a b d", "", true, false},
		{"mode priority has no voters", "a d", "", "", false, true},
	} {
		c := clusterState{Node: "d", Groups: []groupState{{Voters: strings.Fields(row.voters), FormerVoters: strings.Fields(row.former)}},
			Members: []memberState{{Name: "d", Behind: row.behind}}}
		if err := c.joined(&Values{Nodes: strings.Fields(row.nodes)}); (err == nil) != row.ready {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}
