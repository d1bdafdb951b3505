package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/conf/secrets"
)

// datagram sends a datagram, and passes received ones to match until it accepts one as the reply.
func (w *wire) datagram(ctx context.Context, b []byte, match func(answer []byte) (ours bool, err error)) error {
	c, err := w.dial(ctx, "udp")
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	p, changed := c.(*portConn)
	if changed {
		w.nat.Unanswered(unix.IPPROTO_UDP, w.own(p), w.target.Place.To)
	}
	if _, err := c.Write(b); err != nil {
		return err
	}
	answer := make([]byte, maxDatagram)
	for {
		n, err := c.Read(answer)
		if changed && (err == nil || errors.Is(err, unix.ECONNREFUSED)) && !w.changed(p, unix.IPPROTO_UDP, p.port) {
			w.nat.Forget(w.target.Place.Via.Addr)
			return w.untouched()
		}
		if err != nil {
			return err
		}
		w.progress.connected.Store(true)
		if changed && !w.nat.Answered(unix.IPPROTO_UDP, w.own(p), w.target.Place.To) {
			return fmt.Errorf("replies come from %s instead of the VIP, and clients ignore them: the service must listen on %s, or reply from the destination address of the request (IP_PKTINFO)",
				w.target.Place.Via.Addr, w.target.Place.To.Addr())
		}
		if ours, err := match(answer[:n]); ours {
			return err
		}
	}
}

// udp sends a datagram, and compares the first reply. If the reply is optional, it waits for an error until the timeout.
func (w *wire) udp(ctx context.Context) error {
	c := &w.target.Check
	send, compare := c.Send, w.compareText
	if steps := c.Steps.List(); len(steps) > 0 {
		send, compare = steps[0].Send, w.compareBytes
	}
	err := w.datagram(ctx, []byte(send), func(reply []byte) (bool, error) { return true, compare(reply) })
	if c.ReplyOptional && errors.Is(err, os.ErrDeadlineExceeded) {
		return errSilence
	}
	return err
}

// compareText compares a reply with the key expect.
func (w *wire) compareText(reply []byte) error {
	expect := w.target.Check.Expect
	matches, err := regexp.Match(expect, reply)
	if err == nil && !matches {
		return &mismatchError{received: []byte(secrets.HideEcho(string(reply), w.target.Check.Send)), expect: expect}
	}
	return err
}

// compareBytes compares a reply with the expectation of the only step.
func (w *wire) compareBytes(reply []byte) error {
	step := w.target.Check.Steps.List()[0]
	match, err := step.Matcher()
	if err == nil && match(reply) < 0 {
		return &mismatchError{received: []byte(secrets.HideEcho(string(reply), step.Send)), expect: step.Expect}
	}
	return err
}
