// Package owned records on disk which services in the kernel's table and which VIPs belong to a director, so that its successor in the same boot and
// network namespace can adopt them, and other programs can query them.
package owned

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/ipvs"
)

// File is the name of the state file in the state directory.
const File = "director.json"

// stateVersion is the version of the state file's format.
const stateVersion = 1

// State is what a director must know about its predecessor: which entries in the kernel's table and which addresses it managed.
type State struct {
	Services map[ipvs.Key]struct{}
	VIPs     map[VIP]struct{}
	// CheckMark is the first firewall mark of its health checks; 0 if unknown.
	CheckMark uint32
	// Drains contains the state of its draining real servers.
	Drains map[Server]Drain
	// Sync records where the kernel's sync daemons were started.
	Sync map[ipvs.DaemonRole]Place
	// Ports has the destinations of its services with several ports, by firewall mark.
	Ports map[uint32]Ports
	// Paths has the changes of path in progress: the kernel does not show which forwarding method a connection uses.
	Paths []Path
}

// Path is a change of the forwarding method, tunnel or port of a real server.
type Path struct {
	Service  ipvs.Key
	From, To ipvs.Destination
	Switched bool
}

// Ports is the destination of a service with several ports.
type Ports struct {
	Protocol ipvs.Protocol `json:"protocol"`
	Addr     netip.Addr    `json:"address"`
	List     string        `json:"list"` // such as "21,50000-50100"
}

// Place identifies an interface at a point in time, by its index and the address from which it sends.
type Place struct {
	Index  int        `json:"index"`
	Source netip.Addr `json:"source,omitzero"`
}

// Server identifies a real server of a service.
type Server struct {
	Service ipvs.Key
	Server  ipvs.DestKey
}

// Drain is the state of a real server's drain; see package drain for the meaning of the fields.
type Drain struct {
	Asked time.Time
	Since time.Time
	Done  bool
}

// Compare orders by service and server.
func (s Server) Compare(o Server) int {
	return cmp.Or(s.Service.Compare(o.Service), s.Server.Compare(o.Server))
}

// VIP identifies a VIP. The same address with a different prefix length is a separate entry in the kernel.
type VIP struct {
	Prefix    netip.Prefix
	Interface string
}

func (k VIP) String() string { return k.Prefix.String() + " on " + k.Interface }

// Compare orders by address, prefix length and interface.
func (k VIP) Compare(o VIP) int {
	return cmp.Or(k.Prefix.Addr().Compare(o.Prefix.Addr()), cmp.Compare(k.Prefix.Bits(), o.Prefix.Bits()), cmp.Compare(k.Interface, o.Interface))
}

// CheckMark returns the first firewall mark that a director uses for its health checks in the network namespace of the calling thread, from the state
// directory; 0 if it is unknown.
func CheckMark(stateDir string) uint32 { return Peek(stateDir).CheckMark }

// Peek returns the state of the director in the network namespace of the calling thread; empty if it cannot be read.
func Peek(stateDir string) State {
	s := Store{path: filepath.Join(stateDir, File)}
	s.boot, s.netns = sysctl.Scope()
	st, _ := s.Load()
	return st
}

// Services returns the services in the IPVS table that belong to a director in the network namespace of the calling thread, from its state directory. It
// writes nothing. If no director has run since boot, there are none.
func Services(stateDir string) (map[ipvs.Key]struct{}, error) {
	s := Store{path: filepath.Join(stateDir, File)}
	s.boot, s.netns = sysctl.Scope()
	st, err := s.Load()
	if err != nil {
		return nil, err
	}
	return st.Services, nil
}

// savedState is the format of the state file. Its content is invalid after a reboot or in another network namespace, so it identifies both.
type savedState struct {
	Version   int            `json:"version"`
	Boot      string         `json:"boot"`
	Namespace string         `json:"namespace"`
	Services  []savedService `json:"services"`
	VIPs      []savedVIP     `json:"vips"`
	CheckMark uint32         `json:"check_mark,omitempty"`
	Drains    []savedDrain   `json:"drains,omitempty"`
	// Sync is keyed by the number of the role.
	Sync  map[ipvs.DaemonRole]Place `json:"sync,omitempty"`
	Ports map[uint32]Ports          `json:"ports,omitempty"`
	Paths []savedPath               `json:"paths,omitempty"`
}

type savedPath struct {
	Service  savedService     `json:"service"`
	From     savedDestination `json:"from"`
	To       savedDestination `json:"to"`
	Switched bool             `json:"switched,omitempty"`
}

type savedDestination struct {
	Server      netip.AddrPort   `json:"server"`
	Forward     ipvs.Forward     `json:"forward"`
	TunnelType  ipvs.TunnelType  `json:"tunnel_type,omitempty"`
	TunnelPort  uint16           `json:"tunnel_port,omitempty"`
	TunnelFlags ipvs.TunnelFlags `json:"tunnel_flags,omitempty"`
}

func saveDestination(d ipvs.Destination) savedDestination {
	return savedDestination{netip.AddrPortFrom(d.Addr, d.Port), d.Forward, d.TunnelType, d.TunnelPort, d.TunnelFlags}
}

func (v savedDestination) destination() ipvs.Destination {
	return ipvs.Destination{DestKey: ipvs.DestKey{Addr: v.Server.Addr(), Port: v.Server.Port()}, Forward: v.Forward,
		TunnelType: v.TunnelType, TunnelPort: v.TunnelPort, TunnelFlags: v.TunnelFlags}
}

type savedDrain struct {
	Service savedService   `json:"service"`
	Server  netip.AddrPort `json:"server"`
	Asked   time.Time      `json:"asked,omitzero"`
	Since   time.Time      `json:"since"`
	Done    bool           `json:"done,omitempty"`
	// Boottime is Since on CLOCK_BOOTTIME in nanoseconds, which is not affected by clock changes.
	Boottime time.Duration `json:"boottime,omitempty"`
}

type savedService struct {
	Family   ipvs.Family   `json:"family"`
	Protocol ipvs.Protocol `json:"protocol,omitempty"`
	Address  netip.Addr    `json:"address,omitzero"`
	Port     uint16        `json:"port,omitempty"`
	FWMark   uint32        `json:"fwmark,omitempty"`
}

func saveService(k ipvs.Key) savedService {
	return savedService{Family: k.Family, Protocol: k.Protocol, Address: k.Addr, Port: k.Port, FWMark: k.FWMark}
}

func (v savedService) key() ipvs.Key {
	return ipvs.Key{Family: v.Family, Protocol: v.Protocol, Addr: v.Address, Port: v.Port, FWMark: v.FWMark}
}

type savedVIP struct {
	Address   netip.Prefix `json:"address"`
	Interface string       `json:"interface"`
}

// Store is the state file. The zero value stores nothing.
type Store struct {
	// Boottime reads CLOCK_BOOTTIME; nil for the kernel's clock.
	Boottime func() time.Duration

	path  string
	boot  string
	netns string
	last  []byte                      // content on disk
	began map[time.Time]time.Duration // start times of drains on CLOCK_BOOTTIME
}

// Open prepares the state file in dir, which is created if necessary. If that fails, Save reports it: a director can work without the file.
func Open(dir string) (*Store, error) {
	if dir == "" {
		return &Store{}, nil
	}
	st := &Store{path: filepath.Join(dir, File)}
	st.boot, st.netns = sysctl.Scope()
	return st, nil
}

// Load returns the state that the predecessor left; empty if there was none. If the file cannot be read, it returns an error and no state.
func (s *Store) Load() (State, error) {
	out := State{Services: make(map[ipvs.Key]struct{}), VIPs: make(map[VIP]struct{}), Drains: make(map[Server]Drain), Sync: make(map[ipvs.DaemonRole]Place)}
	if s.path == "" {
		return out, nil
	}
	b, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return out, nil
	}
	if err != nil {
		return out, fmt.Errorf("failed to read the state file: %w", err)
	}
	var saved savedState
	if err := json.Unmarshal(b, &saved); err != nil {
		return out, fmt.Errorf("failed to read the state file %q: %w", s.path, err)
	}
	if saved.Version != stateVersion {
		return out, fmt.Errorf("state file %q has version %d, but this program only supports version %d", s.path, saved.Version, stateVersion)
	}
	s.last = b
	if saved.Boot != s.boot || saved.Namespace != s.netns {
		return out, nil
	}
	out.CheckMark, out.Ports = saved.CheckMark, saved.Ports
	maps.Copy(out.Sync, saved.Sync)
	for _, v := range saved.Services {
		out.Services[v.key()] = struct{}{}
	}
	for _, d := range saved.Drains {
		out.Drains[Server{d.Service.key(), ipvs.DestKey{Addr: d.Server.Addr(), Port: d.Server.Port()}}] = Drain{Asked: d.Asked, Since: s.since(&d), Done: d.Done}
	}
	for _, p := range saved.Paths {
		out.Paths = append(out.Paths, Path{p.Service.key(), p.From.destination(), p.To.destination(), p.Switched})
	}
	for _, v := range saved.VIPs {
		out.VIPs[VIP{Prefix: v.Address, Interface: v.Interface}] = struct{}{}
	}
	return out, nil
}

// since returns the start time of a saved drain, with a monotonic clock reading.
func (s *Store) since(d *savedDrain) time.Time {
	now := time.Now()
	age := now.Sub(d.Since)
	if d.Boottime != 0 { // an older version did not save it
		if elapsed := s.boottime() - d.Boottime; (elapsed - age).Abs() > time.Second {
			age = elapsed
		}
	}
	t := now.Add(-age)
	if d.Boottime != 0 {
		if s.began == nil {
			s.began = make(map[time.Time]time.Duration)
		}
		s.began[t] = d.Boottime
	}
	return t
}

func (s *Store) boottime() time.Duration {
	if s.Boottime != nil {
		return s.Boottime()
	}
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// Save writes the file if its content has changed, and removes it if it would be empty.
func (s *Store) Save(st State) error {
	if s.path == "" {
		return nil
	}
	if len(st.Services) == 0 && len(st.VIPs) == 0 && len(st.Drains) == 0 && len(st.Sync) == 0 {
		s.last = nil
		if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("failed to remove the state file: %w", err)
		}
		return nil
	}
	began := s.began
	s.began = make(map[time.Time]time.Duration, len(st.Drains))
	for _, r := range st.Drains {
		if t, known := began[r.Since]; known {
			s.began[r.Since] = t
		} else {
			s.began[r.Since] = s.boottime() - time.Since(r.Since)
		}
	}
	saved := savedState{Version: stateVersion, Boot: s.boot, Namespace: s.netns, Services: []savedService{}, VIPs: []savedVIP{}, CheckMark: st.CheckMark, Sync: st.Sync}
	saved.Ports = st.Ports
	for _, p := range st.Paths {
		saved.Paths = append(saved.Paths, savedPath{saveService(p.Service), saveDestination(p.From), saveDestination(p.To), p.Switched})
	}
	for _, k := range slices.SortedFunc(maps.Keys(st.Services), ipvs.Key.Compare) {
		saved.Services = append(saved.Services, saveService(k))
	}
	for _, k := range slices.SortedFunc(maps.Keys(st.VIPs), VIP.Compare) {
		saved.VIPs = append(saved.VIPs, savedVIP{Address: k.Prefix, Interface: k.Interface})
	}
	for _, k := range slices.SortedFunc(maps.Keys(st.Drains), Server.Compare) {
		r := st.Drains[k]
		saved.Drains = append(saved.Drains, savedDrain{Service: saveService(k.Service), Server: netip.AddrPortFrom(k.Server.Addr, k.Server.Port),
			Asked: r.Asked.UTC(), Since: r.Since.UTC(), Done: r.Done, Boottime: s.began[r.Since]})
	}
	b, err := json.Marshal(saved)
	if err != nil {
		return fmt.Errorf("failed to encode the state: %w", err)
	}
	b = append(b, '\n')
	if string(b) == string(s.last) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o755); err != nil {
		return fmt.Errorf("failed to create the state directory: %w", err)
	}
	if err := renameio.WriteFile(s.path, b, 0o600, renameio.IgnoreUmask()); err != nil {
		return fmt.Errorf("failed to write the state file: %w", err)
	}
	s.last = b
	return nil
}
