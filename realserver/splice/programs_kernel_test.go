//go:build kernel

package splice

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

func TestMain(m *testing.M) {
	_ = exec.Command("modprobe", "ipv6").Run() // may be built in
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const redirect = 7 // TC_ACT_REDIRECT

// The numbers of the test connection. They wrap around.
const (
	clientStart, vipStart         = 0xffffff00, 5000
	distributorStart, serverStart = 70000, 0xfffffff0
	seqOffset, ackOffset          = distributorStart + 1<<32 - clientStart, serverStart - vipStart
)

// host runs the programs of a role.
type host struct {
	table           *table
	ingress, egress *ebpf.Program
}

func load(t *testing.T, write func(*table) (_, _ *tcfilter.Program)) *host {
	t.Helper()
	tb, err := openTable("")
	must(t, err)
	t.Cleanup(tb.close)
	h := &host{table: tb}
	ingress, egress := write(tb)
	for to, p := range map[**ebpf.Program]*tcfilter.Program{&h.ingress: ingress, &h.egress: egress} {
		in, err := p.Load("drover_test", true)
		must(t, err)
		t.Cleanup(in.Close)
		*to = in.Program
	}
	return h
}

// connection is the test connection on a host, with packets in one form.
type connection struct {
	*host
	*filtertest.Form
	t                                *testing.T
	client, vip, distributor, server netip.AddrPort
	entry                            entry
}

func (h *host) connect(t *testing.T, f *filtertest.Form, state uint32) *connection {
	vip, client, server := f.Addresses()
	c := &connection{host: h, Form: f, t: t, client: netip.AddrPortFrom(client, 50000), vip: netip.AddrPortFrom(vip, 443),
		distributor: netip.AddrPortFrom(server.Next(), 40000), server: netip.AddrPortFrom(server, 8443)}
	c.entry = entry{State: state, Interface: 1, Owed: distributorStart, splicing: splicing{
		ID: 1, Client: tupleOf(c.client, c.vip), Upstream: tupleOf(c.distributor, c.server), SeqOffset: seqOffset, AckOffset: ackOffset,
		DistributorStart: distributorStart, ServerStart: serverStart, ClientScale: 8, UpstreamScale: 7, ServerScale: 6, DownstreamScale: 9,
		Clock: 9000,
	}}
	must(t, h.table.add(&c.entry))
	return c
}

type segment struct {
	from, to netip.AddrPort
	seq, ack uint32
	flags    byte
	window   uint16
	options  []byte
	size     int
	ttl      byte // 0: unmarked
}

func (s *segment) bytes() []byte {
	b := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, s.from.Port()), s.to.Port())
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, s.seq), s.ack)
	b = binary.BigEndian.AppendUint16(append(b, byte(5+len(s.options)/4)<<4, s.flags), s.window)
	return slices.Concat(b, make([]byte, 4), s.options, bytes.Repeat([]byte{'x'}, s.size))
}

func sum(b []byte) uint16 {
	var n uint32
	for i := 0; i < len(b); i += 2 {
		n += uint32(binary.BigEndian.Uint16(b[i:]))
		n = n&0xffff + n>>16
	}
	return ^uint16(n)
}

func (c *connection) packet(s segment) []byte {
	p := c.Packet(s.from.Addr(), s.to.Addr(), unix.IPPROTO_TCP, s.bytes())
	if s.ttl == 0 {
		s.ttl = directreturn.RelayTTL
	}
	if c.IPv6 {
		p[7] = s.ttl
		return p
	}
	p[8], p[10], p[11] = s.ttl, 0, 0
	binary.BigEndian.PutUint16(p[10:], sum(p[:p[0]&15*4]))
	return p
}

func (c *connection) link(packet []byte) []byte {
	if c.IPv6 {
		return c.Link(unix.ETH_P_IPV6, packet)
	}
	return c.Link(unix.ETH_P_IP, packet)
}

func (c *connection) expectFrame(p *ebpf.Program, in []byte, action int32, want []byte) {
	c.t.Helper()
	r := filtertest.Run(c.t, p, in, 77)
	if r.Action != action || r.Mark != 77 || action != tcfilter.Drop && !bytes.Equal(r.Frame, want) {
		c.t.Errorf("action %d, mark %d and frame\n%x, want %d, 77 and\n%x", r.Action, r.Mark, r.Frame, action, want)
	}
	c.table.read(&c.entry)
}

// expect runs a program, and compares the whole frame with its checksums.
func (c *connection) expect(p *ebpf.Program, in segment, action int32, want segment) {
	c.t.Helper()
	c.expectFrame(p, c.link(c.packet(in)), action, c.link(c.packet(want)))
}

// tooBig returns an ICMP error that quotes the first 8 bytes of a segment.
func (c *connection) tooBig(from, to netip.Addr, about segment) []byte {
	plain := filtertest.Form{IPv6: c.IPv6}
	protocol, payload := c.Unreachable(plain.Packet(about.from.Addr(), about.to.Addr(), unix.IPPROTO_TCP, about.bytes()[:8]))
	if !c.IPv6 {
		binary.BigEndian.PutUint16(payload[2:], sum(payload))
	}
	return c.Frame(from, to, protocol, payload)
}

func option(kind byte, numbers ...uint32) []byte {
	b := []byte{kind, byte(2 + 4*len(numbers))}
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

func timestamps(value, echo uint32) []byte {
	return slices.Concat([]byte{optionNOP, optionNOP}, option(optionTimestamps, value, echo))
}

// eachForm runs a test for the forms that the programs handle, and checks that they pass the others on.
func eachForm(t *testing.T, h *host, test func(c *connection)) {
	filtertest.Each(t, func(t *testing.T, f *filtertest.Form, ethernet bool) {
		if !ethernet {
			return
		}
		if tagged := len(f.Link(0, nil)) > tcfilter.EthernetHeader; !tagged && !f.Later {
			test(h.connect(t, f, prepared))
			return
		}
		c := h.connect(t, f, active)
		s := segment{from: c.client, to: c.vip, flags: flagACK}
		c.expect(c.ingress, s, tcfilter.Continue, s)
	})
}

func TestForwarding(t *testing.T) {
	eachForm(t, load(t, forwardPrograms), func(c *connection) {
		request := segment{from: c.client, to: c.vip, flags: flagACK, size: 10}
		reply := segment{from: c.vip, to: c.client, ack: 1234, flags: flagACK}
		hello := segment{from: c.distributor, to: c.server, flags: flagACK, size: 10}
		syn, other := request, request
		syn.flags, other.from = flagSYN, netip.AddrPortFrom(c.client.Addr(), 1)

		c.expect(c.egress, hello, tcfilter.Continue, hello) // relayed
		c.expect(c.ingress, request, tcfilter.Continue, request)
		c.expect(c.egress, reply, tcfilter.Continue, reply)
		if c.entry.State != prepared || c.entry.Acknowledged != reply.ack {
			c.t.Errorf("before the mark: %+v", c.entry)
		}

		hello.ttl = directreturn.CommitTTL
		c.expect(c.egress, hello, tcfilter.Continue, hello)
		c.expect(c.ingress, request, redirect, request)
		c.expect(c.ingress, syn, redirect, syn)
		c.expect(c.ingress, other, tcfilter.Continue, other)
		c.expect(c.egress, reply, tcfilter.Drop, reply)
		icmp := c.tooBig(c.client.Addr(), c.vip.Addr(), reply)
		c.expectFrame(c.ingress, icmp, redirect, icmp)

		c.table.end(&c.entry)
		c.expect(c.ingress, request, redirect, request)
		c.expect(c.ingress, syn, tcfilter.Continue, syn) // a new connection
		c.expect(c.egress, reply, tcfilter.Continue, reply)
	})
}

func TestPortIsReusedWithoutTheAgent(t *testing.T) {
	h := load(t, forwardPrograms)
	for _, x := range []struct {
		name     string
		flags    byte
		seq, syn uint32
		action   int32
	}{
		{"after a FIN", flagFIN, 5000, 1 << 30, tcfilter.Continue},
		{"after a reset", flagRST, 5000, 1 << 30, tcfilter.Continue},
		{"while it is open", flagACK, 5000, 1 << 30, redirect},
		{"after a stray reset", flagRST, 1 << 29, 1 << 30, redirect},
		{"a copy of the first SYN after a FIN", flagFIN, 5000, clientStart - 1, redirect},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := h.connect(t, &filtertest.Forms[0], active)
			last := segment{from: c.client, to: c.vip, seq: x.seq, flags: x.flags}
			syn := segment{from: c.client, to: c.vip, seq: x.syn, flags: flagSYN}
			c.expect(c.ingress, last, redirect, last)
			c.expect(c.ingress, syn, x.action, syn)
		})
	}
}

func TestTranslation(t *testing.T) {
	eachForm(t, load(t, translatePrograms), func(c *connection) {
		hello := segment{c.distributor, c.server, distributorStart, serverStart, flagACK, 500, timestamps(100, 7), 300, directreturn.CommitTTL}
		c.expect(c.ingress, hello, tcfilter.Continue, hello)
		c.expect(c.egress,
			segment{c.server, c.distributor, serverStart, distributorStart + 300, flagACK, 800, timestamps(8, 100), 40, 0}, redirect,
			segment{c.vip, c.client, vipStart, clientStart + 300 - 1<<32, flagACK, 100, timestamps(9000, 0), 40, 0})
		c.expect(c.ingress,
			segment{c.client, c.vip, 44, vipStart + 40, flagACK, 1000, timestamps(555, 9000), 20, 255}, tcfilter.Continue,
			segment{c.distributor, c.server, distributorStart + 300, 24, flagACK, 2000, timestamps(100, 8), 20, 254})
		c.expect(c.egress,
			segment{c.server, c.distributor, 24, distributorStart + 320, flagACK | flagFIN, 1, timestamps(10, 100), 0, 0}, redirect,
			segment{c.vip, c.client, vipStart + 40, 64, flagACK | flagFIN, 1, timestamps(9002, 555), 0, 0})
		if e := c.entry; e.Received != 320 || e.Sent != 41 || e.Delivered != 40 || e.ServerFIN != 1 || e.Owing != 0 || e.closed() {
			c.t.Errorf("after the exchange: %+v", e)
		}
		c.expectFrame(c.ingress, c.tooBig(c.client.Addr().Next(), c.vip.Addr(), segment{from: c.vip, to: c.client, seq: vipStart}),
			tcfilter.Continue, c.tooBig(c.distributor.Addr(), c.server.Addr(), segment{from: c.server, to: c.distributor, seq: serverStart}))
	})
}

// The client does not repeat a FIN that the distributor has acknowledged, so the distributor's must pass the server's check of timestamps.
func TestReorderingDoesNotTurnTheClockBack(t *testing.T) {
	c := load(t, translatePrograms).connect(t, &filtertest.Forms[0], prepared)
	fromDistributor := func(flags byte, size int, stamp uint32) segment {
		return segment{c.distributor, c.server, distributorStart, serverStart, flags, 500, timestamps(stamp, 7), size, directreturn.CommitTTL}
	}
	for _, stamp := range []uint32{1<<31 + 105, 1<<31 + 100} {
		c.expect(c.ingress, fromDistributor(flagACK, 300, stamp), tcfilter.Continue, fromDistributor(flagACK, 300, stamp))
	}
	for _, stamp := range []uint32{555, 560, 550} {
		c.expect(c.ingress,
			segment{c.client, c.vip, 44, vipStart, flagACK, 1000, timestamps(stamp, 0), 0, 0}, tcfilter.Continue,
			segment{c.distributor, c.server, distributorStart + 300, serverStart, flagACK, 2000, timestamps(1<<31+105+stamp-555, 0), 0, 0})
	}
	c.expect(c.ingress, fromDistributor(flagFIN, 0, 1<<31+400), tcfilter.Continue, fromDistributor(flagFIN, 0, 1<<31+110))
}

// The distributor repeats a lost FIN after the client has received a long response.
func TestLateSegmentOfTheDistributor(t *testing.T) {
	const delivered, marked = 200_000, directreturn.CommitTTL
	c := load(t, translatePrograms).connect(t, &filtertest.Forms[0], active)
	c.entry.Delivered, c.entry.ClientKnown, c.entry.LastTimestamp = delivered, 1, 100
	must(t, c.table.add(&c.entry))
	next := c.entry.ServerStart + delivered
	c.expect(c.ingress,
		segment{c.distributor, c.server, distributorStart, serverStart, flagACK | flagFIN, 500, timestamps(900, 7), 0, marked},
		tcfilter.Continue,
		segment{c.distributor, c.server, distributorStart, next, flagACK | flagFIN, 500, timestamps(100, 7), 0, marked})

	copies := captureLoopback(t)
	reply := segment{c.server, c.distributor, next, distributorStart + 1, flagACK, 800, timestamps(8, 100), 0, 0}
	c.expect(c.egress, reply, redirect,
		segment{c.vip, c.client, vipStart + delivered, clientStart + 1, flagACK, 100, timestamps(9000, 100), 0, 0})
	reply.seq, reply.options = serverStart, timestamps(8, 900)
	got := make([]byte, 200)
	n, err := copies.Read(got)
	must(t, err)
	if want := c.link(c.packet(reply)); !bytes.Equal(got[:n], want) {
		t.Errorf("the distributor gets\n%x, want\n%x", got[:n], want)
	}
}

// captureLoopback returns a socket for the frames on the interface on which the kernel runs programs for tests.
func captureLoopback(t *testing.T) *os.File {
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	must(t, unix.Unshare(unix.CLONE_NEWNET))
	must(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK, int(tcfilter.Native16(unix.ETH_P_ALL)))
	must(t, err)
	f := os.NewFile(uintptr(fd), "packet socket")
	t.Cleanup(func() { f.Close() })
	must(t, f.SetReadDeadline(time.Now().Add(time.Minute)))
	return f
}

func TestOptionsAreTranslatedInAnyOrder(t *testing.T) {
	h, nop := load(t, translatePrograms), []byte{optionNOP}
	for name, arrange := range map[string]func(stamps []byte, blocks func(n int) []byte) []byte{
		"as on Linux":     func(s []byte, b func(int) []byte) []byte { return slices.Concat(nop, nop, s, nop, nop, b(3)) },
		"without padding": func(s []byte, b func(int) []byte) []byte { return slices.Concat(b(2), s) },
		"odd offsets":     func(s []byte, b func(int) []byte) []byte { return slices.Concat(nop, s, b(1), []byte{0, 0, 0}) },
		"unknown first":   func(s []byte, b func(int) []byte) []byte { return slices.Concat([]byte{253, 3, 8}, b(1), s, nop) },
		"four blocks":     func(_ []byte, b func(int) []byte) []byte { return slices.Concat(nop, nop, b(4)) },
		"zero length":     func([]byte, func(int) []byte) []byte { return []byte{optionSACK, 0, 1, 2} },
		"beyond the end":  func([]byte, func(int) []byte) []byte { return option(optionSACK, 1, 2)[:8] },
	} {
		t.Run(name, func(t *testing.T) {
			c := h.connect(t, &filtertest.Forms[0], active)
			c.entry.ClientKnown, c.entry.ClientOffset, c.entry.ServerKnown, c.entry.ServerOffset = 1, 0x1020304, 1, 0x50607
			must(t, h.table.add(&c.entry))
			blocks := func(base uint32) func(int) []byte {
				return func(n int) []byte {
					var edges []uint32
					for i := range uint32(2 * n) {
						edges = append(edges, base+1000*i)
					}
					return option(optionSACK, edges...)
				}
			}
			fromClient, toServer := option(optionTimestamps, 1, 0x50609), option(optionTimestamps, 0x1020305, 2)
			c.expect(c.ingress,
				segment{c.client, c.vip, clientStart, vipStart, flagACK, 0xffff, arrange(fromClient, blocks(vipStart)), 8, 0}, tcfilter.Continue,
				segment{c.distributor, c.server, distributorStart, serverStart, flagACK, 0xffff, arrange(toServer, blocks(serverStart)), 8, 0})
			fromServer, toClient := option(optionTimestamps, 2, 0x1020305), option(optionTimestamps, 0x50609, 1)
			c.expect(c.egress,
				segment{c.server, c.distributor, serverStart, distributorStart, flagACK, 0, arrange(fromServer, blocks(distributorStart)), 8, 0},
				redirect, segment{c.vip, c.client, vipStart, clientStart, flagACK, 0, arrange(toClient, blocks(clientStart)), 8, 0})
		})
	}
}

func TestStatesOnTheServer(t *testing.T) {
	h := load(t, translatePrograms)
	c := h.connect(t, &filtertest.Forms[0], prepared)
	up := func(flags byte, size int, ttl byte) segment {
		return segment{from: c.distributor, to: c.server, seq: distributorStart, ack: serverStart, flags: flags, size: size, ttl: ttl}
	}
	down := func(acknowledged uint32, size int) segment {
		return segment{from: c.server, to: c.distributor, seq: serverStart, ack: distributorStart + acknowledged, flags: flagACK, size: size}
	}
	ownSYN := up(flagSYN, 0, 0)
	ownSYN.seq--
	const marked, pass = directreturn.CommitTTL, tcfilter.Continue
	for _, x := range []struct {
		name          string
		before, after uint32
		program       *ebpf.Program
		segment       segment
		action        int32
	}{
		{"an unmarked ClientHello does not activate", prepared, prepared, h.ingress, up(flagACK, 10, 0), pass},
		{"a marked one does", prepared, active, h.ingress, up(flagACK, 10, marked), pass},
		{"a marked acknowledgement does not", prepared, prepared, h.ingress, up(flagACK, 0, marked), tcfilter.Drop},
		{"the client cannot", prepared, prepared, h.ingress,
			segment{from: c.client, to: c.vip, ack: vipStart, flags: flagACK, ttl: marked}, tcfilter.Drop},
		{"a relayed client passes", prepared, prepared, h.ingress, segment{from: c.client, to: c.vip, ack: vipStart + 1, flags: flagACK}, pass},
		{"a SYN with data", active, active, h.ingress, segment{from: c.client, to: c.vip, flags: flagSYN, size: 10}, tcfilter.Drop},
		{"a server that speaks first waits", prepared, prepared, h.egress, down(0, 10), tcfilter.Drop},
		{"an entry that comes after the relay has begun", prepared, void, h.egress, down(10, 10), pass},
		{"a void entry stays void", void, void, h.ingress, up(flagACK, 10, marked), pass},
		{"the reset of a killed distributor", active, active, h.ingress, up(flagRST, 0, marked), tcfilter.Drop},
		{"its acknowledgements", active, active, h.ingress, up(flagACK, 0, marked), tcfilter.Drop},
		{"the FIN that it has read from the client", active, active, h.ingress, up(flagACK|flagFIN, 0, marked), pass},
		{"a retransmitted SYN before the commit", prepared, prepared, h.ingress, ownSYN, tcfilter.Drop},
		{"a retransmitted SYN after the end", ended, ended, h.ingress, ownSYN, tcfilter.Drop},
		{"a new connection before the commit", prepared, void, h.ingress, up(flagSYN, 0, 0), pass},
		{"a new connection from a port in use", active, active, h.ingress, up(flagSYN, 0, 0), tcfilter.Drop},
		{"a client that reuses its port", ended, void, h.ingress, segment{from: c.client, to: c.vip, flags: flagSYN}, pass},
		{"a new connection after the end", ended, void, h.ingress, up(flagSYN, 0, 0), pass},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := h.connect(t, c.Form, x.before)
			c.expect(x.program, x.segment, x.action, x.segment)
			if c.entry.State != x.after {
				t.Errorf("state %d, want %d", c.entry.State, x.after)
			}
		})
	}
	for name, ahead := range map[string]uint32{"a reset in the window": 0, "a reset outside the window": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			c := h.connect(t, c.Form, active)
			c.expect(h.ingress, segment{from: c.client, to: c.vip, seq: clientStart + ahead, ack: vipStart, flags: flagRST}, pass,
				segment{from: c.distributor, to: c.server, seq: distributorStart + ahead, ack: serverStart, flags: flagRST})
			if c.entry.closed() != (ahead == 0) {
				t.Errorf("closed is %t", c.entry.closed())
			}
		})
	}
	t.Run("a new connection after an end that no agent has seen", func(t *testing.T) {
		c := h.connect(t, c.Form, active)
		c.entry.ServerFIN = 1
		must(t, h.table.add(&c.entry))
		c.expect(h.ingress, up(flagSYN, 0, 0), pass, up(flagSYN, 0, 0))
		if c.entry.State != void {
			t.Errorf("state %d", c.entry.State)
		}
	})
	t.Run("a client's SYN becomes a keepalive probe", func(t *testing.T) {
		c := h.connect(t, c.Form, active)
		probe := up(flagACK, 0, 0)
		probe.seq--
		c.expect(h.ingress, segment{from: c.client, to: c.vip, seq: 1 << 30, flags: flagSYN}, pass, probe)
	})
}

// A segment of an earlier connection from the same port has arbitrary numbers. The server ignores it, and so must the entry.
func TestStraySegmentsDoNotChangeTheEntry(t *testing.T) {
	const sent, delivered, lastTimestamp = 1000, 400, 100
	h := load(t, translatePrograms)
	for _, x := range []struct {
		name  string
		flags byte
		ack   uint32
		// The flags and the acknowledgement that the server gets. Without flags, the segment is dropped.
		wantFlags byte
		wantAck   uint32
	}{
		{name: "an ACK of one byte that was not sent", flags: flagACK, ack: vipStart + sent + 1},
		{name: "an ACK far ahead", flags: flagACK, ack: vipStart + 1<<30},
		{name: "an ACK before the first byte", flags: flagACK, ack: vipStart - 1},
		{name: "a FIN with a wrong ACK", flags: flagACK | flagFIN, ack: vipStart + 1<<30},
		{name: "no ACK flag", flags: flagFIN, ack: vipStart + sent},
		{name: "a SYN", flags: flagSYN, wantFlags: flagACK, wantAck: serverStart + delivered - 1<<32},
		{name: "a SYN with FIN", flags: flagSYN | flagFIN, wantFlags: flagACK, wantAck: serverStart + delivered - 1<<32},
		{name: "a reset outside the window", flags: flagRST | flagFIN, ack: vipStart, wantFlags: flagRST | flagFIN, wantAck: serverStart},
	} {
		for name, known := range map[string]uint32{"as the client's first segment": 0, "later": 1} {
			t.Run(x.name+" "+name, func(t *testing.T) {
				c := h.connect(t, &filtertest.Forms[0], active)
				c.entry.Sent, c.entry.Delivered, c.entry.LastTimestamp, c.entry.ClientKnown = sent, delivered, lastTimestamp, known
				must(t, h.table.add(&c.entry))
				before, action := c.entry, int32(tcfilter.Continue)
				seq := uint32(distributorStart + 3<<30)
				if x.flags&flagSYN != 0 {
					seq = distributorStart - 1
				}
				if x.wantFlags == 0 {
					action = tcfilter.Drop
				}
				c.expect(c.ingress, segment{c.client, c.vip, clientStart - 1<<30, x.ack, x.flags, 0, timestamps(1<<30, 0), 0, 0}, action,
					segment{c.distributor, c.server, seq, x.wantAck, x.wantFlags, 0, timestamps(lastTimestamp, 0), 0, 0})
				if c.entry != before {
					t.Errorf("the entry is\n%+v, want\n%+v", c.entry, before)
				}
			})
		}
	}
}

func TestDeliveredFollowsAcknowledgements(t *testing.T) {
	h := load(t, translatePrograms)
	for _, x := range []struct {
		name                       string
		sent, delivered, ack, want uint64
	}{
		{"nothing was sent", 0, 0, 0, 0},
		{"a part", 1000, 400, 700, 700},
		{"everything", 1000, 400, 1000, 1000},
		{"reordered", 1000, 400, 0, 400},
		{"across 4 GiB", 1<<32 + 500, 1<<32 - 500, 1<<32 + 100, 1<<32 + 100},
		{"reordered across 4 GiB", 1<<32 + 500, 1<<32 + 100, 1<<32 - 500, 1<<32 + 100},
		{"ahead after 4 GiB", 1<<33 + 500, 1 << 33, 1<<33 + 501, 1 << 33},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := h.connect(t, &filtertest.Forms[0], active)
			c.entry.Sent, c.entry.Delivered = x.sent, x.delivered
			must(t, h.table.add(&c.entry))
			action := int32(tcfilter.Continue)
			if x.ack > x.sent {
				action = tcfilter.Drop
			}
			c.expect(c.ingress, segment{from: c.client, to: c.vip, seq: clientStart, ack: uint32(vipStart + x.ack), flags: flagACK}, action,
				segment{from: c.distributor, to: c.server, seq: distributorStart, ack: uint32(serverStart + x.ack), flags: flagACK})
			if c.entry.Delivered != x.want {
				t.Errorf("%d bytes are delivered, want %d", c.entry.Delivered, x.want)
			}
		})
	}
}

// Other CPUs use the timestamps as soon as they see State and Owing. A frame that ends within its options stops the program just before it
// records the timestamps, and so shows the entry at that moment.
func TestFlagsAreSetAfterTheirTimestamps(t *testing.T) {
	c := load(t, translatePrograms).connect(t, &filtertest.Forms[0], prepared)
	hello := segment{c.distributor, c.server, distributorStart, serverStart, flagACK, 500, timestamps(100, 7), 300, directreturn.CommitTTL}
	frame := c.link(c.packet(hello))
	c.expectFrame(c.ingress, frame[:tcpAt+tcpSize+4], tcfilter.Drop, nil)
	if e := c.entry; e.State != prepared || e.Owing != 0 {
		t.Errorf("before the timestamps: %+v", e)
	}
	c.expect(c.ingress, hello, tcfilter.Continue, hello)
	if e := c.entry; e.State != active || e.Owing != 1 || e.LastTimestamp != 100 || e.Slot != 100 {
		t.Errorf("after the timestamps: %+v", e)
	}
}

func TestClientClockWaitsForTheDistributorsTimestamp(t *testing.T) {
	c := load(t, translatePrograms).connect(t, &filtertest.Forms[0], active)
	c.expect(c.ingress, segment{c.client, c.vip, clientStart, vipStart, flagACK, 0, timestamps(555, 0), 0, 0}, tcfilter.Continue,
		segment{c.distributor, c.server, distributorStart, serverStart, flagACK, 0, timestamps(0, 0), 0, 0})
	if c.entry.ClientKnown != 0 {
		t.Errorf("the client's clock starts at 0: %+v", c.entry)
	}
}
