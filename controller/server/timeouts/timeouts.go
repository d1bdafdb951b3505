// Package timeouts maintains the timeouts of idle connections in a director's kernel.
package timeouts

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/ipvs"
)

// timeoutsInterval is how often the kernel's timeouts are checked for changes by other programs.
const timeoutsInterval = 5 * time.Second

// Kernel has the timeouts.
type Kernel interface {
	Timeouts(ctx context.Context) (ipvs.Timeouts, error)
	SetTimeouts(ctx context.Context, t ipvs.Timeouts) error
}

// Specification has the timeouts that the kernel must have.
type Specification interface {
	InForce() (f *spec.File, unfit string)
	NextUpdate() <-chan struct{}
}

// Keeper applies the specified timeouts, and reports when another program changes the others.
type Keeper struct {
	kernel Kernel
	spec   Specification
	node   *cluster.Node
	events *events.Log
	log    *slog.Logger
	known  knownTimeouts
}

// New returns a Keeper that reports its problems through node.
func New(k Kernel, s Specification, node *cluster.Node, ev *events.Log, log *slog.Logger) *Keeper {
	return &Keeper{kernel: k, spec: s, node: node, events: ev, log: log}
}

// Run applies the timeouts of the specification to the kernel until ctx ends. Timeouts that are not specified stay unchanged.
func (k *Keeper) Run(ctx context.Context) {
	tick := wakeup.NewTicker(timeoutsInterval)
	defer tick.Stop()
	failed := ""
	for {
		updated := k.spec.NextUpdate()
		err := k.apply(ctx)
		if ctx.Err() == nil { // few sinks select the event
			problem.DaemonFault.Log(k.log, "cannot set the timeouts of connections", err)
		}
		if text := fmt.Sprint(err); err != nil && ctx.Err() == nil && text != failed {
			failed = text
			k.events.Add(slog.LevelError, notifyconf.Timeouts, "failed to set the timeouts of connections: %v", err)
		} else if err == nil {
			failed = ""
		}
		select {
		case <-ctx.Done():
			return
		case <-updated:
		case <-tick.C:
		}
	}
}

func (k *Keeper) apply(ctx context.Context) error {
	f, _ := k.spec.InForce()
	wanted := f.Spec.Timeouts
	k.known.Lock()
	defer k.known.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeoutsInterval)
	defer cancel()
	have, err := k.kernel.Timeouts(ctx)
	if err != nil && (wanted == (ipvs.Timeouts{}) || f.NoIPVS != nil) {
		return nil // a floating address needs no IPVS
	} else if err != nil {
		return err
	}
	problems := k.known.compare(k.node.Name(), wanted, have)
	if err := gossip.Report(k.node, "timeouts", problems...); err != nil {
		k.log.Warn("failed to report changed timeouts", "error", err)
	}
	want := missingTimeouts(wanted, have)
	if want == (ipvs.Timeouts{}) {
		return nil
	}
	if err := k.kernel.SetTimeouts(ctx, want); err != nil {
		return err
	}
	k.events.Add(slog.LevelInfo, notifyconf.Timeouts, "timeouts of connections set as specified: %s", spec.FormatTimeouts(wanted))
	return nil
}

// knownTimeouts are the timeouts that this director has found at its start, or has set since. Hold the lock while using the kernel's.
type knownTimeouts struct {
	sync.Mutex
	ipvs.Timeouts
}

// override returns base with the timeouts of t other than 0.
func override(base, t ipvs.Timeouts) ipvs.Timeouts {
	return ipvs.Timeouts{TCP: cmp.Or(t.TCP, base.TCP), TCPFin: cmp.Or(t.TCPFin, base.TCPFin), UDP: cmp.Or(t.UDP, base.UDP)}
}

// compare returns a problem if another program has changed timeouts that are not specified, and so are not restored.
func (k *knownTimeouts) compare(node string, specified, have ipvs.Timeouts) []problem.Problem {
	k.Timeouts, have = override(override(have, k.Timeouts), specified), override(have, specified)
	if have == k.Timeouts {
		return nil
	}
	p := problem.TimeoutsChanged.New(problem.Details{
		Severity: problem.Notice, Text: "another program has changed the timeouts of connections on " + node,
		Cause: fmt.Sprintf("they are %s instead of %s", spec.FormatTimeouts(missingTimeouts(have, k.Timeouts)),
			spec.FormatTimeouts(missingTimeouts(k.Timeouts, have))),
		Fix: "add the intended timeouts to the specification, or set them with drover timeouts"})
	if have.TCP < k.TCP || have.TCPFin < k.TCPFin || have.UDP < k.UDP {
		p.Severity = problem.Degraded
	}
	return []problem.Problem{p}
}

// missingTimeouts returns the timeouts to set; 0 for those that match.
func missingTimeouts(want, have ipvs.Timeouts) (out ipvs.Timeouts) {
	if want.TCP != have.TCP {
		out.TCP = want.TCP
	}
	if want.TCPFin != have.TCPFin {
		out.TCPFin = want.TCPFin
	}
	if want.UDP != have.UDP {
		out.UDP = want.UDP
	}
	return out
}

// Set sets the timeouts other than 0 in this director's kernel, and returns the resulting ones.
func (k *Keeper) Set(ctx context.Context, t api.Timeouts) (*api.Timeouts, error) {
	const second = time.Second
	if t != (api.Timeouts{}) {
		k.known.Lock()
		defer k.known.Unlock()
		set := ipvs.Timeouts{TCP: time.Duration(t.TCP) * second, TCPFin: time.Duration(t.TCPFin) * second, UDP: time.Duration(t.UDP) * second}
		if err := k.kernel.SetTimeouts(ctx, set); err != nil {
			return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
		}
		k.known.Timeouts = override(k.known.Timeouts, set)
	}
	got, err := k.kernel.Timeouts(ctx)
	if err != nil {
		return nil, err
	}
	return &api.Timeouts{TCP: uint32(got.TCP / second), TCPFin: uint32(got.TCPFin / second), UDP: uint32(got.UDP / second)}, nil
}
