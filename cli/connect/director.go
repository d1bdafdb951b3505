// Package connect connects commands to the daemon that the command line names, and turns its errors into exit statuses.
package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Action returns the action of a command that accepts least to most arguments and sends requests to a director.
func Action(least, most int, f func(context.Context, *cli.Context, *api.Client) error) cli.ActionFunc {
	return cmdline.WithArguments(least, most, func(c *cli.Context) error { return WithDirector(c, f) })
}

// BalancerAction is like [Action] for the routes that distributors have too. Without --director, it connects to the distributor of a host
// that has no director. With --self, it connects to the agent of this host.
func BalancerAction(least, most int, f func(context.Context, *cli.Context, *api.Client) error) cli.ActionFunc {
	return cmdline.WithArguments(least, most, func(c *cli.Context) error {
		if c.Bool("self") {
			return withDaemon(c, api.AgentSocket, f)
		}
		if !c.IsSet("director") && onlyDistributor() {
			return withDaemon(c, distconf.DefaultSocket, f)
		}
		return WithDirector(c, f)
	})
}

// WithDirector runs f with a client for the director on the command line.
func WithDirector(c *cli.Context, f func(context.Context, *cli.Context, *api.Client) error) error {
	return withDaemon(c, c.String("director"), f)
}

func withDaemon(c *cli.Context, address string, f func(context.Context, *cli.Context, *api.Client) error) error {
	if c.IsSet("if-version") && strings.TrimSpace(c.String("if-version")) == "" {
		return cmdline.UsageErrorf(c, "--if-version is empty: write a version, or %s if there is no specification yet", admin.NoVersion)
	}
	d, err := To(c, address)
	if err != nil {
		return err
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, cmdline.ClusterTimeout)
	defer cancel()
	return ExitError(f(ctx, c, d))
}

// onlyDistributor reports whether this host has a distributor's socket, but no director's socket.
func onlyDistributor() bool {
	_, director := os.Stat(spec.DefaultSocket)
	_, distributor := os.Stat(distconf.DefaultSocket)
	return errors.Is(director, fs.ErrNotExist) && distributor == nil
}

// ExitError adds the exit status for an error from a director.
func ExitError(err error) error {
	var none *apiconn.NoResponseError
	var refused *admin.Error
	switch {
	case errors.As(err, &refused) && refused.Outcome == admin.Unknown:
		return cli.Exit(err, cmdline.ExitUnknown)
	case errors.As(err, &none):
		return cli.Exit(fmt.Sprintf("%v (%s)", err, adviceFor(none)), cmdline.ExitNoDirector)
	case errors.As(err, &refused) && refused.Conflict():
		return cli.Exit(err, cmdline.ExitConflict)
	}
	return err
}

// adviceFor returns what to do if a daemon does not respond.
func adviceFor(err *apiconn.NoResponseError) string {
	daemon, group := err.Daemon, SocketGroup(err.Where)
	switch {
	case apiconn.IsRemote(err.Where):
		return remoteAdvice(err)
	case errors.Is(err, fs.ErrPermission) && group != "":
		return fmt.Sprintf("only root and members of the group %[1]s may use it: sudo usermod -aG %[1]s $USER, then log in again", group)
	case errors.Is(err, fs.ErrPermission):
		return "only root may use it: try sudo"
	case strings.HasPrefix(daemon, "drover-"):
		return "is it running? systemctl status " + daemon
	case err.Where == spec.DefaultSocket && onlyDistributor():
		return "this host runs a distributor, but this command needs a director. Connect to one with --director"
	}
	return "is drover-director running? Connect to another one with --director"
}

// User returns the name of the calling user for the history.
func User() string {
	name := os.Getenv("SUDO_USER")
	if u, err := user.Current(); name == "" && err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return name + "@" + host
}

// SocketGroup returns the group that may use a socket; "" if only root may.
func SocketGroup(path string) string {
	var st unix.Stat_t
	if err := unix.Stat(strings.TrimPrefix(path, "unix://"), &st); err != nil || st.Gid == 0 || st.Mode&0o060 != 0o060 {
		return ""
	}
	g, err := user.LookupGroupId(strconv.Itoa(int(st.Gid)))
	if err != nil {
		return ""
	}
	return g.Name
}
