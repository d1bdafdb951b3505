package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// diskTimeout limits how long a stalled disk delays the start or the stop of the agent.
	diskTimeout = 3 * time.Second
	// saveInterval is how often a failed write is repeated, and a new cluster key is noticed.
	saveInterval = 5 * time.Second
	// maxSavedSize limits the file, in bytes.
	maxSavedSize = 1 << 20
)

// savedVIPs has the VIPs that the directors have last announced to an agent.
type savedVIPs struct {
	Owner    vipOwner     `json:"owner"`
	VIPs     []netip.Addr `json:"vips"`
	Director bool         `json:"director,omitempty"` // the host is a director, too
}

// vipOwner identifies an agent and its cluster.
type vipOwner struct {
	Name  string   `json:"name"`
	Pools []string `json:"pools"`
	Label string   `json:"label"`
	Keys  []string `json:"key_fingerprints"`
	Peers []string `json:"peers"`
}

func ownerOf(c *agentconf.Config) (vipOwner, error) {
	o := vipOwner{Name: c.Cluster.Name, Pools: slices.Sorted(slices.Values(c.AllPools())), Label: c.Cluster.Label}
	for _, v := range c.Cluster.Voters {
		if v.Name != o.Name {
			o.Peers = append(o.Peers, v.Address.String())
		}
	}
	for _, at := range c.Cluster.Join {
		o.Peers = append(o.Peers, at.String())
	}
	keys, err := keyring.ReadFile(c.Cluster.KeyFile)
	for _, key := range keys {
		o.Keys = append(o.Keys, keyring.Fingerprint(key))
	}
	return o, err
}

// matches reports whether both are the same agent. A cluster replaces its keys and its directors one at a time.
func (o *vipOwner) matches(other *vipOwner) bool {
	overlap := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
	}
	sameCluster := o.Label == other.Label && overlap(o.Keys, other.Keys) && overlap(o.Peers, other.Peers)
	return sameCluster && o.Name == other.Name && slices.Equal(o.Pools, other.Pools)
}

// vipMemory keeps the VIPs of a pool's member across reboots, so that programs can bind them before a director is reachable.
type vipMemory struct {
	path    string
	log     *slog.Logger
	latest  atomic.Pointer[savedVIPs] // without Owner; nil until a director is known
	changed chan struct{}             // capacity 1
	written savedVIPs                 // used only by save
}

func newVIPMemory(dir, node string, log *slog.Logger) *vipMemory {
	return &vipMemory{path: filepath.Join(dir, "vips-"+node+".json"), log: log, changed: make(chan struct{}, 1)}
}

// load returns the VIPs that were saved for the agent with this configuration; none after any failure.
func (v *vipMemory) load(c *agentconf.Config) savedVIPs {
	var saved savedVIPs
	done := make(chan error, 1)
	go func() { done <- v.read(c, &saved) }()
	err := os.ErrDeadlineExceeded
	select {
	case err = <-done:
	case <-time.After(diskTimeout):
	}
	if err == nil {
		return saved
	}
	if !errors.Is(err, fs.ErrNotExist) {
		v.log.Warn("ignoring the remembered VIPs", "path", v.path, "error", err)
	}
	return savedVIPs{}
}

func (v *vipMemory) read(c *agentconf.Config, saved *savedVIPs) error {
	f, err := os.Open(v.path)
	if err != nil {
		return err
	}
	defer f.Close()
	owner, err := ownerOf(c)
	if err := errors.Join(err, json.NewDecoder(io.LimitReader(f, maxSavedSize)).Decode(saved)); err != nil {
		return err
	}
	if !saved.Owner.matches(&owner) {
		return errors.New("the name, the cluster or the pools of this agent have changed")
	}
	slices.SortFunc(saved.VIPs, netip.Addr.Compare)
	saved.VIPs = slices.Compact(saved.VIPs)
	invalid := func(a netip.Addr) bool {
		return !a.IsGlobalUnicast() && !a.IsLinkLocalUnicast() || a.Is4In6() || a.Zone() != ""
	}
	if len(saved.VIPs) > agentconf.MaxVIPs || slices.ContainsFunc(saved.VIPs, invalid) {
		return fmt.Errorf("expected at most %d unicast addresses", agentconf.MaxVIPs)
	}
	return nil
}

// set records what the directors have announced, without blocking. v may be nil.
func (v *vipMemory) set(vips []netip.Addr, director bool) {
	if v == nil {
		return
	}
	next := &savedVIPs{VIPs: vips, Director: director}
	if !reflect.DeepEqual(v.latest.Swap(next), next) {
		wakeup.Signal(v.changed)
	}
}

// run keeps the file current until ctx ends.
func (v *vipMemory) run(ctx context.Context, cfg func() *agentconf.Config) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		atomicfile.RemoveLeftovers(v.path)
		for failing, last := false, false; !last; {
			select {
			case <-ctx.Done():
				last = true
			case <-v.changed:
			case <-wakeup.After(saveInterval):
			}
			err := v.save(cfg())
			if err != nil && !failing {
				v.log.Warn("failed to save the VIPs; after a reboot, this host needs a director to get them", "path", v.path, "error", err)
			}
			failing = err != nil
		}
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(diskTimeout):
	}
}

// save writes the file if it is outdated.
func (v *vipMemory) save(c *agentconf.Config) (err error) {
	if v.latest.Load() == nil {
		return nil
	}
	next := *v.latest.Load()
	next.Owner, err = ownerOf(c)
	if err != nil || reflect.DeepEqual(next, v.written) {
		return err
	}
	content, err := json.Marshal(next)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(v.path), 0o755)); err != nil {
		return err
	}
	if err := atomicfile.Replace(v.path, content); err != nil {
		return err
	}
	v.written = next
	return nil
}
