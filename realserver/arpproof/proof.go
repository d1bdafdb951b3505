package arpproof

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
)

// Result is the result of a test.
type Result uint8

const (
	Unproven Result = iota
	Silent
	Answers
)

func (r Result) String() string {
	switch r {
	case Unproven:
		return "unproven"
	case Silent:
		return "silent"
	case Answers:
		return "answers"
	}
	return fmt.Sprintf("Result(%d)", uint8(r))
}

// MarshalText implements encoding.TextMarshaler.
func (r Result) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// Interface is the interface that receives the requests. It must be up, have a carrier, be an Ethernet interface with ARP, and not be a port
// of a bridge or bond, whose packets do not reach the kernel's IP stack.
type Interface struct {
	Index int
	Name  string
	MAC   frame.MAC
	Own   []netip.Addr // its usable addresses, in the kernel's order; one of each family serves as the control
}

// Verdict is the result for one address on one interface.
type Verdict struct {
	Addr      netip.Addr `json:"address"`
	Interface string     `json:"interface"`
	Result    Result     `json:"result"`
	Reason    string     `json:"reason,omitempty"` // why silence is unproven, or what limits the proof
}

const (
	// chunk is the number of addresses before each control request. Their requests and replies fit into a socket buffer
	// (212,992 bytes by default; a reply takes about 800 bytes, a request, which has its own page, 5,000).
	chunk = 8
	// maxQueued exceeds the number of frames in a full socket buffer.
	maxQueued = 1024
	// controlTries and controlWait limit the wait for the reply to the control request, which an idle kernel sends before the injection
	// returns.
	controlTries = 3
	controlWait  = 250 * time.Millisecond
	// grace is the additional time to wait for replies: with packet steering (RPS), another CPU may still be processing an earlier request.
	grace = 20 * time.Millisecond
	// blindWait is the time to wait for replies if there is no control address.
	blindWait = 100 * time.Millisecond
)

// Prover runs the tests. It is not safe for concurrent use.
type Prover struct {
	log  *slog.Logger
	ways []way // in order of preference
}

// way is a method to inject frames into the kernel.
type way interface {
	String() string
	// open prepares an interface. The error explains why this method does not work there.
	open(ifi Interface) (injector, error)
	close()
}

// injector makes one interface receive frames.
type injector interface {
	inject(frame []byte) error
	close()
}

// New returns a Prover. It requires CAP_NET_RAW, CAP_NET_ADMIN and, for BPF, CAP_BPF.
func New(log *slog.Logger) *Prover {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Prover{log: log, ways: []way{&xdp{}, &redirect{}}}
}

// Close releases the kernel resources of the Prover.
func (p *Prover) Close() {
	for _, w := range p.ways {
		w.close()
	}
}

// Prove returns a verdict for each address, in the order of addrs. Its time depends on the address families more than on the number of
// addresses. It takes up to a second if the control request is not answered.
func (p *Prover) Prove(ctx context.Context, ifi Interface, addrs []netip.Addr) []Verdict {
	verdicts := make([]Verdict, len(addrs))
	var families [2]map[netip.Addr]*Verdict
	for i, a := range addrs {
		verdicts[i] = Verdict{Addr: a, Interface: ifi.Name}
		f := 0
		if a.Is6() {
			f = 1
		}
		if families[f] == nil {
			families[f] = make(map[netip.Addr]*Verdict)
		}
		families[f][a] = &verdicts[i]
	}
	for f, list := range families {
		if len(list) == 0 {
			continue
		}
		reason, err := p.proveFamily(ctx, ifi, f == 0, list)
		for _, v := range list {
			switch {
			case v.Result == Answers:
			case err != nil:
				v.Reason = err.Error()
			default:
				v.Result, v.Reason = Silent, reason
			}
		}
	}
	return verdicts
}

// proveFamily sends requests for addresses of one family and records those that are answered. Without an error, the others were not
// answered; reason then states what limits that proof.
func (p *Prover) proveFamily(ctx context.Context, ifi Interface, ipv4 bool, list map[netip.Addr]*Verdict) (reason string, err error) {
	asker := newAsker(ipv4)
	control := controlAddress(ifi.Own, ipv4, list)
	conn, err := listen(ifi, asker.mac)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	inj, err := p.open(ifi)
	if err != nil {
		return "", err
	}
	defer inj.close()
	defer asker.forget(ifi.Index)

	w := &watch{conn: conn, asker: asker.mac, list: list}
	for part := range slices.Chunk(slices.SortedFunc(maps.Keys(list), netip.Addr.Compare), chunk) {
		var requests [][]byte
		for _, a := range part {
			requests = append(requests, frame.Question(asker.mac, asker.source, a), frame.DirectQuestion(ifi.MAC, asker.mac, asker.source, a))
		}
		if err := w.deliver(ctx, inj, requests); err != nil {
			return "", err
		}
		if control.IsValid() {
			if err := p.control(ctx, w, inj, asker, ifi, control); err != nil {
				return "", err
			}
		}
	}
	wait := grace
	if !control.IsValid() {
		wait = blindWait
		reason = fmt.Sprintf("no control request was possible: %s has no usable address of this family", ifi.Name)
	}
	if _, err := w.until(ctx, wait, nil); err != nil {
		return "", err
	}
	// A dropped reply must not be mistaken for silence.
	if st, err := conn.Stats(); err != nil {
		return "", fmt.Errorf("failed to determine whether replies were dropped: %w", err)
	} else if st.Drops > 0 {
		return "", fmt.Errorf("%d frames were dropped, because this host sends too many replies at once", st.Drops)
	}
	return reason, nil
}

// controlAddress returns an address of a family that is not being tested, if there is one. It avoids VIPs, which the host's director
// removes at any time: the kernel lists them after older IPv4 addresses, but before older and link-local IPv6 addresses.
func controlAddress(own []netip.Addr, ipv4 bool, tested map[netip.Addr]*Verdict) netip.Addr {
	oldestFirst := slices.Backward(own)
	if ipv4 {
		oldestFirst = slices.All(own)
	}
	for _, a := range oldestFirst {
		if a.Is4() == ipv4 && tested[a] == nil {
			return a
		}
	}
	return netip.Addr{}
}

// control sends a request that the kernel must answer, and waits for the reply.
func (p *Prover) control(ctx context.Context, w *watch, inj injector, asker asker, ifi Interface, own netip.Addr) error {
	for range controlTries {
		if err := inj.inject(frame.Question(asker.mac, asker.source, own)); err != nil {
			return err
		}
		answered, err := w.until(ctx, controlWait, func(c frame.Claim, request []byte) bool {
			return request == nil && c.Addr == own && c.To == asker.mac
		})
		if err != nil || answered {
			return err
		}
	}
	return fmt.Errorf("the control request failed: the kernel did not answer for %s either, which is an address of %s", own, ifi.Name)
}

// open selects the first method that works, and discards those that this kernel does not support.
func (p *Prover) open(ifi Interface) (injector, error) {
	var errs []error
	for _, w := range p.ways {
		inj, err := w.open(ifi)
		if err == nil {
			return inj, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", w, err))
	}
	return nil, fmt.Errorf("cannot inject test requests into the kernel: %w", joined(errs))
}

// joined prints errors on one line.
type joined []error

func (j joined) Error() string {
	s := ""
	for i, err := range j {
		if i > 0 {
			s += "; "
		}
		s += err.Error()
	}
	return s
}

func (j joined) Unwrap() []error { return j }

// asker is the fictitious neighbour that sends the requests.
type asker struct {
	mac    frame.MAC
	source netip.Addr // IPv6 only
}

func newAsker(ipv4 bool) asker {
	// Locally administered, unicast.
	mac := frame.MAC{0x02}
	_, _ = rand.Read(mac[1:]) // never fails
	if ipv4 {
		return asker{mac: mac}
	}
	// Modified EUI-64 (RFC 4291 appendix A).
	return asker{mac: mac, source: netip.AddrFrom16([16]byte{0xfe, 0x80, 8: mac[0] ^ 2, 9: mac[1], 10: mac[2], 11: 0xff, 12: 0xfe, 13: mac[3], 14: mac[4], 15: mac[5]})}
}

// forget deletes the kernel's neighbour entry for an IPv6 asker, which it would otherwise try to verify later.
func (a asker) forget(index int) {
	if a.source.IsValid() {
		_ = netlink.NeighDel(&netlink.Neigh{LinkIndex: index, Family: unix.AF_INET6, IP: a.source.AsSlice()})
	}
}

// watch reads the frames that a packet socket captures on the interface.
type watch struct {
	conn  *packet.Conn
	asker frame.MAC
	list  map[netip.Addr]*Verdict
	buf   [512]byte
}

// deliver injects requests, and waits until the interface has received each. An injection that returns no error may still have lost its
// frame, for example in a full backlog queue, and the reply to a later control request does not rule that out.
func (w *watch) deliver(ctx context.Context, inj injector, requests [][]byte) error {
	for _, r := range requests {
		if err := inj.inject(r); err != nil {
			return err
		}
	}
	all, err := w.until(ctx, controlTries*controlWait, func(_ frame.Claim, received []byte) bool {
		requests = slices.DeleteFunc(requests, func(r []byte) bool { return bytes.HasPrefix(received, r) })
		return len(requests) == 0
	})
	if err == nil && !all {
		err = errors.New("not all test requests were received on the interface")
	}
	return err
}

// until records replies until done returns true for a frame or d has passed. A frame is a reply sent by this host or, if request is not
// nil, a received request.
func (w *watch) until(ctx context.Context, d time.Duration, done func(c frame.Claim, request []byte) bool) (bool, error) {
	if err := w.conn.SetReadDeadline(time.Now().Add(d)); err != nil {
		return false, err
	}
	for late := 0; ctx.Err() == nil; {
		n, _, err := w.conn.ReadFrom(w.buf[:])
		if errors.Is(err, os.ErrDeadlineExceeded) { // if this process has stalled, frames are still queued
			late++
			n, err = w.readQueued()
			if errors.Is(err, unix.EAGAIN) || late > maxQueued {
				return false, nil
			}
		}
		if err != nil {
			return false, fmt.Errorf("failed to watch the interface: %w", err)
		}
		var request []byte
		if n >= frame.HeaderLen && frame.MAC(w.buf[6:12]) == w.asker {
			request = w.buf[:n]
		}
		c, ok := frame.ParseClaim(w.buf[:n])
		if ok && request == nil {
			// The host answered, regardless of the destination.
			if v := w.list[c.Addr]; v != nil {
				v.Result = Answers
			}
		}
		if done != nil && (ok || request != nil) && done(c, request) {
			return true, nil
		}
	}
	return false, ctx.Err()
}

// readQueued reads a frame without waiting, regardless of the deadline. It returns EAGAIN if there is none.
func (w *watch) readQueued() (n int, err error) {
	raw, err := w.conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	if err := raw.Control(func(fd uintptr) { n, err = unix.Read(int(fd), w.buf[:]) }); err != nil {
		return 0, err
	}
	return n, err
}

// listen opens a packet socket for replies sent on ifi and for received requests of the asker.
func listen(ifi Interface, asker frame.MAC) (*packet.Conn, error) {
	hi, lo := binary.BigEndian.Uint32(asker[:4]), uint32(binary.BigEndian.Uint16(asker[4:]))
	filter, err := bpf.Assemble([]bpf.Instruction{
		/* 0 */ bpf.LoadExtension{Num: bpf.ExtType},
		/* 1 */ bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 5},
		// Incoming: requests from the asker.
		/* 2 */ bpf.LoadAbsolute{Off: 6, Size: 4},
		/* 3 */ bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: hi, SkipTrue: 12},
		/* 4 */ bpf.LoadAbsolute{Off: 10, Size: 2},
		/* 5 */ bpf.JumpIf{Cond: bpf.JumpEqual, Val: lo, SkipTrue: 9},
		/* 6 */ bpf.RetConstant{Val: 0},
		// Outgoing: ARP replies and neighbour advertisements.
		/* 7 */ bpf.LoadAbsolute{Off: 12, Size: 2},
		/* 8 */ bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(frame.TypeARP), SkipTrue: 2},
		/* 9 */ bpf.LoadAbsolute{Off: frame.HeaderLen + 6, Size: 2},
		/* 10 */ bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(frame.OpReply), SkipTrue: 4, SkipFalse: 5},
		/* 11 */ bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(frame.TypeIPv6), SkipTrue: 4},
		/* 12 */ bpf.LoadAbsolute{Off: frame.HeaderLen + 6, Size: 1},
		/* 13 */ bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_ICMPV6, SkipTrue: 2},
		/* 14 */ bpf.Jump{Skip: 2},
		/* 15 */ bpf.RetConstant{Val: 512},
		/* 16 */ bpf.RetConstant{Val: 0},
		/* 17 */ bpf.LoadAbsolute{Off: frame.HeaderLen + 40, Size: 1},
		/* 18 */ bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 136, SkipTrue: 1},
		/* 19 */ bpf.RetConstant{Val: 512},
		/* 20 */ bpf.RetConstant{Val: 0},
	})
	if err != nil {
		panic(fmt.Sprintf("proof: %v", err))
	}
	conn, err := packet.Listen(&net.Interface{Index: ifi.Index}, packet.Raw, unix.ETH_P_ALL, &packet.Config{Filter: filter})
	if err != nil {
		hint := ""
		if errors.Is(err, unix.EPERM) {
			hint = " (needs root or CAP_NET_RAW)"
		}
		return nil, fmt.Errorf("failed to open a packet socket on %s: %w%s", ifi.Name, err, hint)
	}
	return conn, nil
}
