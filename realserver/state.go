package realserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"github.com/drover-lb/drover/internal/host/sysctl"
)

// stateVersion is the format version of the state file.
const stateVersion = 1

// savedVIP is a VIP that the agent has added to a device, or was about to add.
type savedVIP struct {
	Address netip.Addr `json:"address"`
	Device  string     `json:"device"`
	Ours    bool       `json:"ours"` // false: it existed before, and remains after the agent stops
}

// savedState is the content of the state file: the parts of the network configuration that the agent has created. It is only valid until the
// next reboot, and in the same network namespace.
type savedState struct {
	Version   int        `json:"version"`
	Boot      string     `json:"boot"`
	Namespace string     `json:"namespace"`
	Dummy     string     `json:"dummy,omitempty"` // the interface that the agent has created
	VIPs      []savedVIP `json:"vips"`            // in the order in which they were added
}

// store manages the state file. Changes are saved before they are made in the kernel.
type store struct {
	path string
	savedState
	index map[vipKey]int // index into VIPs; nil if outdated
	dirty bool           // differs from the file
}

type vipKey struct {
	addr   netip.Addr
	device string
}

// openStore reads the state file at path. A file from an earlier boot or another network namespace counts as empty.
func openStore(path string) (*store, error) {
	s := &store{path: path, dirty: true}
	s.Version = stateVersion
	s.Boot, s.Namespace = sysctl.Scope()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("failed to create the directory of the state file: %w", err)
	}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the state file: %w", err)
	}
	var f savedState
	if err := json.Unmarshal(b, &f); err != nil {
		return nil, fmt.Errorf("failed to read the state file %q (remove it to discard the record of the agent's VIPs): %w", path, err)
	}
	if f.Version != stateVersion {
		return nil, fmt.Errorf("state file %q has version %d, but this program supports only version %d", path, f.Version, stateVersion)
	}
	if f.Boot == s.Boot && f.Namespace == s.Namespace {
		s.savedState, s.dirty = f, false
	}
	return s, nil
}

// save writes the file if the state has changed, or if the file was removed.
func (s *store) save() error {
	if _, err := os.Stat(s.path); err == nil && !s.dirty {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o755); err != nil {
		return fmt.Errorf("failed to create the directory of the state file: %w", err)
	}
	b, err := json.MarshalIndent(s.savedState, "", "  ")
	if err != nil {
		return fmt.Errorf("failed to encode the state: %w", err)
	}
	if err := renameio.WriteFile(s.path, append(b, '\n'), 0o600, renameio.IgnoreUmask()); err != nil {
		return fmt.Errorf("failed to write the state file: %w", err)
	}
	s.dirty = false
	return nil
}

// remove deletes the file if nothing is recorded, and saves it otherwise.
func (s *store) remove() error {
	if len(s.VIPs) > 0 || s.Dummy != "" {
		return s.save()
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("failed to remove the state file: %w", err)
	}
	s.dirty = true
	return nil
}

// find returns whether a VIP is recorded for a device, and whether the agent has added it.
func (s *store) find(a netip.Addr, device string) (known, ours bool) {
	if s.index == nil {
		s.index = make(map[vipKey]int, len(s.VIPs))
		for i, v := range s.VIPs {
			s.index[vipKey{v.Address, v.Device}] = i
		}
	}
	i, known := s.index[vipKey{a, device}]
	return known, known && s.VIPs[i].Ours
}

// record adds a VIP that is not recorded yet.
func (s *store) record(v savedVIP) {
	s.VIPs, s.dirty = append(s.VIPs, v), true
	if s.index != nil {
		s.index[vipKey{v.Address, v.Device}] = len(s.VIPs) - 1
	}
}

// forget deletes the records that gone selects.
func (s *store) forget(gone func(savedVIP) bool) {
	s.VIPs = slices.DeleteFunc(s.VIPs, gone)
	s.index, s.dirty = nil, true
}

// ours reports whether any recorded VIP that the agent has added is selected by pick.
func (s *store) ours(pick func(savedVIP) bool) bool {
	return slices.ContainsFunc(s.VIPs, func(v savedVIP) bool { return v.Ours && pick(v) })
}

// setDummy records the interface that the agent creates; "" for none.
func (s *store) setDummy(name string) {
	if s.Dummy != name {
		s.Dummy, s.dirty = name, true
	}
}

func isIPv4(v savedVIP) bool { return v.Address.Is4() }
