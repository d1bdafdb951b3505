package splice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// distributorUser runs the packaged distributor.
	distributorUser = "drover-distributor"
	maxSessions     = 16
	sessionBuffer   = 16 << 20 // bytes; a new distributor receives all connections at once
)

// session is the connection of a distributor's process.
type session struct {
	conn        *directreturn.Conn
	distributor uint64 // hash of its name; 0 before its hello
	servers     []netip.Addr
}

// listen opens the socket for distributors. Only root, the user of this process and [distributorUser] may connect.
func listen(path string) (l *net.UnixListener, users []int, err error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	l, err = net.ListenUnix(directreturn.Network, &net.UnixAddr{Name: path, Net: directreturn.Network})
	if err != nil {
		return nil, nil, err
	}
	users = []int{0, os.Geteuid()}
	err = os.Chmod(path, 0o600)
	if u, missing := user.Lookup(distributorUser); missing == nil {
		uid, _ := strconv.Atoi(u.Uid)
		users = append(users, uid)
		err = errors.Join(err, os.Chown(path, uid, -1))
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("failed to restrict the socket: %w", err), l.Close())
	}
	return l, users, nil
}

// admit checks the user of a new connection, and enlarges its buffer.
func admit(c *net.UnixConn, users []int) (ok bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		ok = err == nil && slices.Contains(users, int(peer.Uid))
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sessionBuffer) // otherwise it takes several sweeps
	})
	return ok
}

// serve accepts distributors until ctx ends.
func (a *Agent) serve(ctx context.Context) {
	l, users, err := listen(filepath.Join(a.Dir, directreturn.SocketName))
	if err != nil {
		a.Log.Warn("cannot open the socket for direct return", "error", err)
		return
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	var running sync.WaitGroup
	defer running.Wait()
	places := make(chan struct{}, maxSessions)
	for ctx.Err() == nil {
		c, err := l.AcceptUnix()
		switch {
		case err != nil:
			wakeup.Sleep(ctx, sweepInterval)
		case len(places) == maxSessions || !admit(c, users):
			_ = c.Close()
		default:
			places <- struct{}{}
			running.Go(func() {
				a.runSession(ctx, &session{conn: directreturn.NewConn(c)})
				<-places
			})
		}
	}
}

func (a *Agent) runSession(ctx context.Context, s *session) {
	defer context.AfterFunc(ctx, s.conn.Close)()
	defer a.endSession(s)
	for {
		list, fds, err := s.conn.Receive()
		if err != nil {
			return
		}
		a.mu.Lock()
		var replies []directreturn.Message
		for i := range list {
			if reply := a.request(s, &list[i], &fds); reply.Kind != 0 {
				replies = append(replies, reply)
			}
		}
		closeAll(fds...) // before the distributor gets an answer
		a.mu.Unlock()
		s.conn.Send(replies...)
	}
}

// request handles a message of a distributor, and returns the reply if there is one. It removes the sockets that it keeps from fds.
func (a *Agent) request(s *session, m *directreturn.Message, fds *[]int) (reply directreturn.Message) {
	w, now := a.forwarder, time.Now()
	var f *flow[forwarding]
	if w != nil && w.byID[m.ID] != nil && w.byID[m.ID].role.distributor == s.distributor {
		f = w.byID[m.ID]
	}
	answer := func(why directreturn.Reason) directreturn.Message {
		return directreturn.Message{Kind: directreturn.Answer, ID: m.ID, Reason: why}
	}
	switch {
	case m.Kind == directreturn.Hello:
		a.greet(s, m.Data)
	case m.Kind == directreturn.Offer:
		if why := a.offer(s, m, *fds, now); why != directreturn.None {
			return answer(why)
		}
		*fds = (*fds)[:1]
	case m.Kind == directreturn.Release:
		if f != nil {
			w.release(f, now)
		}
		return answer(directreturn.Timeout)
	case m.Kind == directreturn.Query && f == nil:
		return directreturn.Message{Kind: directreturn.Broken, ID: m.ID}
	case m.Kind == directreturn.Query:
		f.role.session, f.role.pending = s, f.role.latest.Kind != 0
	}
	return reply
}

func (a *Agent) offer(s *session, m *directreturn.Message, fds []int, now time.Time) directreturn.Reason {
	switch {
	case len(fds) != 2: // this process has no descriptors left
		return directreturn.Full
	case a.forwarder == nil || s.distributor == 0:
		return directreturn.HostUnfit
	}
	return a.forwarder.offer(s, m, fds[0], fds[1], now)
}

func (a *Agent) greet(s *session, data []byte) {
	var d directreturn.Distributor
	if json.Unmarshal(data, &d) != nil {
		return
	}
	if s.distributor == 0 {
		s.distributor = xxhash.Sum64String(d.Name) | 1
		a.sessions = append(a.sessions, s)
	}
	s.servers = d.Servers
	wakeup.Signal(a.changed)
}

func (a *Agent) endSession(s *session) {
	s.conn.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sessions = slices.DeleteFunc(a.sessions, func(x *session) bool { return x == s })
	if a.forwarder != nil {
		for _, f := range a.forwarder.byID {
			if f.role.session == s {
				f.role.session = nil
			}
		}
	}
	wakeup.Signal(a.changed)
}
