// Package takeover compares what a director would serve with what another load balancer serves on this host, before that one stops. It
// runs the checks and trackers, but no hook, and changes nothing.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/ipvs"
)

type difference = api.TakeoverDifference

func differs(name, format string, args ...any) difference {
	return difference{Name: name, Text: fmt.Sprintf(format, args...)}
}

// Try runs the checks of a director's file with a prober, and its trackers, and compares the results with this host.
func Try(ctx context.Context, f *spec.File, prober healthcheck.Prober) (*api.TakeoverTrial, error) {
	network, err := readNetwork(ctx, f)
	if err != nil {
		return nil, err
	}
	f, ofScripts := omitKeepalivedScripts(f)
	var group sync.WaitGroup
	var ofTrackers []difference
	group.Go(func() { ofTrackers = tryTrackers(ctx, f, network.heldGroups(f)) })
	view, err := runChecks(ctx, &f.Spec, prober)
	group.Wait()
	if err != nil {
		return nil, err
	}
	have, err := readTable(ctx, f) // after the checks, so that both results are equally recent
	if err != nil {
		return nil, err
	}
	out := &api.TakeoverTrial{Differences: []difference{}}
	ofTable, servers := compareTables(&f.Spec, view, have, network.isStandby(f))
	ofVIPs, vips := network.compareVIPs(f)
	ofHooks := examineHooks(f)
	out.Servers, out.VIPs = servers, vips
	out.Differences = append(out.Differences, slices.Concat(ofTable, ofVIPs, network.leftovers(f), ofTrackers, ofHooks, ofScripts)...)
	return out, nil
}

// readTable returns the kernel's table. A floating address needs no IPVS.
func readTable(ctx context.Context, f *spec.File) (plan.State, error) {
	client, err := ipvs.Dial(ctx, ipvs.Config{})
	if _, lacking := errors.AsType[*ipvs.ErrModule](err); lacking && len(f.Spec.Services) == 0 {
		return plan.State{}, nil
	}
	if err != nil {
		return plan.State{}, err
	}
	defer client.Close()
	entries, err := client.Services(ctx)
	have, _ := plan.Split(plan.StateOf(entries), f.Director.CheckMark)
	return have, err
}

// tryTrackers returns a difference for each failing tracker. On a standby, one for the active director does not run, and one that selects
// a role may report the other one.
func tryTrackers(ctx context.Context, f *spec.File, heldGroups []string) []difference {
	if f.Cluster == nil {
		return nil
	}
	results := make([]difference, len(f.Cluster.Trackers))
	var group sync.WaitGroup
	for i := range f.Cluster.Trackers {
		t := &f.Cluster.Trackers[i]
		active := slices.ContainsFunc(heldGroups, t.AppliesTo)
		if t.ActiveOnly && !active {
			continue
		}
		group.Go(func() {
			otherRole, err := director.TryTracker(ctx, t)
			if err != nil && (active || !otherRole) {
				results[i] = differs("tracker/"+t.Name, "it fails, so %s: %v", effectOf(t), err)
			}
		})
	}
	group.Wait()
	return slices.DeleteFunc(results, func(d difference) bool { return d.Name == "" })
}

func effectOf(t *clusterconf.Tracker) string {
	if t.Optional {
		return "another director would be preferred"
	}
	return "this director could not be active"
}

// examineHooks returns a difference for each role hook with a program that cannot start.
func examineHooks(f *spec.File) (out []difference) {
	for i := range f.RoleHooks {
		h := &f.RoleHooks[i]
		for _, argv := range h.Commands() {
			if obstacle := program.FindObstacle(argv, h.User); obstacle != nil {
				out = append(out, differs("hook/"+h.Name, "it cannot start: %v", obstacle))
				break
			}
		}
	}
	return out
}
