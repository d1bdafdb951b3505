package handshake

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tap"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

const (
	// maxSensors is the number of interfaces above which one socket serves all. Closing a sensor waits for the kernel's readers, and so
	// delays the end of the process by some milliseconds.
	maxSensors = 16
	// maxMoves is how often the tcx program of an interface returns to the front, before a socket replaces it.
	maxMoves = 3
)

// sensor runs the program on one interface, or on all.
type sensor struct {
	attached io.Closer // the tcx program; nil for a socket
	socket   int
	moves    int // see maxMoves
}

func (s *sensor) close() {
	if s.attached != nil {
		_ = s.attached.Close()
	} else {
		_ = unix.Close(s.socket)
	}
}

// sensors run the program on all interfaces on which clients can arrive.
type sensors struct {
	filter   *ebpf.Program      // for sockets
	observer *tcfilter.Observer // nil once one socket serves all interfaces, and so is host
	host     *tcfilter.Host
	byIndex  map[int]*sensor
	fallback error // why one socket serves all interfaces
}

// openSensors starts the program, which has a form for sockets and one for tcx.
func openSensors(forSockets, forTCX asm.Instructions) (*sensors, error) {
	s := &sensors{byIndex: make(map[int]*sensor)}
	if err := s.setFilter(forSockets); err != nil {
		return nil, err
	}
	s.host, s.fallback = tcfilter.Connect()
	if s.fallback == nil {
		s.observer, s.fallback = tcfilter.LoadObserver(tcfilter.Handshakes, forTCX) // before Linux 6.6, that may need CAP_PERFMON
	}
	if _, err := s.update(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// setFilter replaces the program of the sockets.
func (s *sensors) setFilter(code asm.Instructions) error {
	filter, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: tcfilter.Handshakes.Name, Type: ebpf.SocketFilter, License: "Apache-2.0",
		Instructions: code})
	if err != nil {
		return fmt.Errorf("failed to load the socket filter: %w", err)
	}
	_ = s.filter.Close() // the sockets keep it
	s.filter = filter
	var errs []error
	for _, x := range s.byIndex {
		if x.attached == nil {
			errs = append(errs, s.attachFilter(x.socket))
		}
	}
	return errors.Join(errs...)
}

func (s *sensors) attachFilter(socket int) error {
	if err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_ATTACH_BPF, s.filter.FD()); err != nil {
		return fmt.Errorf("failed to attach the socket filter: %w", err)
	}
	return nil
}

// update follows the interfaces and their programs. disturbed is set if packets of sampled connections may have been missed, or seen twice.
func (s *sensors) update() (disturbed bool, err error) {
	if s.byIndex[tap.AllInterfaces] != nil {
		return false, nil
	}
	if s.observer == nil {
		return s.watchAll(s.fallback)
	}
	if s.host.RefreshIfChanged() != nil { // the next call lists the interfaces again
		return true, nil
	}
	wanted := s.interfaces()
	if len(wanted) > maxSensors {
		return s.watchAll(fmt.Errorf("there are more than %d interfaces", maxSensors))
	}
	for index, x := range s.byIndex {
		if wanted[index] == nil {
			x.close()
			delete(s.byIndex, index)
		}
	}
	for index, l := range wanted {
		moves := 0
		if old := s.byIndex[index]; old != nil {
			if s.works(old, index) {
				continue
			}
			old.close()
			delete(s.byIndex, index)
			moves, disturbed = old.moves+1, true
		}
		if err := s.add(l, moves); err != nil && !errors.Is(err, unix.ENODEV) {
			return s.watchAll(fmt.Errorf("interface %s: %w", l.Attrs().Name, err))
		}
		disturbed = disturbed || l.Type() != "veth" // routers may have moved connections to it; containers would keep the table empty
	}
	return disturbed, nil
}

// interfaces returns the interfaces that need a sensor, by index. That includes ports, because filters can drop a packet before it
// reaches their bond or bridge. For containers and virtual machines, the bridge suffices. An interface that goes down keeps its sensor,
// which then misses nothing when it returns.
func (s *sensors) interfaces() map[int]netlink.Link {
	bridges, wanted := make(map[int]bool), make(map[int]netlink.Link)
	for _, l := range s.host.Links {
		bridges[l.Attrs().Index] = l.Type() == "bridge"
	}
	for _, l := range s.host.Links {
		a := l.Attrs()
		inUse := a.Flags&net.FlagUp != 0 || s.byIndex[a.Index] != nil
		isGuest := bridges[a.MasterIndex] && slices.Contains([]string{"veth", "tuntap"}, l.Type())
		if inUse && a.Index != loopbackIndex && !isGuest {
			wanted[a.Index] = l
		}
	}
	return wanted
}

func (s *sensors) works(x *sensor, index int) bool {
	if x.attached != nil {
		return s.observer.RunsFirst(s.host, index)
	}
	return tap.IsOn(x.socket, index)
}

// add gives an interface the tcx program, or a socket if it has no Ethernet header or another process needs the first place.
func (s *sensors) add(l netlink.Link, moves int) (err error) {
	x, index := &sensor{moves: moves}, l.Attrs().Index
	needsSocket := l.Attrs().EncapType != "ether" || moves > maxMoves
	if !needsSocket {
		x.attached, err = s.observer.Attach(s.host, l)
		needsSocket = errors.Is(err, tcfilter.ErrShared)
	}
	if needsSocket {
		x.socket, err = tap.OpenOn(index, s.attachFilter)
	}
	if err == nil {
		s.byIndex[index] = x
	}
	return err
}

// watchAll replaces the sensors with one socket, for the rest of the process. It returns like update.
func (s *sensors) watchAll(why error) (disturbed bool, err error) {
	socket, err := tap.Open(s.attachFilter)
	if err != nil {
		return true, err
	}
	s.closeSensors()
	s.byIndex[tap.AllInterfaces], s.fallback = &sensor{socket: socket}, why
	return true, nil
}

func (s *sensors) closeSensors() {
	for _, x := range s.byIndex {
		x.close()
	}
	clear(s.byIndex)
	if s.observer != nil {
		s.observer.Close()
	}
	if s.host != nil {
		s.host.Close()
	}
	s.observer, s.host = nil, nil
}

func (s *sensors) close() {
	s.closeSensors()
	_ = s.filter.Close()
}
