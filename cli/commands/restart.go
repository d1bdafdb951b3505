package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

const (
	// restartWait limits the start of a daemon, which may have to wait for others of its cluster.
	restartWait = 2 * time.Minute
)

// daemons lists the daemons that can restart without losing connections.
var daemons = []string{"director", "speaker", "realserver", "distributor"}

func restartCommand() *cli.Command {
	return &cli.Command{
		Name: "restart", Usage: "restart the daemons of this host without losing balanced connections",
		UsageText: "drover restart [--force] [options] [director|speaker|realserver|distributor...]",
		Description: "Restarts the named daemons, or all that are running. An active director first hands its VIPs over, " +
			"which ends the connections to a floating address. It skips standbys whose trackers are worse than its own. " +
			"If no other director can take a VIP, it pauses until the new process and its trackers have started, " +
			"and its connections continue. A standalone or anycast director keeps forwarding, and routers keep their routes. " +
			"The voters and speakers of a cluster restart one at a time, even if this command runs on all " +
			"hosts at once. Needs systemd and root.\n\nA daemon keeps running if the installed program rejects its file, and so do the " +
			"last director of a cluster while the others are down, a voter without which the lease would end, " +
			"and a director whose lease would go to a standby with worse trackers.\n\n" +
			"A new distributor takes over the listeners, and the old one keeps its " +
			"connections until they end.",
		Flags: []cli.Flag{cmdline.DirectorFlag, resultFlag,
			&cli.BoolFlag{Name: "force", Usage: "restart even the last healthy director or a needed voter, or while others are still restarting"}},
		Action: restartAction,
	}
}

func restartAction(c *cli.Context) error {
	if err := checkResultFormat(c); err != nil {
		return err
	}
	for _, n := range c.Args().Slice() {
		if !slices.Contains(daemons, n) {
			return cmdline.UsageErrorf(c, "%q is not one of: %s", n, strings.Join(daemons, ", "))
		}
	}
	units, err := restartDaemons(c, c.Args().Slice())
	if len(units) == 0 && err == nil {
		err = checkUnmanagedDaemons(c)
	}
	switch {
	case len(units) == 0 && err != nil:
	case wantsJSON(c):
		report := newChangeReport("")
		for _, unit := range units {
			report.add("%s restarted", unit)
		}
		return errors.Join(err, output.PrintJSON(c.App.Writer, struct {
			changeReport
			Restarted []string `json:"restarted"`
		}{report, append([]string{}, units...)}))
	case len(units) == 0:
		_, err = fmt.Fprintln(c.App.Writer, "no daemon is running on this host")
	}
	return err
}

// restartDaemons restarts the named daemons, or all that are running. It returns the restarted units, even after an error.
func restartDaemons(c *cli.Context, names []string) (units []string, err error) {
	named := len(names) > 0
	if !named {
		names = daemons
	}
	for _, n := range names {
		unit := "drover-" + n
		if err := awaitActive(c, n); err != nil {
			var exit *exec.ExitError
			if !errors.As(err, &exit) {
				return units, err
			}
			if named {
				return units, fmt.Errorf("%s is not running: systemctl start %s", unit, unit)
			}
			continue
		}
		if err := restartDaemon(c, n); err != nil {
			return units, err
		}
		units = append(units, unit)
	}
	return units, nil
}

// awaitActive returns an error unless the unit of a daemon is active. It waits for a voter that is running, but does not vote yet.
func awaitActive(c *cli.Context, daemon string) error {
	unit := "drover-" + daemon
	socket, mayVote := map[string]string{"director": c.String("director"), "realserver": agentSocket}[daemon]
	err := systemctl(c.Context, "is-active", "--quiet", unit)
	if err == nil || !mayVote || !isListening(socket) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, restartWait)
	defer cancel()
	state, err := exec.CommandContext(ctx, "systemctl", "is-active", unit).Output()
	if string(state) == "activating\n" {
		return systemctl(c.Context, "start", unit) // waits for the start in progress
	}
	return err
}

func isListening(socket string) bool {
	conn, err := net.DialTimeout("unix", strings.TrimPrefix(socket, "unix://"), time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// The default sockets of the other daemons. Tests replace them, so that daemons on their host are not affected.
var agentSocket, distributorSocket = api.AgentSocket, distconf.DefaultSocket

// checkUnmanagedDaemons returns an error if a daemon listens on its socket although systemd reports none as active.
func checkUnmanagedDaemons(c *cli.Context) error {
	for _, socket := range []string{strings.TrimPrefix(c.String("director"), "unix://"), agentSocket, distributorSocket} {
		if isListening(socket) {
			return fmt.Errorf("nothing was restarted: %s is running (%s), but not under systemd; restart it with its own supervisor",
				api.Daemon(socket), socket)
		}
	}
	return nil
}

// restartDaemon restarts a running daemon, unless it could not come back, or its cluster cannot do without it.
func restartDaemon(c *cli.Context, daemon string) error {
	if daemon == "distributor" {
		return restartDistributor(c)
	}
	unit := "drover-" + daemon
	if err := prepareRestart(c, daemon); err != nil {
		return fmt.Errorf("%s keeps running: %w", unit, err)
	}
	var err error
	switch daemon {
	case "director":
		err = restartDirector(c)
	case "realserver":
		err = killAndRestart(c.Context, unit)
	default:
		err = restartUnit(c.Context, unit)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(textWriter(c), "%s restarted\n", unit)
	return err
}

// killDaemon ends a daemon with SIGKILL, which keeps the state that a graceful shutdown would undo. It only signals the main process:
// otherwise systemd 255.0 to 255.7 report an error for its threads. systemd then ends the other processes of the unit.
func killDaemon(ctx context.Context, unit string) error {
	return systemctl(ctx, "kill", "--kill-who=main", "--signal=KILL", unit)
}

func killAndRestart(ctx context.Context, unit string) error {
	if err := killDaemon(ctx, unit); err != nil {
		return err
	}
	return restartUnit(ctx, unit)
}

// restartUnit returns when the new process is ready.
func restartUnit(ctx context.Context, unit string) error {
	if err := systemctl(ctx, "restart", unit); err != nil {
		return fmt.Errorf("%w; %s may be stopped now, see: journalctl -u %[2]s", err, unit)
	}
	return nil
}

// prepareRestart returns once a director, a speaker or an agent may be ended.
func prepareRestart(c *cli.Context, daemon string) error {
	socket := c.String("director")
	switch daemon {
	case "realserver":
		socket = agentSocket
	case "speaker": // which has neither a file nor a vote
		if c.Bool("force") {
			return nil
		}
		return cmp.Or(awaitTurn(c, socket, api.AwaitSpeakerRestart, false), c.Context.Err())
	}
	next, found := nextInvocation(daemon, socket)
	// The file of a director that leaves its cluster only becomes valid with its turn.
	_, err := spec.LoadSettings(next.config)
	leaves := found && daemon == "director" && err == nil
	if found && !leaves {
		if err := next.check(c.Context); err != nil {
			return err
		}
	}
	standalone := found && daemon == "director" && len(next.directors()) == 0
	if err := awaitTurn(c, socket, api.AwaitRestart, standalone); err != nil && !c.Bool("force") {
		return err
	}
	if found && daemon == "director" && !c.Bool("force") {
		if err := next.checkCluster(c); err != nil {
			return err
		}
	}
	if leaves {
		return next.check(c.Context)
	}
	return c.Context.Err()
}

// awaitTurn waits while other voters or speakers of the cluster restart: packages are often upgraded on all hosts at once, and a majority
// of the voters must stay up. An agent that does not vote restarts at once. A director that will be standalone needs no majority.
func awaitTurn(c *cli.Context, socket string, route api.Route[gossip.RestartTurn], standalone bool) error {
	client, err := api.NewClient(socket)
	if err != nil {
		return err
	}
	waitingFor := ""
	for end := time.Now().Add(restartWait); time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(c.Context, cmdline.ClusterTimeout)
		turn, err := route.Call(ctx, client)
		cancel()
		if turn.Refusal != "" && !standalone {
			return errors.New(turn.Refusal)
		}
		if err != nil || len(turn.WaitsFor) == 0 {
			return nil
		}
		if names := strings.Join(turn.WaitsFor, ", "); names != waitingFor {
			waitingFor = names
			fmt.Fprintf(c.App.ErrWriter, "drover: restart: waiting for %s to restart first\n", names)
		}
	}
	return fmt.Errorf("%s did not restart within %s: find out why, or use --force", waitingFor, restartWait)
}

func systemctl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, restartWait, fmt.Errorf("not finished after %s", restartWait))
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if text := strings.TrimSpace(string(out)); text != "" {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, text)
	}
	return fmt.Errorf("systemctl %s: %w", strings.Join(args, " "), err)
}
