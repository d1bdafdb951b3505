//go:build kernel

package faulttest

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/conntable"
	"github.com/drover-lb/drover/ipvs"
)

const (
	firstFillerPort = 20
	// fillBatch is the number of connections for one system call, during which no daemon runs.
	fillBatch = 128
	// fillBurst is the number of new connections between pauses. A long queue would keep the sync thread on the only CPU.
	fillBurst = 8 * fillBatch

	flagSYN, flagACK = 0x02, 0x10
)

// fillerClients is reserved for benchmarks (RFC 2544).
var fillerClients = netip.MustParsePrefix("198.18.0.0/15")

// filler is a service with one real server, and established connections that have no client.
type filler struct {
	port   uint16
	count  int
	server netip.Addr
	pool   string     // has only that server; "" if the server has no agent
	client netip.Addr // the source of all packets; the zero value for fillerClients
}

func (f filler) spec() string {
	servers := fmt.Sprintf("real_servers: [%s]", f.server)
	if f.pool != "" {
		servers = "pool: " + f.pool
	}
	return fmt.Sprintf("  - name: filler%d\n    address: %s\n    port: %[1]d\n    scheduler: rr\n    %[3]s\n", f.port, vip, servers)
}

// fillerClient returns the client of the connection with a number.
func fillerClient(i int) netip.AddrPort {
	a := fillerClients.Addr().As4()
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{a[0], a[1] | byte(i>>16&1), byte(i >> 8), byte(i)}), uint16(1024+i>>17))
}

// packet returns a TCP packet of a connection. Its TTL is 1, so a director updates its table, but forwards nothing.
func (f filler) packet(i int, flags byte) []byte {
	b, client, be := make([]byte, 40), fillerClient(i), binary.BigEndian
	b[0], b[3], b[8], b[9], b[32], b[33] = 0x45, 40, 1, unix.IPPROTO_TCP, 5<<4, flags
	copy(b[12:], cmp.Or(f.client, client.Addr()).AsSlice())
	copy(b[16:], netip.MustParseAddr(vip).AsSlice())
	be.PutUint16(b[20:], client.Port())
	be.PutUint16(b[22:], f.port)
	var sum uint32
	for word := range slices.Chunk(b[:20], 2) {
		sum += uint32(be.Uint16(word))
	}
	sum = sum>>16 + sum&0xffff
	be.PutUint16(b[10:], ^uint16(sum+sum>>16))
	return b
}

// send sends packets with these flags for each connection, from the client's host to a director.
func (f filler) send(h *host, flags ...byte) error {
	return h.c.client().Do(func() error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		to := &unix.RawSockaddrLinklayer{Family: unix.AF_PACKET, Protocol: binary.NativeEndian.Uint16([]byte{8, 0}), Ifindex: int32(link.Index)}
		to.Halen = uint8(copy(to.Addr[:], h.machine.MACs[0]))
		for first := 0; first < f.count && err == nil; first += fillBatch {
			var packets [][]byte
			for i := first; i < min(first+fillBatch, f.count); i++ {
				for _, flag := range flags {
					packets = append(packets, f.packet(i, flag))
				}
			}
			err = sendBatch(fd, to, packets)
			if flags[0] == flagSYN && first%fillBurst == 0 {
				time.Sleep(10 * time.Millisecond)
			}
		}
		return errors.Join(err, unix.Close(fd))
	})
}

// sendBatch calls sendmmsg, because a system call in user-mode Linux costs more than a packet.
func sendBatch(fd int, to *unix.RawSockaddrLinklayer, packets [][]byte) error {
	messages := make([]struct {
		unix.Msghdr
		_ uint32
	}, len(packets))
	for i, b := range packets {
		data := &unix.Iovec{Base: &b[0]}
		data.SetLen(len(b))
		messages[i].Msghdr = unix.Msghdr{Name: (*byte)(unsafe.Pointer(to)), Namelen: unix.SizeofSockaddrLinklayer, Iov: data, Iovlen: 1}
	}
	for len(messages) > 0 {
		n, _, errno := unix.Syscall6(unix.SYS_SENDMMSG, uintptr(fd), uintptr(unsafe.Pointer(&messages[0])), uintptr(len(messages)), 0, 0, 0)
		if errno != 0 {
			return os.NewSyscallError("sendmmsg", errno)
		}
		messages = messages[n:]
	}
	return nil
}

// inject passes the connections to the backup daemon of a standby, in datagrams that do not leave its host.
func (f filler) inject(ctx context.Context, h *host) error {
	return h.withIPVS(ctx, func(conn *ipvs.Client) error {
		daemons, err := conn.Daemons(ctx)
		if err != nil || len(daemons) == 0 {
			return errors.Join(err, fmt.Errorf("%s has no sync daemon", h))
		}
		daemons[0].TTL = 0
		out, err := conn.DialSync(daemons[0], true)
		if err != nil {
			return err
		}
		entry := ipvs.Synced{Forward: ipvs.DirectRoute, Connection: ipvs.Connection{Protocol: ipvs.TCP, State: "ESTABLISHED",
			Virtual: netip.AddrPortFrom(netip.MustParseAddr(vip), f.port), Destination: netip.AddrPortFrom(f.server, f.port)}}
		var list []ipvs.Synced
		for i := 0; i < f.count && err == nil; i++ {
			entry.Client = fillerClient(i)
			list = append(list, entry)
			if len(list) == 100*fillBatch || i == f.count-1 {
				err, list = out.Tell(ctx, list), list[:0]
			}
		}
		return errors.Join(err, out.Close())
	})
}

// missing returns the number of connections that the kernel of a director does not count.
func (f filler) missing(h *host) int {
	t, err := h.table(h.c.ctx)
	h.c.must(err)
	n := f.count
	for _, d := range t[f.port] {
		n -= int(d.Counts.Active + d.Counts.Inactive)
	}
	return max(n, 0)
}

// fillTables gives the directors all connections of the fillers. The holder gets them as packets, and synchronises them. A standby that is
// a real server does not count the connections of other servers, so it is not verified.
func (c *cluster) fillTables(directors []*host) {
	for _, f := range c.fillers {
		c.await("a full table on the holder", func(context.Context) error {
			h := c.holder(vip)
			if h == nil {
				return errors.New("no director has the VIP")
			}
			return f.complete(h, func() error { return f.send(h, flagSYN, flagACK) })
		})
		for _, h := range directors {
			if h.server() != nil {
				continue
			}
			// The holder keeps its last message for up to 3 s.
			_ = c.poll(3*time.Second, func(context.Context) error { return f.checkComplete(h) })
			c.await("a full table on "+h.name, func(ctx context.Context) error {
				if c.holder(vip) == h {
					return f.complete(h, func() error { return f.send(h, flagSYN, flagACK) })
				}
				return f.complete(h, func() error { return f.inject(ctx, h) })
			})
		}
	}
}

// complete calls fill if a director lacks connections, and returns an error if it still does afterwards.
func (f filler) complete(h *host, fill func() error) error {
	lack := f.checkComplete(h)
	if lack == nil {
		return nil
	}
	h.c.t.Logf("%7.2f filling: %v", h.c.log.now().Seconds(), lack)
	return errors.Join(fill(), f.checkComplete(h))
}

func (f filler) checkComplete(h *host) error {
	if n := f.missing(h); n > 0 {
		return fmt.Errorf("%s lacks %d of %d connections to port %d", h, n, f.count, f.port)
	}
	return nil
}

// listsSlowly reports whether the tables are large, and the kernel needs quadratic time to list them.
func listsSlowly() bool { return *tableSize > 0 && conntable.ResumesByCounting() }
