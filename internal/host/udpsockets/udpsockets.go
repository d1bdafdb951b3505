// Package udpsockets finds the UDP sockets of all programs and of the kernel by their address.
package udpsockets

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// Socket is the state of a socket; the zero value means none.
type Socket struct {
	Inode   uint64
	Backlog uint64 // received bytes that have not been read
	Dropped uint64 // datagrams for which it had no room
}

// Table searches for the sockets that are bound to one address, in the network namespace in which it was opened.
type Table struct {
	at   netip.AddrPort
	diag *sockdiag.Conn
	proc *os.File // replaces diag if the kernel lacks udp_diag; reading it takes seconds with 100,000 sockets
}

// hasDiag reports whether the kernel has udp_diag. Without it, each request would run modprobe.
var hasDiag = sync.OnceValue(func() bool {
	c, err := sockdiag.Open()
	if err != nil {
		return false
	}
	defer c.Close()
	return c.List(sockdiag.Query{Family: unix.AF_INET, Protocol: unix.IPPROTO_UDP}, func(sockdiag.Message) {}) == nil
})

// Open returns the table for an address, which may be unspecified.
func Open(at netip.AddrPort) (t *Table, err error) {
	t = &Table{at: sockdiag.Unmap(at)}
	if hasDiag() {
		t.diag, err = sockdiag.Open()
	} else if t.at.Addr().Is6() {
		t.proc, err = os.Open("/proc/thread-self/net/udp6")
	} else {
		t.proc, err = os.Open("/proc/thread-self/net/udp")
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Close closes the table.
func (t *Table) Close() {
	if t.diag != nil {
		t.diag.Close()
	} else {
		_ = t.proc.Close()
	}
}

// Receiver returns the socket that gets the datagrams from an interface, or from none in particular (0). It does not search the other
// sockets of the host, unless the kernel lacks udp_diag.
func (t *Table) Receiver(link int) Socket {
	if t.diag == nil {
		return cmp.Or(t.All()...)
	}
	if m, found := t.diag.Receiver(t.query(), t.at, link); found && m.Local() == t.at {
		return decode(&m)
	}
	return Socket{}
}

// All returns all sockets with the address; after an error, those found until then. The kernel visits every UDP socket for it.
func (t *Table) All() (out []Socket) {
	if t.diag == nil {
		return t.readProc()
	}
	_ = t.diag.List(t.query(), func(m sockdiag.Message) {
		if m.Local() == t.at {
			out = append(out, decode(&m))
		}
	})
	return out
}

// attrMemory is INET_DIAG_SKMEMINFO.
const attrMemory = 7

func (t *Table) query() sockdiag.Query {
	return sockdiag.Query{Family: sockdiag.Family(t.at.Addr()), Protocol: unix.IPPROTO_UDP, Port: t.at.Port(),
		Attributes: 1 << (attrMemory - 1), States: math.MaxUint32}
}

func decode(m *sockdiag.Message) Socket {
	s := Socket{Inode: uint64(m.Inode), Backlog: uint64(m.Queued)}
	if memory := m.Attribute(attrMemory); len(memory) >= 4*unix.SK_MEMINFO_DROPS+4 {
		s.Dropped = uint64(binary.NativeEndian.Uint32(memory[4*unix.SK_MEMINFO_DROPS:]))
	}
	return s
}

// readProc parses the lines of udp4_format_sock in net/ipv4/udp.c.
func (t *Table) readProc() (out []Socket) {
	local := []byte(": ")
	for word := range slices.Chunk(t.at.Addr().AsSlice(), 4) {
		local = fmt.Appendf(local, "%08X", binary.NativeEndian.Uint32(word))
	}
	local = fmt.Appendf(local, ":%04X ", t.at.Port())
	for lines := bufio.NewScanner(io.NewSectionReader(t.proc, 0, math.MaxInt64)); lines.Scan(); {
		if !bytes.Contains(lines.Bytes(), local) {
			continue
		}
		if fields := strings.Fields(lines.Text()); len(fields) >= 13 {
			var s Socket
			_, received, _ := strings.Cut(fields[4], ":")
			s.Backlog, _ = strconv.ParseUint(received, 16, 64)
			s.Inode, _ = strconv.ParseUint(fields[9], 10, 64)
			s.Dropped, _ = strconv.ParseUint(fields[12], 10, 64)
			out = append(out, s)
		}
	}
	return out
}
