package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"
)

// vipRows are the measurements of one size.
type vipRows struct{ failover, handover, scrape, growth, active, standby, agent, apply, status, start Row }

func newVIPRows() *vipRows {
	return &vipRows{
		failover: Row{What: "failover, until the last VIP is served"},
		handover: Row{What: "planned handover, lost packets", Target: atMost(0)},
		scrape:   Row{What: "scrape, CPU time", Target: atMost(0.3)},
		growth:   Row{What: "scrape, growth of memory", Target: atMost(20 << 20)},
		active:   Row{What: "idle active director, CPU", Target: atMost(10)},
		standby:  Row{What: "idle standby, CPU", Target: atMost(10)},
		agent:    Row{What: "idle agent with a vote, CPU"},
		apply:    Row{What: "apply, CPU time"},
		status:   Row{What: "status, CPU time"},
		start:    Row{What: "start and first apply, CPU time"},
	}
}

func (r *vipRows) list() []Row {
	return []Row{r.failover, r.handover, r.scrape, r.growth, r.active, r.standby, r.agent, r.apply, r.status, r.start}
}

// manyVIPs returns a section that measures clusters of some sizes, each ten times the previous one.
func manyVIPs(sizes ...int) func(context.Context, *guest) (Section, error) {
	return func(ctx context.Context, g *guest) (Section, error) {
		s := Section{
			Title: fmt.Sprintf("Cluster: two directors and an agent, with %d unchecked real servers for each VIP", serversPerVIP),
			Peer:  "keepalived",
			Notes: []string{
				"a client pings the last VIP every 10 ms; a failover is its longest gap after the holder's link is cut",
				"keepalived only runs VRRP, with advert_int 0.1",
				"for the failover, longest_lease is 350ms: the hosts share one CPU, and their stalls would extend the lease",
				"CPU time: of the active director; idle: the worst of consecutive periods of 10 s, in percent of one core",
			},
		}
		var smaller []Row
		for _, n := range sizes {
			r := newVIPRows()
			err := errors.Join(g.withVIPSite(n, func(x *vipSite) error { return x.measureDrover(ctx, r) }),
				g.withVIPSite(n, func(x *vipSite) error { return x.measureFailover(ctx, r) }),
				g.withVIPSite(n, func(x *vipSite) error { return x.measureKeepalived(ctx, r) }))
			for i, row := range r.list() {
				row.What = fmt.Sprintf("%d VIPs: %s", n, row.What)
				s.Rows = append(s.Rows, row)
				if smaller != nil && smaller[i].Drover.Median() > 0 && row.Drover.Measured() {
					factor := Row{What: "  divided by a tenth of the size", Target: atMost(12)}
					factor.Drover.counted(Count, math.Round(10*row.Drover.Median()/smaller[i].Drover.Median())/10)
					s.Rows = append(s.Rows, factor)
				}
			}
			if err != nil {
				return s, err
			}
			smaller = r.list()
		}
		return s, nil
	}
}

func (s *vipSite) measureKeepalived(ctx context.Context, r *vipRows) error {
	if err := s.startKeepalived(); err != nil {
		return err
	}
	return s.g.repeat(func() error { return s.failOver(ctx, &r.failover.Peer) })
}

func (s *vipSite) measureDrover(ctx context.Context, r *vipRows) error {
	if err := s.startDrover(ctx, ""); err != nil {
		return err
	}
	i, err := s.holder(ctx)
	if err != nil {
		return err
	}
	d, weight := s.daemons[i], 1
	used, err := cpuTime(d.cmd.Process.Pid)
	r.start.Drover.took(used)
	if err := errors.Join(err, s.idle(ctx, map[*daemon]*Row{d: &r.active, s.daemons[1-i]: &r.standby, s.daemons[2]: &r.agent})); err != nil {
		return err
	}
	scrape := d.costOf(&r.scrape, func() error { _, err := d.metrics(ctx); return err })
	return errors.Join(
		d.growthDuring(&r.growth, func() error { return s.g.repeat(scrape) }),
		s.g.repeat(d.costOf(&r.status, func() error { return s.drover(ctx, i, "status") })),
		s.g.repeat(d.costOf(&r.apply, func() error { weight++; return s.apply(ctx, i, weight) })),
		s.g.repeat(func() error { return s.handOver(ctx, &r.handover.Drover) }))
}

func (s *vipSite) measureFailover(ctx context.Context, r *vipRows) error {
	if err := s.startDrover(ctx, "longest_lease: 350ms"); err != nil {
		return err
	}
	return s.g.repeat(func() error { return s.failOver(ctx, &r.failover.Drover) })
}

// costOf returns a function that records the CPU time of the daemon during f.
func (d *daemon) costOf(row *Row, f func() error) func() error {
	return func() error {
		before, err := cpuTime(d.cmd.Process.Pid)
		if err := errors.Join(err, f()); err != nil {
			return err
		}
		after, err := cpuTime(d.cmd.Process.Pid)
		row.Drover.took(after - before)
		return err
	}
}

// growthDuring records how far the peak memory of the daemon during f exceeds its size before.
func (d *daemon) growthDuring(row *Row, f func() error) error {
	pid := d.cmd.Process.Pid
	before, err := memory(pid, "status", "VmRSS:")
	const resetPeak = "5" // proc_pid_clear_refs(5)
	if err := errors.Join(err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte(resetPeak), 0), f()); err != nil {
		return err
	}
	peak, err := memory(pid, "status", "VmHWM:")
	row.Drover.counted(Bytes, peak-before)
	return err
}

// idle records the worst period of each daemon. With the default number of runs, the periods cover a minute.
func (s *vipSite) idle(ctx context.Context, rows map[*daemon]*Row) error {
	const period = 10 * time.Second
	last, worst := make(map[*daemon]time.Duration), make(map[*daemon]time.Duration)
	for i := range s.g.runs + 2 { // the first period is part of the start
		if err := sleep(ctx, period); err != nil {
			return err
		}
		for d := range rows {
			used, err := cpuTime(d.cmd.Process.Pid)
			if err != nil {
				return d.failed(err)
			}
			if i > 0 {
				worst[d] = max(worst[d], used-last[d])
			}
			last[d] = used
		}
	}
	for d, row := range rows {
		row.Drover.counted(Percent, 100*worst[d].Seconds()/period.Seconds())
	}
	return nil
}

func (s *vipSite) handOver(ctx context.Context, f *Figure) error {
	i, err := s.holder(ctx)
	if err != nil {
		return err
	}
	lost, _, err := s.ping(func() error { return s.drover(ctx, i, "promote", vipHosts[1-i]) })
	if err == nil {
		f.counted(Count, float64(lost))
	}
	return err
}

func (s *vipSite) failOver(ctx context.Context, f *Figure) error {
	const recovery = 10 * time.Second // of the host that the previous round has cut off
	if err := sleep(ctx, recovery); err != nil {
		return err
	}
	i, err := s.holder(ctx)
	if err != nil {
		return err
	}
	_, gap, err := s.ping(func() error { return s.world.Cut(vipHosts[i], "eth0") })
	if err == nil {
		f.took(gap)
	}
	return errors.Join(err, s.world.Restore(vipHosts[i], "eth0"))
}
