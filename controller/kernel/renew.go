package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// maxBatch limits the addresses of one system call, so that they fit into the socket's buffer, and into callTimeout.
const maxBatch = 256

// renewer changes many addresses with one system call and one reply: a director renews all its VIPs every second.
type renewer struct{ conn *netlink.Conn }

func (r *renewer) close() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}

// send sends the messages for each address and requests an acknowledgement for the last one. It returns the first error.
func (r *renewer) send(header netlink.Header, addresses []Held, life time.Duration) (err error) {
	if r.conn == nil {
		if r.conn, err = netlink.Dial(unix.NETLINK_ROUTE, nil); err != nil {
			return fmt.Errorf("failed to open an rtnetlink socket: %w", err)
		}
		_ = r.conn.SetOption(netlink.CapAcknowledge, true) // shorter replies
	}
	defer func() {
		if err != nil {
			r.close() // the socket may still contain replies to the rest
		}
	}()
	messages := make([]netlink.Message, 0, len(addresses))
	for _, a := range addresses {
		for _, flags := range addressFlags(a.Prefix, life) {
			data, err := addressMessage(a, life, flags)
			if err != nil {
				return err
			}
			messages = append(messages, netlink.Message{Header: header, Data: data})
		}
	}
	messages[len(messages)-1].Header.Flags |= netlink.Acknowledge
	if err := r.conn.SetDeadline(time.Now().Add(callTimeout)); err != nil {
		return err
	}
	if _, err := r.conn.SendMessages(messages); err != nil {
		return err
	}
	_, err = r.conn.Receive() // the first error, or the acknowledgement
	return err
}

// addressMessage returns struct ifaddrmsg (include/uapi/linux/if_addr.h) with the attributes of an address.
func addressMessage(a Held, life time.Duration, flags uint32) ([]byte, error) {
	family, addr := byte(unix.AF_INET), a.Prefix.Addr().AsSlice()
	if a.Prefix.Addr().Is6() {
		family = unix.AF_INET6
	}
	b := binary.NativeEndian.AppendUint32([]byte{family, byte(a.Prefix.Bits()), 0, unix.RT_SCOPE_UNIVERSE}, uint32(a.Index))
	attrs := netlink.NewAttributeEncoder()
	attrs.Bytes(unix.IFA_LOCAL, addr)
	attrs.Bytes(unix.IFA_ADDRESS, addr)
	if a.Prefix.Addr().Is4() && a.Prefix.Bits() < 31 {
		attrs.Bytes(unix.IFA_BROADCAST, binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(addr)|^uint32(0)>>a.Prefix.Bits()))
	}
	if flags != 0 {
		attrs.Uint32(unix.IFA_FLAGS, flags)
	}
	// struct ifa_cacheinfo: preferred and valid lifetime, and two times that the kernel sets.
	info := binary.NativeEndian.AppendUint32(make([]byte, 4, 16), validLifetime(life))
	attrs.Bytes(unix.IFA_CACHEINFO, info[:16])
	rest, err := attrs.Encode()
	return append(b, rest...), err
}

func (r *rtnetlink) renewAll(ctx context.Context, addresses []Held, life time.Duration) []error {
	header := netlink.Header{Type: unix.RTM_NEWADDR, Flags: netlink.Request | netlink.Create | netlink.Replace}
	return r.changeAll(ctx, header, addresses, life, func(a Held) error { return r.setAddress(ctx, a.Index, a.Prefix, life) })
}

func (r *rtnetlink) deleteAll(ctx context.Context, addresses []Held) []error {
	header := netlink.Header{Type: unix.RTM_DELADDR, Flags: netlink.Request}
	return r.changeAll(ctx, header, addresses, Forever, func(a Held) error { return r.deleteAddress(ctx, a.Index, a.Prefix) })
}

// changeAll changes addresses in batches. It repeats a failed batch with single, to identify the failures.
func (r *rtnetlink) changeAll(ctx context.Context, h netlink.Header, list []Held, life time.Duration, single func(Held) error) []error {
	errs := make([]error, 0, len(list))
	var err error
	stuck := false // further calls would wait as long
	for batch := range slices.Chunk(list, maxBatch) {
		if !stuck {
			err = r.do(ctx, func() error { return r.renew.send(h, batch, life) })
			stuck = err != nil && (errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil)
		}
		for _, a := range batch {
			switch {
			case err == nil:
				errs = append(errs, nil)
			case stuck:
				errs = append(errs, fmt.Errorf("failed to change %s on interface %d: %w", a.Prefix, a.Index, err))
			default:
				errs = append(errs, single(a))
			}
		}
	}
	return errs
}
