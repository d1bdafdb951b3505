package gossip

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

var quiet = slog.New(slog.DiscardHandler)

// options returns the options of a director that is the only voter.
func options(t *testing.T) *clusterconf.Options {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	clustertest.WriteKey(t, path)
	self := netip.MustParseAddrPort("127.0.0.1:0")
	return &clusterconf.Options{Name: "d1", Address: self, Label: "test", KeyFile: path, Voters: []clusterconf.Voter{{Name: "d1", Address: self, Director: true}},
		Groups: []string{"default"}, Mode: clusterconf.Lease, Lease: clusterconf.MinLease, Priority: clusterconf.DefaultPriority, PreemptDelay: -1}
}

func TestNewNodeComplains(t *testing.T) {
	for name, spoil := range map[string]func(*clusterconf.Options){
		"no such file": func(o *clusterconf.Options) { o.KeyFile += ".absent" },
		"others":       func(o *clusterconf.Options) { os.Chmod(o.KeyFile, 0o644) },
		"name":         func(o *clusterconf.Options) { o.Name = "" },
	} {
		o := options(t)
		spoil(o)
		if n, err := NewNode(o, cluster.Director, quiet, prometheus.NewRegistry()); n != nil || err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v, %v", name, n, err)
		}
	}
}

// A keeper that is the only voter elects itself, in an epoch above what is known, and in the mode of the file.
func TestNewKeeper(t *testing.T) {
	for _, tc := range []struct {
		mode  clusterconf.Mode
		want  election.Mode
		known uint64
	}{
		{clusterconf.Lease, election.LeaseMode, 0},
		{clusterconf.Lease, election.LeaseMode, 1 << 60},
		{clusterconf.Priority, election.PriorityMode, 0},
	} {
		o := options(t)
		o.Mode = tc.mode
		n, err := NewNode(o, cluster.Director, quiet, prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		roles := make(chan election.RoleChange, 10)
		k, err := NewKeeper(o, n, true, tc.known, "", quiet, lease.Options{})
		if err != nil {
			t.Fatal(err)
		}
		stop := runtest.Start(t, func(ctx context.Context) error { return k.Run(ctx, roleRecorder{roles: roles}) })
		if err := k.SetEligible(t.Context(), "default", true, ""); err != nil {
			t.Fatal(err)
		}
		least := max(tc.known, uint64(time.Since(firstEpoch)/time.Second)-10)
		select {
		case r := <-roles:
			if r.Role != election.Active || r.Epoch <= least || !k.Leased("default") {
				t.Errorf("%s: %+v, want an epoch above %d", tc.mode, r, least)
			}
		case <-time.After(10 * time.Second):
			t.Errorf("%s: not active", tc.mode)
		}
		if st, err := k.Status(t.Context(), "default"); err != nil || st.Mode != tc.want {
			t.Errorf("%s: %+v, %v", tc.mode, st, err)
		}
		stop()
	}
}

// A witness has a keeper too, and the limits of the election apply.
func TestNewKeeperComplains(t *testing.T) {
	o := options(t)
	n, err := NewNode(o, cluster.Witness, quiet, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := NewKeeper(o, n, false, 0, "", quiet, lease.Options{}); err != nil {
		t.Error(err)
	}
	o.Lease = time.Millisecond
	if _, err := NewKeeper(o, n, false, 0, "", quiet, lease.Options{}); err == nil || !strings.Contains(err.Error(), "100ms") {
		t.Errorf("a lease that is too short: %v", err)
	}
}

func TestPreemptDelay(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{-1: -1, 0: minPreemptDelay, time.Minute: time.Minute} {
		if got := preemptDelay(&clusterconf.Options{PreemptDelay: configured}); got != want {
			t.Errorf("%s: got %s, want %s", configured, got, want)
		}
	}
}

type roleRecorder struct {
	lease.Unobserved
	roles chan<- election.RoleChange
}

func (r roleRecorder) Role(c election.RoleChange) { r.roles <- c }
