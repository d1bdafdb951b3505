package lease

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/problem"
)

// VoterFile stores the lists of voters in force on disk. A node without the file is new or reinstalled, and gets the lists from the
// cluster.
type VoterFile struct {
	path string

	mu       sync.Mutex                    // held while the file is written
	lists    map[string]election.VoterList // by group, including groups that are no longer configured
	identity election.Identity
}

// Membership is the cluster to which a node belongs, with its voters in force by group.
type Membership struct {
	Identity election.Identity
	Lists    map[string]election.VoterList // must not be modified
}

// Equal reports whether both have the same identity and lists.
func (m Membership) Equal(o Membership) bool {
	return m.Identity == o.Identity && maps.Equal(m.Lists, o.Lists)
}

// Voters returns the names in all lists, sorted. During a change, these are the old and the new voters.
func (m Membership) Voters() (names []string) {
	for _, l := range m.Lists {
		names = slices.Concat(names, l.Names(), strings.Split(l.Old, ","))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// savedList is the file format of a list.
type savedList struct {
	Epoch  uint64   `json:"epoch"`
	Step   uint8    `json:"step"`
	Voters []string `json:"voters"`
	Former []string `json:"former,omitempty"` // while the list is being changed: the previous voters, whose majority is also required
	// Cluster and Final are the identity, which is the same in all lists of a file.
	Cluster election.ClusterID `json:"cluster,omitzero"`
	Final   bool               `json:"cluster_final,omitzero"`
}

// OpenVoters reads the lists of a node from a directory that persists across reboots. An error means that they cannot be read; the
// node is then treated as new.
func OpenVoters(dir, node string) (*VoterFile, error) {
	f := &VoterFile{path: filepath.Join(dir, "voters-"+node), lists: make(map[string]election.VoterList)}
	b, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, fmt.Errorf("failed to read the voters in force: %w", err)
	}
	var saved map[string]savedList
	if err := json.Unmarshal(bytes.TrimSpace(b), &saved); err != nil {
		return f, fmt.Errorf("%s is invalid: %w", f.path, err)
	}
	lists := make(map[string]election.VoterList)
	for group, s := range saved {
		l := election.VoterList{Epoch: s.Epoch, Step: s.Step, New: strings.Join(s.Voters, ",")}
		if l.Old = l.New; len(s.Former) > 0 {
			l.Old = strings.Join(s.Former, ",")
		}
		if err := l.Check(); err != nil || l.New == "" {
			return f, fmt.Errorf("%s is invalid: group %s: %w", f.path, group, cmpErr(err))
		}
		lists[group] = l
		f.identity = election.Identity{ID: s.Cluster, Final: s.Final && s.Cluster != 0}
	}
	f.lists = lists
	return f, nil
}

func cmpErr(err error) error {
	if err == nil {
		return errors.New("it has no voters")
	}
	return err
}

// Lists returns the lists in force by group. It never returns nil.
func (f *VoterFile) Lists() map[string]election.VoterList {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.lists)
}

// Names reports whether a list in force contains a node.
func (f *VoterFile) Names(node string) bool {
	for _, l := range f.Lists() {
		if strings.Contains(","+l.Old+","+l.New+",", ","+node+",") {
			return true
		}
	}
	return false
}

// write stores lists durably, and keeps the lists of other groups.
func (f *VoterFile) write(m Membership) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := maps.Clone(f.lists)
	maps.Copy(all, m.Lists)
	saved := make(map[string]savedList, len(all))
	for group, l := range all {
		s := savedList{Epoch: l.Epoch, Step: l.Step, Voters: l.Names(), Cluster: m.Identity.ID, Final: m.Identity.Final}
		if l.Changing() {
			s.Former = strings.Split(l.Old, ",")
		}
		saved[group] = s
	}
	b, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
		return err
	}
	if err := atomicfile.Replace(f.path, append(b, '\n')); err != nil {
		return err
	}
	f.lists, f.identity = all, m.Identity
	return nil
}

// saveVoters writes the newest lists of voters to disk until the keeper ends. The election does not wait for the disk. Until a list is
// saved, this node does not count as one that has stored it.
func (k *Keeper) saveVoters(ctx context.Context) {
	var m Membership
	var retry <-chan time.Time
	failing := false
	for {
		select {
		case <-k.done:
			return
		case m = <-k.unsaved:
			k.opts.Listed(m)
		case <-retry:
		}
		retry = nil
		const fault = "failed to save the voters in force; retrying"
		if err := k.opts.Voters.write(m); err != nil {
			if !failing {
				problem.DaemonFault.Log(k.log, fault, err)
			}
			failing, retry = true, time.After(time.Second)
			continue
		}
		failing = false
		problem.DaemonFault.Log(k.log, fault, nil)
		_ = k.call(ctx, func(now time.Duration, c *election.Core) election.Output { // it fails only after Run has ended
			if c.Identity().ID != m.Identity.ID {
				return election.Output{} // the next write has the new one
			}
			return c.VotersSaved(now, m.Lists)
		})
	}
}

// queueVoters passes lists to saveVoters and replaces pending older ones. It must only be called by the goroutine of Run.
func (k *Keeper) queueVoters(lists map[string]election.VoterList) {
	m := Membership{k.core.Identity(), lists}
	k.membership.Store(&m)
	select {
	case <-k.unsaved:
	default:
	}
	k.unsaved <- m
}

// Membership returns the cluster of this node and its voters in force. It does not block.
func (k *Keeper) Membership() Membership { return *k.membership.Load() }

// SetClusterExists implements [election.Core.SetClusterExists].
func (k *Keeper) SetClusterExists(ctx context.Context, exists bool) error {
	return k.call(ctx, func(now time.Duration, c *election.Core) election.Output { return c.SetClusterExists(now, exists) })
}

// SetLeaving implements [election.Core.SetLeaving].
func (k *Keeper) SetLeaving(ctx context.Context, on bool) error {
	return k.call(ctx, func(now time.Duration, c *election.Core) election.Output { return c.SetLeaving(now, on) })
}

// Holders implements [election.Core.Holders].
func (k *Keeper) Holders(ctx context.Context, group string, v election.Version) (names []string, ok bool, err error) {
	err = k.callGroup(ctx, group, func(now time.Duration, c *election.Core) (out election.Output) {
		names, ok, out = c.Holders(now, group, v)
		return out
	})
	return names, ok, err
}

// ForceVoters puts the voters in this node's file into force without the consent of the previous ones.
func (k *Keeper) ForceVoters(ctx context.Context) error {
	return k.call(ctx, func(now time.Duration, c *election.Core) election.Output { return c.ForceVoters(now) })
}
