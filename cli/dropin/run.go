package dropin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/ipvs/ipvsadm"
)

// kernelTimeout limits the wait for a response from the kernel, which may first have to build large scheduler
// tables or wait for modprobe.
const kernelTimeout = 30 * time.Second

// maxPending is the number of changes that a restore collects before it applies them.
const maxPending = 4096

// Run runs the program: args has its name and arguments. It returns the exit status. It applies to the
// network namespace of the calling thread.
func Run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx := context.Background()
	t := &tool{args: args, out: stdout, errs: stderr, names: &System{}}
	client, err := dial(ctx)
	if err != nil {
		if c, wrong := Parse(args, t.names); wrong == nil && (c.Action == Help || c.Action == Version) {
			return t.run(ctx, c)
		}
		return t.refused(err)
	}
	defer client.Close()
	t.client = client
	if len(args) <= 1 { // the list, by names
		return t.run(ctx, Command{Action: List})
	}
	c, err := Parse(args, t.names)
	if err != nil {
		return t.refused(err)
	}
	if c.Action == Restore {
		status, _ := t.restore(ctx, stdin)
		return status
	}
	return t.run(ctx, c)
}

// tool is the state of the running program.
type tool struct {
	args      []string
	out, errs io.Writer
	client    *ipvs.Client
	names     *System

	pending []Command // changes of a restore that have not been applied
}

// refused reports why a command line was rejected, and returns the exit status.
func (t *tool) refused(err error) int {
	fmt.Fprintln(t.errs, err)
	var e *Error
	if errors.As(err, &e) {
		return e.Status
	}
	return statusFailed
}

// run executes any command except a restore.
func (t *tool) run(ctx context.Context, c Command) int {
	var err error
	switch c.Action {
	case Help:
		_, err = io.WriteString(t.out, usage(t.args[0]))
		return t.printed(err)
	case Version:
		_, err = io.WriteString(t.out, version)
		return t.printed(err)
	case List, Save:
		return t.printed(t.list(ctx, c))
	case SetTimeouts:
		err = t.client.SetTimeouts(ctx, c.Timeouts)
	case StartDaemon:
		err = t.client.StartDaemon(ctx, c.Daemon)
	case StopDaemon:
		err = t.client.StopDaemon(ctx, c.Daemon.Role)
	default:
		if errs := t.apply(ctx, []ipvs.Command{c.Change}); errs != nil {
			err = errs[0]
		}
	}
	return t.changed(c.Action, err)
}

// apply changes the table. It resets the counters of a director's shortcut together with those of the kernel.
func (t *tool) apply(ctx context.Context, commands []ipvs.Command) []error {
	errs := t.client.Apply(ctx, commands)
	if slices.ContainsFunc(commands, func(c ipvs.Command) bool { return c.Op == ipvs.OpZero || c.Op == ipvs.OpZeroAll }) {
		shortcut := counters.Find()
		defer shortcut.Close()
		shortcut.Applied(commands, errs)
	}
	return errs
}

// changed reports why a change failed.
func (t *tool) changed(a Action, err error) int {
	if err == nil {
		return statusOK
	}
	fmt.Fprintln(t.errs, message(a, err))
	return statusFailed
}

// printed reports why a list is missing or incomplete. It reports nothing if the output was closed.
func (t *tool) printed(err error) int {
	if err == nil {
		return statusOK
	}
	if !errors.Is(err, unix.EPIPE) {
		fmt.Fprintln(t.errs, message(List, err))
	}
	return statusList
}

func (t *tool) list(ctx context.Context, c Command) error {
	if !c.Numeric {
		c.Options.Names = t.names
	}
	var shortcut *counters.Counters
	if c.Options.View == ipvsadm.Stats || c.Options.View == ipvsadm.Rate {
		shortcut = counters.Find()
		defer shortcut.Close()
	}
	listing := shortcut.BeginListing()
	destinations := listing.EachDestination(func(services []ipvs.ServiceEntry, each func(int, *ipvs.DestinationEntry)) error {
		return t.client.EachDestination(ctx, services, each)
	})
	switch c.List {
	case OneService:
		s, err := t.client.Service(ctx, c.Service)
		if err != nil {
			return err
		}
		one := []ipvs.ServiceEntry{s}
		listing.Add(one)
		return ipvsadm.Service(t.out, one[0], destinations, c.Options)
	case Connections:
		p := ipvsadm.NewNamedConnections(t.out, c.Options.View == ipvsadm.PersistentConn, c.Options.Names)
		if err := t.client.Connections(ctx, p.Print); err != nil {
			return errors.Join(p.Close(), err)
		}
		return p.Close()
	case Timeouts:
		timeouts, err := t.client.Timeouts(ctx)
		if err != nil {
			return err
		}
		return ipvsadm.Timeouts(t.out, timeouts)
	case Daemons:
		daemons, err := t.client.Daemons(ctx)
		if err != nil {
			return err
		}
		return ipvsadm.Daemons(t.out, daemons)
	}
	services, err := t.client.ListServices(ctx)
	if err != nil {
		return err
	}
	listing.Add(services)
	if c.Action == Save {
		return ipvsadm.Rules(t.out, services, destinations, c.Options.Names)
	}
	info, err := t.client.Info(ctx)
	if err != nil {
		return err
	}
	return ipvsadm.Table(t.out, info, services, destinations, c.Options)
}

// restore executes the command lines that it reads. It sends many at once to the kernel, but no later than one by one:
// it applies them before it waits for input. The status is the one of the last line; ends means that a
// line ended the restore.
func (t *tool) restore(ctx context.Context, stdin io.Reader) (status int, ends bool) {
	rules := NewRules(stdin)
	for {
		if !rules.ready() || len(t.pending) >= maxPending {
			status = t.flush(ctx, status)
		}
		words, err := rules.Next()
		if err == io.EOF {
			return t.flush(ctx, status), false
		}
		if err == nil && len(words) == 0 {
			continue
		}
		var c Command
		if err == nil {
			c, err = Parse(append([]string{t.args[0]}, words...), t.names)
		}
		if err == nil && c.Action == Restore { // it would read its own input
			err = help(t.args[0])
		}
		if err != nil {
			t.flush(ctx, status)
			status = t.refused(err)
			var e *Error
			if !errors.As(err, &e) || e.Ends {
				return status, true
			}
			continue
		}
		if c.Change.Op != 0 {
			t.pending = append(t.pending, c)
			continue
		}
		t.flush(ctx, status)
		status = t.run(ctx, c)
		if c.Action == Help || c.Action == Version || (c.Action == List || c.Action == Save) && status != statusOK {
			return status, true
		}
	}
}

// flush applies the pending changes and returns the status of the last one, or the given one if there are none.
func (t *tool) flush(ctx context.Context, status int) int {
	if len(t.pending) == 0 {
		return status
	}
	commands := make([]ipvs.Command, len(t.pending))
	for i := range t.pending {
		commands[i] = t.pending[i].Change
	}
	status = statusOK
	for i, err := range t.apply(ctx, commands) {
		status = t.changed(t.pending[i].Action, err)
	}
	t.pending = t.pending[:0]
	return status
}

// version is the output of -v. Programs search it for the version of ipvsadm; the IPVS version is the one that the
// original was built for.
const version = "ipvsadm v1.31 2019/12/24 (compiled with drover and IPVS v1.2.1)\n"

// usage prints the output of -h.
func usage(program string) string {
	return version + strings.ReplaceAll(usageText, "PROGRAM", program)
}
