package apisocket

import (
	"context"
	"fmt"
	"math"
	"net"
	"os"
	"os/user"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/access"
)

type callerKey struct{}

// withCaller is the ConnContext of a server on a Unix socket: it stores the user of the client, as reported by the kernel.
func withCaller(ctx context.Context, c net.Conn) context.Context {
	u, ok := c.(*net.UnixConn)
	if !ok {
		return ctx
	}
	raw, err := u.SyscallConn()
	if err != nil {
		return ctx
	}
	var cred *unix.Ucred
	if err := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); err != nil || cred == nil {
		return ctx
	}
	return context.WithValue(ctx, callerKey{}, callerID(cred))
}

// callerID returns the user ID of a process. For root, it returns the ID of the login user, which sudo keeps. The kernel reports no login user
// for daemons and in most containers.
func callerID(cred *unix.Ucred) uint32 {
	if cred.Uid != 0 || cred.Pid <= 0 {
		return cred.Uid
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", cred.Pid))
	if err != nil {
		return cred.Uid
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 32)
	if err != nil || id == math.MaxUint32 {
		return cred.Uid
	}
	return uint32(id)
}

// Caller returns the sender of a request for the history: claimed, in the form USER@HOST, if the kernel confirms the user, and otherwise the real user
// with claimed in parentheses. Requests from within this process keep claimed. For a request over TLS, it is always the authenticated user.
func Caller(ctx context.Context, claimed string) string {
	if u := access.FromContext(ctx); u != nil {
		return u.String()
	}
	id, ok := ctx.Value(callerKey{}).(uint32)
	if !ok {
		return claimed
	}
	name := "uid " + strconv.FormatUint(uint64(id), 10)
	if u, err := user.LookupId(strconv.FormatUint(uint64(id), 10)); err == nil {
		name = u.Username
	}
	if claimedUser, _, _ := strings.Cut(claimed, "@"); claimedUser == name {
		return claimed
	}
	host, _ := os.Hostname()
	if name += "@" + host; claimed == "" {
		return name
	}
	return name + " (as " + claimed + ")"
}
