package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	directorUnit = "drover-director"
	// briefLease is the longest lease that expires while a new process starts, and therefore need not be released.
	briefLease = 500 * time.Millisecond
	// reclaimPoll is how often a restart checks whether the new director can take its groups back.
	reclaimPoll = 20 * time.Millisecond
)

// successorWait is how long a restart waits for a standby director that does not know the connections yet. Tests shorten it.
var successorWait = 10 * time.Second

// restartDirector restarts the director of this host. If clients still depend on it after the handover, it is killed, because a graceful
// shutdown would clear its IPVS table and withdraw its routes.
func restartDirector(c *cli.Context) error {
	st := handOver(c)
	if st == nil {
		return killAndRestart(c.Context, directorUnit)
	}
	kept := heldGroups(st)
	if len(kept) == 0 && !servesAnycast(st) {
		return restartUnit(c.Context, directorUnit)
	}
	d, err := connect.To(c, c.String("director"))
	if err != nil {
		return err
	}
	worseWouldWin := slices.ContainsFunc(kept, func(g api.Group) bool { return hasOnlyWorseStandbys(st, g) }) // only with --force
	if st.Mode == string(clusterconf.Lease) && slices.ContainsFunc(kept, outlastsStart) && !worseWouldWin {
		releaseLeases(c, d)
	}
	if err := killDaemon(c.Context, directorUnit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, restartWait)
	defer cancel()
	restarted := make(chan struct{})
	var reclaiming sync.WaitGroup
	for _, g := range kept {
		if len(g.Successors) == len(worseStandbys(st, g)) && len(g.VIPs) > 0 {
			reclaiming.Go(func() { reclaim(ctx, d, st, g.Name, restarted) })
		}
	}
	err = restartUnit(c.Context, directorUnit)
	close(restarted)
	reclaiming.Wait()
	return err
}

// heldGroups returns the groups for which the reporting director is active.
func heldGroups(st *api.Cluster) []api.Group {
	return slices.DeleteFunc(slices.Clone(st.Groups), func(g api.Group) bool { return g.Active != st.Node })
}

func servesAnycast(st *api.Cluster) bool {
	return slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.Name == st.Node && m.Routing != nil })
}

// outlastsStart reports whether clients would wait for the lease of a killed director: its next process cannot inherit it.
func outlastsStart(g api.Group) bool {
	return len(g.VIPs) > 0 && max(g.Lease, g.BaseLease) > briefLease.Seconds()
}

// releaseLeases makes a director remove its VIPs and release their leases. If it is not killed after all, it exits by itself, and systemd
// starts it again.
func releaseLeases(c *cli.Context, d *api.Client) {
	ctx, cancel := context.WithTimeout(c.Context, cmdline.ClusterTimeout)
	defer cancel()
	if _, err := api.ReleaseForRestart.Call(ctx, d); err != nil {
		fmt.Fprintf(c.App.ErrWriter, "drover: restart: clients may wait until the lease has expired: %v\n", err)
	}
}

// reclaim promotes the new process of a director for a group that no other director should take, so that it does not wait for better
// candidates. old is the last state of the previous process. If this fails, the election takes its usual course.
func reclaim(ctx context.Context, d *api.Client, old *api.Cluster, group string, restarted <-chan struct{}) {
	const eligibilityWait = time.Second // trackers may have their first result after the unit is ready
	polling, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-restarted
		time.AfterFunc(eligibilityWait, cancel)
	}()
	for wakeup.Sleep(polling, reclaimPoll) {
		st, err := api.GetCluster.Call(polling, d, api.WithoutTables)
		if err != nil || st.Started.Equal(old.Started) {
			continue
		}
		i := slices.IndexFunc(st.Groups, func(g api.Group) bool { return g.Name == group })
		if i < 0 || st.Groups[i].Active != "" {
			return
		}
		if st.Groups[i].Eligible {
			_, _ = api.HandOver.Call(polling, d, restartHandover(group, st.Node))
			return
		}
	}
}

func restartHandover(group, to string) gossip.Handover {
	return gossip.Handover{Group: group, To: to, Why: "drover restart", By: connect.User()}
}

// handOver transfers the groups for which this host's director is active to directors that are ready for them, and reports why it keeps
// any. It returns the last state of the cluster; nil if the director is standalone or does not respond.
func handOver(c *cli.Context) (last *api.Cluster) {
	err := connect.WithDirector(c, func(ctx context.Context, c *cli.Context, d *api.Client) error {
		expired := time.After(successorWait)
		refused := make(map[string]map[string]error) // by group and director, such as one in maintenance
		for {
			st, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
			if st.Mode == api.Standalone {
				return nil
			}
			if err != nil {
				return err
			}
			last = st
			if len(heldGroups(st)) == 0 {
				noteEndOfMaintenance(c, st)
				return nil
			}
			group, next, late := nextHandover(st, refused)
			switch {
			case next != "":
				if _, err := requestHandover(ctx, textWriter(c), d, restartHandover(group, next)); err != nil {
					refused[group][next] = withDirectorName(next, err)
				}
				continue
			case !late:
				return noteKept(c, st.Node, refused[group])
			}
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-expired:
				return errors.New("no other director has the complete connection table yet")
			case <-time.After(200 * time.Millisecond):
			}
		}
	})
	if err != nil {
		fmt.Fprintf(c.App.ErrWriter, "warning: the director restarts without a handover: %v\n", err)
	}
	return last
}

// withDirectorName prefixes an error with the name of a director, unless it contains that already.
func withDirectorName(name string, err error) error {
	if slices.Contains(strings.Fields(err.Error()), name) {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}

// isRefusal reports whether the cluster has declined a handover, as opposed to a request that has failed or was not permitted.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*admin.Error](err)
	if !ok || e.Outcome == admin.Unknown {
		return false
	}
	return e.Status != http.StatusUnauthorized && e.Status != http.StatusForbidden
}

// noteKept prints why no standby takes over from a director, which is normal for the address of a database primary, or during maintenance.
// If a request has failed without a refusal, it returns the reasons as an error instead.
func noteKept(c *cli.Context, director string, refused map[string]error) error {
	var reasons []string
	failed := false
	for _, name := range slices.Sorted(maps.Keys(refused)) {
		reasons = append(reasons, refused[name].Error())
		failed = failed || !isRefusal(refused[name])
	}
	why := cmp.Or(strings.Join(reasons, "; "), "no other director is alive")
	if failed {
		return errors.New(why)
	}
	_, err := fmt.Fprintf(textWriter(c), "%s restarts in place, because no standby can take over (%s)\n", director, why)
	return err
}

// nextHandover returns the first held group that has a successor, or otherwise the last one. It adds the standbys with worse trackers to
// refused. late reports whether a standby is still synchronising.
func nextHandover(st *api.Cluster, refused map[string]map[string]error) (group, to string, late bool) {
	for _, g := range heldGroups(st) {
		if refused[g.Name] == nil {
			refused[g.Name] = make(map[string]error)
		}
		for _, name := range worseStandbys(st, g) {
			refused[g.Name][name] = &admin.Error{Text: failingTrackers(st, g.Name, name)}
		}
		next, synchronising := successor(st, g.Successors, refused[g.Name])
		if next != "" {
			return g.Name, next, false
		}
		group, late = g.Name, late || synchronising
	}
	return group, "", late
}

// successor returns a director that can become active without breaking connections and has not refused. late reports whether one is
// still synchronising. It follows the daemon's ranking.
func successor(st *api.Cluster, ranking []string, refused map[string]error) (name string, late bool) {
	place := func(m api.Member) int { return slices.Index(append(ranking, m.Name), m.Name) }
	slices.SortStableFunc(st.Members, func(a, b api.Member) int { return place(a) - place(b) })
	leaving := "" // the last choice
	for _, m := range st.Members {
		livePeer := m.Role == "director" && m.Name != st.Node && m.State == "alive"
		switch {
		case !livePeer || refused[m.Name] != nil:
		case m.Behind:
			late = true
		case m.Leaving:
			leaving = cmp.Or(leaving, m.Name)
		default:
			return m.Name, false
		}
	}
	return leaving, late && leaving == ""
}
