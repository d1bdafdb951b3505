// Package counters counts the packets that take the shortcut past IPVS, by service and real server, and adds them to the kernel's counters.
//
// The counters are in a BPF array that describes itself and is named after its network namespace. It exists as long as a director or the
// programs on an interface use it, so commands and the next director find it without a file or a socket. All of them map it into memory.
package counters

import (
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/ipvs"
)

const (
	// Capacity is the number of indices for services and real servers together, a power of two. Index 0 is never used.
	Capacity = 1 << 14
	// MaxRows limits the rows of cells. Each CPU has its own row if possible.
	MaxRows = 64
	// FirstCell is the key in the map of the cell with row 0 and index 0. Each row has Capacity cells.
	FirstCell = int32(unsafe.Sizeof(directory{}) / cellSize)

	cellSize = 16
	// format changes with the layout of the map. A map of another format is ignored.
	format = 1
)

// cell is what one CPU has counted. It never decreases.
type cell struct{ packets, bytes atomic.Uint64 }

// directory is the start of the map.
type directory struct {
	format    uint64
	used      atomic.Uint64 // entries from this index on have never been used
	estimated atomic.Int64  // when the rates were last written, on CLOCK_BOOTTIME
	_         [40]byte
	entries   [Capacity]entry
}

// entry describes the cells with one index.
type entry struct {
	name
	basePackets, baseBytes atomic.Uint64 // the sums of the cells when the kernel's counters were last reset
	pps, bps               atomic.Uint64
	seen                   atomic.Uint64 // the packets of the kernel's counter in the newest listing
	seenAt                 atomic.Int64  // when seen was written, on CLOCK_BOOTTIME
}

// Key identifies a real server of a service, or with a zero Server the service itself.
type Key struct {
	Service ipvs.Key
	Server  ipvs.DestKey
}

// name is a [Key] without pointers.
type name struct {
	address, server         [16]byte
	mark                    uint32
	family, protocol        uint16
	port, serverPort        uint16
	addressBits, serverBits uint16 // the lengths of address and server in bits; 0 for none
}

func nameOf(k Key) name {
	s := k.Service
	return name{address: s.Addr.As16(), server: k.Server.Addr.As16(), mark: s.FWMark, family: uint16(s.Family), protocol: uint16(s.Protocol),
		port: s.Port, serverPort: k.Server.Port, addressBits: uint16(s.Addr.BitLen()), serverBits: uint16(k.Server.Addr.BitLen())}
}

func (n *name) key() Key {
	address := func(b [16]byte, bits uint16) netip.Addr {
		if bits == 0 {
			return netip.Addr{}
		}
		return netip.AddrFrom16(b).Unmap()
	}
	return Key{
		Service: ipvs.Key{Family: ipvs.Family(n.family), Protocol: ipvs.Protocol(n.protocol), Addr: address(n.address, n.addressBits),
			Port: n.port, FWMark: n.mark},
		Server: ipvs.DestKey{Addr: address(n.server, n.serverBits), Port: n.serverPort},
	}
}

// Counters is the map of a network namespace. Its methods may be called from any goroutine. Those that read or reset counters have no
// effect on a nil *Counters.
type Counters struct {
	fd     int
	memory []byte
	dir    *directory
	rows   [][Capacity]cell

	mu       sync.Mutex // guards services and the names of entries
	services map[ipvs.Key]serviceIndices

	estimator estimator
}

// serviceIndices has the indices of a service's real servers, and for the zero key its own.
type serviceIndices map[ipvs.DestKey]uint16

// Find returns the counters in the network namespace of the calling thread; nil if there are none, or without CAP_SYS_ADMIN.
func Find() *Counters {
	name, err := ownName()
	if err != nil {
		return nil
	}
	fd, cells := findMap(name)
	if fd < 0 {
		return nil
	}
	c, err := mapCounters(fd, cells)
	if err != nil {
		return nil
	}
	if c.dir.format != format {
		c.Close()
		return nil
	}
	for i := 1; i < c.used(); i++ {
		c.remember(c.dir.entries[i].key(), uint16(i))
	}
	return c
}

// Create returns new counters for the network namespace of the calling thread, on a host with a number of CPUs.
func Create(cpus int) (*Counters, error) {
	name, err := ownName()
	if err != nil {
		return nil, err
	}
	cells := uint32(FirstCell) + uint32(min(cpus, MaxRows))*Capacity
	fd, err := createMap(name, cells)
	if err != nil {
		return nil, err
	}
	c, err := mapCounters(fd, cells)
	if err != nil {
		return nil, err
	}
	c.dir.used.Store(1)
	c.dir.format = format
	return c, nil
}

// mapCounters maps an array of cells into memory. It closes fd after an error.
func mapCounters(fd int, cells uint32) (*Counters, error) {
	rows := (int(cells) - int(FirstCell)) / Capacity
	if rows < 1 {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("a map of %d cells is too small", cells)
	}
	memory, err := unix.Mmap(fd, 0, int(cells)*cellSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return &Counters{fd: fd, memory: memory, dir: (*directory)(unsafe.Pointer(&memory[0])), services: make(map[ipvs.Key]serviceIndices),
		rows: unsafe.Slice((*[Capacity]cell)(unsafe.Pointer(&memory[FirstCell*cellSize])), rows)}, nil
}

// Close releases the map. No other method may be running, or be called afterwards.
func (c *Counters) Close() {
	if c != nil {
		_, _ = unix.Munmap(c.memory), unix.Close(c.fd)
	}
}

// FD returns the file descriptor of the map, whose values are the packets and the bytes of a cell.
func (c *Counters) FD() int { return c.fd }

// Rows returns the number of rows.
func (c *Counters) Rows() int { return len(c.rows) }

func (c *Counters) used() int { return int(min(c.dir.used.Load(), Capacity)) }

func (c *Counters) remember(k Key, index uint16) {
	if c.services[k.Service] == nil {
		c.services[k.Service] = make(serviceIndices)
	}
	c.services[k.Service][k.Server] = index
}

// sum returns all that was ever counted with an index.
func (c *Counters) sum(index uint16) (packets, bytes uint64) {
	for row := range c.rows {
		cell := &c.rows[row][index]
		packets += cell.packets.Load()
		bytes += cell.bytes.Load()
	}
	return packets, bytes
}

// Assign returns an index for each key; 0 for those that exceed the capacity. Other keys keep their counters, in case they return, until
// their indices are needed. Only a director may call it.
func (c *Counters) Assign(keys []Key) []uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	indices := make([]uint16, len(keys))
	var taken [Capacity]bool
	for i, k := range keys {
		indices[i] = c.services[k.Service][k.Server]
		taken[indices[i]] = true
	}
	reusable := 1
	for i, k := range keys {
		if indices[i] != 0 {
			continue
		}
		index := c.used()
		if index == Capacity {
			for reusable < Capacity && taken[reusable] {
				reusable++
			}
			if reusable == Capacity {
				break
			}
			index = reusable
			c.forget(c.dir.entries[index].key())
		}
		indices[i], taken[index] = uint16(index), true
		c.dir.entries[index].name = nameOf(k)
		c.reset(indices[i])
		c.remember(k, indices[i])
		c.dir.used.Store(uint64(max(c.used(), index+1)))
	}
	return indices
}

func (c *Counters) forget(k Key) {
	delete(c.services[k.Service], k.Server)
	if len(c.services[k.Service]) == 0 {
		delete(c.services, k.Service)
	}
}

// Packets returns the number of packets that have taken the shortcut to a service, regardless of resets.
func (c *Counters) Packets(service ipvs.Key) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	packets, _ := c.sum(c.services[service][ipvs.DestKey{}])
	return packets
}
