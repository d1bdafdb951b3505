package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// nativeSettle covers the start of a cluster and the first examination of its hosts, whose memory counts, but not their CPU time.
	nativeSettle = 75 * time.Second
	nativePeriod = 10 * time.Second
)

// nativeSections returns the measurements outside the lab's kernel. Their clusters have a floating address, which needs no IPVS.
func nativeSections() []measurement {
	out := []measurement{{"native-idle", nativeIdle}}
	for _, t := range hostTables {
		out = append(out, measurement{"native-" + t.name, t.measure})
	}
	return out
}

// idleCluster is a cluster whose daemons are measured while they only wait.
type idleCluster struct {
	g     *guest
	lease string
	fill  func(context.Context) error // runs on each host before the start; may be nil

	cpu, peak [3]Figure // in the order of idleRoles
}

var idleRoles = [3]string{"active director", "standby", "voting agent"}

// measureClusters runs the clusters at the same time.
func measureClusters(ctx context.Context, all ...*idleCluster) error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces outside the lab's kernel require root")
	}
	group, ctx := errgroup.WithContext(ctx)
	var filled sync.WaitGroup
	filled.Add(len(all))
	for _, c := range all {
		group.Go(func() error {
			done := sync.OnceFunc(filled.Done)
			defer done()
			return c.g.withVIPSite(1, func(s *vipSite) error {
				for i := 0; c.fill != nil && i < len(idleRoles); i++ {
					if err := s.world.Machine(vipHosts[i]).Do(func() error { return c.fill(ctx) }); err != nil {
						return err
					}
				}
				done()
				filled.Wait()
				return c.observe(ctx, s)
			})
		})
	}
	return group.Wait()
}

// observe records the mean CPU time over all rounds. A median would hide work that is done once a minute.
func (c *idleCluster) observe(ctx context.Context, s *vipSite) error {
	s.floating = true
	if err := s.startDrover(ctx, "lease: "+c.lease); err != nil {
		return err
	}
	period := time.Duration(c.g.runs) * nativePeriod
	var used [3]time.Duration
	for _, pause := range []time.Duration{nativeSettle, period} {
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		for i, d := range s.daemons {
			total, err := cpuWithChildren(d.cmd.Process.Pid)
			if err != nil {
				return d.failed(err)
			}
			used[i] = total - used[i]
		}
	}
	active, err := s.holder(ctx)
	for role, i := range []int{active, 1 - active, 2} {
		peak, memoryErr := memory(s.daemons[i].cmd.Process.Pid, "status", "VmHWM:")
		c.cpu[role].counted(Percent, 100*used[i].Seconds()/period.Seconds())
		c.peak[role].counted(Bytes, peak)
		err = errors.Join(err, memoryErr)
	}
	return err
}

// cpuWithChildren adds the CPU time of the programs that a process has run, such as nft.
func cpuWithChildren(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	total, err := cpuTime(pid)
	for _, field := range strings.Fields(string(b))[15:17] { // cutime and cstime
		ticks, _ := strconv.Atoi(field)
		total += time.Duration(ticks) * 10 * time.Millisecond
	}
	return total, err
}

func nativeIdle(ctx context.Context, g *guest) (Section, error) {
	s := Section{Title: "An idle cluster on the host's kernel: CPU in percent of one core"}
	all := []*idleCluster{{g: g, lease: "350ms"}, {g: g, lease: "3s"}}
	err := measureClusters(ctx, all...)
	for _, c := range all {
		for i, role := range idleRoles {
			s.Rows = append(s.Rows, Row{What: role + ", lease " + c.lease, Drover: c.cpu[i]})
		}
	}
	return s, err
}

// measure compares a cluster whose hosts have the table with one whose hosts do not.
func (t hostTable) measure(ctx context.Context, g *guest) (Section, error) {
	s := Section{Title: "An idle cluster on the host's kernel, with " + t.title + " on each host", Peer: "without"}
	plain, large := &idleCluster{g: g, lease: "3s"}, &idleCluster{g: g, lease: "3s", fill: t.fill}
	all, old := []*idleCluster{plain, large}, &idleCluster{g: g.withBaseline(), lease: "3s", fill: t.fill}
	if g.baseline != "" {
		all = append(all, old)
	}
	if err := measureClusters(ctx, all...); err != nil {
		return s, err
	}
	for i, role := range idleRoles {
		cpu := Row{role + ", CPU", large.cpu[i], plain.cpu[i], atMost(plain.cpu[i].Median() + 1), old.cpu[i]}
		peak := Row{role + ", peak memory", large.peak[i], plain.peak[i], atMost(1.2 * plain.peak[i].Median()), old.peak[i]}
		s.Rows = slices.Concat(s.Rows, cpu.withBaseline(Target{}), peak.withBaseline(Target{}))
	}
	return s, nil
}
