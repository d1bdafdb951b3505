// Command drover-speaker advertises the virtual IPs of the director on this host to routers over BGP.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/controller/speaker/sessions"
	"github.com/drover-lb/drover/internal/cmdline/manpage"
	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/daemon"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/wakeup"
)

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	c := daemon.Command{
		Name:  "drover-speaker",
		Usage: "advertise the virtual IPs of this host to routers over BGP",
		Description: "Maintains the BGP and BFD sessions with the routers in the director's file (bgp), and advertises the virtual IPs that it\n" +
			"receives from the director (announce: bgp). It has no configuration of its own. While the director restarts, the sessions stay up\n" +
			"and routers keep sending packets. After 10 seconds without a director, the speaker lowers the preference of its routes,\n" +
			"and after 45 seconds it withdraws them.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "socket", Value: bgpconf.DefaultSocket, Usage: "listen for the director at `PATH`, which is bgp: socket in its file"},
		},
		Manual: manpage.Daemon{
			Files: [][2]string{
				{bgpconf.DefaultSocket, "the socket for the director"},
			},
			SeeAlso: "\\fBdrover\\fR(1), \\fBdrover\\-director\\fR(8)",
		},
		Serve: serve,
	}
	return c.Run(args, stdout, stderr)
}

func serve(ctx context.Context, c *cli.Context, p *daemon.Process) error {
	process.LockProgram(p.Log)
	if err := process.RaisePriority(); err != nil {
		p.Log.Warn("failed to raise the priority of this process: on a busy CPU, BGP sessions may time out", "error", err)
	}
	l, err := listen(c.String("socket"))
	if err != nil {
		return err
	}
	s := sessions.New(p.Log.With("component", "bgp"))
	srv := speaker.NewServer(s, process.Version(), p.Log)
	p.Notifier.Ready()
	go feedWatchdog(ctx, s, p.Notifier.Heartbeat(), p.Notifier.Alive)
	err = apisocket.Serve(ctx, l, srv.Handler())
	// Without a notification, routers keep the paths for a while (graceful restart, RFC 4724): this may be an upgrade, and the kernel keeps
	// forwarding. Without advertised routes, there is nothing to keep.
	if srv.Withdrawn() {
		s.Close()
	}
	return err
}

// feedWatchdog notifies the watchdog for as long as the sessions respond, until ctx ends.
func feedWatchdog(ctx context.Context, s speaker.Sessions, interval time.Duration, alive func()) {
	for interval > 0 && wakeup.Sleep(ctx, interval) {
		if _, err := s.Peers(ctx); err == nil {
			alive()
		}
	}
}

// listen opens the socket, or uses the one from systemd.
func listen(path string) (net.Listener, error) {
	given, err := activation.Listeners()
	if err != nil {
		return nil, fmt.Errorf("failed to use the socket from systemd: %w", err)
	}
	switch len(given) {
	case 0:
		return apisocket.Listen(path)
	case 1:
		if given[0] != nil {
			return given[0], nil
		}
	}
	return nil, errors.New("unexpected sockets from systemd: drover-speaker.socket must have exactly one ListenStream")
}
