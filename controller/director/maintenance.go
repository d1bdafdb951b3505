package director

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/controller/director/internal/peers"
	"github.com/drover-lb/drover/controller/director/internal/store"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

// minSuccessorWait is the minimum time that a director in maintenance waits for another one to become active.
const minSuccessorWait = time.Second

// maintenanceFile, in the data directory, exists while maintenance lasts through restarts.
const maintenanceFile = "maintenance"

// storedMaintenance is whether a director is in maintenance after its next start.
type storedMaintenance struct {
	path     string // "" if that cannot be stored
	persists atomic.Bool
}

// readMaintenance returns the stored state, and reports a maintenance that continues.
func readMaintenance(o *clusterconf.Options, dataDir string, events events) *storedMaintenance {
	if dataDir == "" || o.Standalone {
		return new(storedMaintenance)
	}
	m := &storedMaintenance{path: filepath.Join(dataDir, maintenanceFile)}
	if _, err := os.Stat(m.path); err == nil {
		m.persists.Store(true)
		events.add(slog.LevelInfo, notifyconf.Maintenance, "maintenance is still on, until drover maintenance off")
	}
	return m
}

func (m *storedMaintenance) persist(on bool) (err error) {
	switch {
	case on == m.persists.Load():
		return nil
	case m.path == "":
		return errors.New("this director has no data directory")
	case on:
		err = atomicfile.Replace(m.path, nil)
	default:
		err = os.Remove(m.path)
		if err == nil {
			err = atomicfile.SyncDir(filepath.Dir(m.path))
		} else if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	_, missing := os.Stat(m.path) // the file may have changed even after an error
	m.persists.Store(missing == nil)
	return err
}

// Maintenance starts and ends the maintenance of this director.
type Maintenance struct {
	stored      *storedMaintenance
	peers       *peers.Peers
	store       *store.Store
	eligibility *Eligibility
	roles       *Roles
}

// Persists reports whether this director is in maintenance after its next start.
func (m *Maintenance) Persists() bool { return m.stored.persists.Load() }

// Persist stores whether this director is in maintenance after its next start.
func (m *Maintenance) Persist(on bool) error { return m.stored.persist(on) }

// Set starts or ends maintenance. At the start, this director hands over its groups and no longer takes part in the election,
// even if no other director can serve them.
func (m *Maintenance) Set(on bool) {
	if on {
		m.roles.Offer(context.Background())
	}
	m.eligibility.setMaintenance(on)
}

// Enter starts maintenance unless no other director could serve a group; in that case it returns an error and changes nothing.
func (m *Maintenance) Enter(ctx context.Context) error {
	if m.eligibility.Maintenance() {
		return nil
	}
	served, needed, err := m.roles.served(ctx, m.vipGroups())
	if err != nil {
		return err
	}
	for _, g := range needed {
		if reason := m.peers.NoSuccessor(g); reason != "" {
			return lastDirector(reason)
		}
	}
	m.Set(true)
	// Another director may have entered maintenance at the same moment.
	for _, g := range served {
		if err := m.roles.awaitOther(ctx, g); err != nil {
			m.Set(false)
			m.roles.reclaim(context.WithoutCancel(ctx), needed)
			return lastDirector(err.Error())
		}
	}
	return nil
}

// reclaim ends the pause after a step-down for those groups that no other director can take.
func (r *Roles) reclaim(ctx context.Context, groups []string) {
	for _, g := range groups {
		if r.peers.NoSuccessor(g) != "" {
			_ = r.election.Promote(ctx, g, false) // it only fails when the election has ended
		}
	}
}

func lastDirector(why string) error {
	return fmt.Errorf("%s; to enter maintenance although the VIPs are not served then: drover maintenance --force on", why)
}

// vipGroups lists the groups that have VIPs.
func (m *Maintenance) vipGroups() map[string]bool {
	f, _ := m.store.InForce()
	out := make(map[string]bool)
	for i := range f.Spec.VIPs {
		if v := &f.Spec.VIPs[i]; !v.IsAnycast() {
			out[v.Group] = true
		}
	}
	return out
}

// served returns the groups that a director serves, or that this one would serve if it were elected now. needed contains those of them that
// no other director can serve.
func (r *Roles) served(ctx context.Context, groups map[string]bool) (served, needed []string, err error) {
	for _, g := range r.o.Groups {
		st, err := r.election.Status(ctx, g)
		if err != nil {
			return nil, nil, err
		}
		if !groups[g] || st.Holder == "" && !st.Eligible {
			continue
		}
		served = append(served, g)
		if st.Holder == "" || st.Holder == r.o.Name {
			needed = append(needed, g)
		}
	}
	return served, needed, nil
}

// awaitOther waits until another director is active for a group, or none can become active.
func (r *Roles) awaitOther(ctx context.Context, group string) error {
	wait := max(minSuccessorWait, 4*r.o.Lease) + r.moveTime()
	ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("no other director has taken group %s within %s", group, wait))
	defer cancel()
	for {
		st, err := r.election.Status(ctx, group)
		if err == nil && st.Role == election.Standby && st.Holder != "" && st.Holder != r.o.Name {
			return nil
		}
		if reason := r.peers.NoSuccessor(group); reason != "" {
			return errors.New(reason)
		}
		if !wakeup.Sleep(ctx, 10*time.Millisecond) { // the election does not report role changes of other directors
			return context.Cause(ctx)
		}
	}
}
