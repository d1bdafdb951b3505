package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/arp/frame"
	"github.com/drover-lb/drover/internal/host/hostaddr"
)

// Claimants sends a request for addr every d, and reports for each request which hosts have answered it and which have claimed the address
// in any other way since; such claims reach every host on the link. It runs until ctx ends.
//
// Replies are not numbered. A reply that the kernel receives within d of a request counts as the reply to it, assuming that the network
// delay is less than d. If the next request is late on a busy host, a later reply may belong to the host's own neighbour discovery. It
// counts like any other claim, and the address may have moved in the meantime. So does a reply to another MAC address, which a switch
// floods if it does not know that address, as when an agent tests its own host.
func Claimants(ctx context.Context, w *Writer, addr netip.Addr, d time.Duration) error {
	link, source, err := linkOf(addr)
	if err != nil {
		return err
	}
	mac, ok := frame.Ethernet(link)
	if !ok {
		return fmt.Errorf("interface %q is not an Ethernet interface", link.Name)
	}
	fd, err := listen(link, addr)
	if err != nil {
		return fmt.Errorf("failed to listen on %q: %w", link.Name, err)
	}
	defer unix.Close(fd)
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return fmt.Errorf("failed to create an event: %w", err)
	}
	defer unix.Close(wake)
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		_, _ = unix.Write(wake, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // an event counter only fails at 2^64
	})
	defer func() {
		if !stop() {
			<-stopped // the file descriptor may be reused after this function returns
		}
	}()

	to := &unix.SockaddrLinklayer{Ifindex: link.Index, Protocol: htons(etherType(addr))}
	buf, oob := make([]byte, 2048), make([]byte, 64)
	e := Event{Kind: Answers}
	var asked time.Time
	interval := d
	receive := func() error {
		for {
			n, oobn, _, _, err := unix.Recvmsg(fd, buf, oob, unix.MSG_DONTWAIT)
			switch {
			case errors.Is(err, unix.EAGAIN):
				return nil
			case errors.Is(err, unix.EINTR):
				continue
			case errors.Is(err, unix.ENETDOWN): // the interface is down: treat it like silence
				continue
			case err != nil:
				return fmt.Errorf("failed to listen on %q: %w", link.Name, err)
			}
			c, ok := frame.ParseClaim(buf[:n])
			if !ok || c.Addr != addr || c.MAC == mac {
				continue
			}
			if m := c.MAC.String(); !slices.Contains(e.MACs, m) {
				e.MACs = append(e.MACs, m)
			}
			late := received(oob[:oobn]).Sub(asked)
			isOurs, isInTime := c.Kind == frame.Answer && c.To == mac, late >= 0 && late <= interval
			if m := c.MAC.String(); isOurs && isInTime && !slices.Contains(e.Answered, m) {
				e.Answered = append(e.Answered, m)
			}
		}
	}
	// If many hosts share one CPU, a late request leaves a time without observation.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, -20) // fails without root, which is harmless

	w.Write(Event{Kind: Ready, At: Now()})
	due := Now()
	for n := 0; ; n++ {
		if err := receive(); err != nil {
			return err
		}
		now := Now()
		if n > 0 {
			e.At = now
			slices.Sort(e.MACs)
			slices.Sort(e.Answered)
			w.Write(e)
		}
		if ctx.Err() != nil {
			return nil
		}
		e = Event{Kind: Answers, Start: now}
		from := source
		if addr.Is4() && n%2 == 1 {
			from = netip.Addr{} // RFC 5227's form, which is answered by hosts that check the sender address
		}
		asked, interval = kernelTime(), stretched(ctx, d, maxClaimPause)
		// Requests that cannot be sent, for example without a carrier, are treated as unanswered.
		if err := unix.Sendto(fd, frame.Question(mac, from, addr), 0, to); err != nil &&
			!errors.Is(err, unix.ENETDOWN) && !errors.Is(err, unix.ENOBUFS) {
			return fmt.Errorf("failed to send a request for %s on %q: %w", addr, link.Name, err)
		}
		due += interval * ((Now()-due)/interval + 1) // late requests are skipped
		for wait := due - Now(); wait > 0 && ctx.Err() == nil; wait = due - Now() {
			ts := unix.NsecToTimespec(int64(wait))
			if _, err := unix.Ppoll([]unix.PollFd{{Fd: int32(wake), Events: unix.POLLIN}}, &ts, nil); err != nil && !errors.Is(err, unix.EINTR) {
				return fmt.Errorf("failed to wait: %w", err)
			}
		}
	}
}

// kernelTime returns the wall clock, which the kernel uses to timestamp packets. It is read for each packet, because a cached offset to
// another clock could be slightly wrong, so that a reply appears to precede its request.
func kernelTime() time.Time { return time.Unix(0, clock(unix.CLOCK_REALTIME)) }

// received returns when the kernel received a packet, by its wall clock; the current time if there is no timestamp.
func received(oob []byte) time.Time {
	list, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return kernelTime()
	}
	for _, m := range list {
		// struct timespec, time(7); its size is different on 32-bit systems
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SCM_TIMESTAMPNS && len(m.Data) == 16 {
			return time.Unix(int64(binary.NativeEndian.Uint64(m.Data)), int64(binary.NativeEndian.Uint64(m.Data[8:])))
		}
	}
	return kernelTime()
}

func etherType(addr netip.Addr) uint16 {
	if addr.Is4() {
		return unix.ETH_P_ARP
	}
	return unix.ETH_P_IPV6
}

func htons(v uint16) uint16 { return v<<8 | v>>8 }

// listen opens a packet socket for ARP or for neighbour discovery.
func listen(link *net.Interface, addr netip.Addr) (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0) // receives nothing until it is bound
	if err != nil {
		return -1, err
	}
	err = func() error {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1); err != nil {
			return err
		}
		if addr.Is6() {
			prog, err := bpf.Assemble([]bpf.Instruction{
				bpf.LoadAbsolute{Off: frame.HeaderLen + 6, Size: 1}, // next header
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_ICMPV6, SkipFalse: 1},
				bpf.RetConstant{Val: 2048},
				bpf.RetConstant{Val: 0},
			})
			if err != nil {
				return err
			}
			raw := make([]unix.SockFilter, len(prog))
			for i, p := range prog {
				raw[i] = unix.SockFilter{Code: p.Op, Jt: p.Jt, Jf: p.Jf, K: p.K}
			}
			if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
				&unix.SockFprog{Len: uint16(len(raw)), Filter: &raw[0]}); err != nil {
				return err
			}
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: link.Index, Protocol: htons(etherType(addr))})
	}()
	if err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// linkOf returns the interface whose subnet contains addr, and the address for sending requests.
func linkOf(addr netip.Addr) (*net.Interface, netip.Addr, error) {
	ifs, err := net.Interfaces()
	if err != nil {
		return nil, netip.Addr{}, err
	}
	for _, i := range ifs {
		addrs, err := hostaddr.Of(&i)
		if err != nil {
			return nil, netip.Addr{}, err
		}
		var found, linkLocal netip.Addr
		for _, p := range addrs {
			switch {
			case p.Addr().Is6() && p.Addr().IsLinkLocalUnicast():
				linkLocal = p.Addr()
			case p.Contains(addr) && !p.IsSingleIP() && i.Flags&net.FlagLoopback == 0:
				found = p.Addr()
			}
		}
		if !found.IsValid() {
			continue
		}
		if addr.Is6() && linkLocal.IsValid() {
			found = linkLocal // allows requests for addresses without a matching subnet
		}
		return &i, found, nil
	}
	return nil, netip.Addr{}, fmt.Errorf("%s is not in a subnet of this host", addr)
}
