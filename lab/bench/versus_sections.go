package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/drover-lb/drover/ipvs"
)

// versusChecks compares the CPU time of health checks.
func versusChecks(ctx context.Context, g *guest) (Section, error) {
	const period = 8 * time.Second
	s := Section{
		Title: "Checks: CPU time per check, with 100 real servers that are checked every second",
		Peer:  "keepalived",
		Notes: []string{
			fmt.Sprintf("all CPU time of the program during %s, divided by the connections that its real servers have accepted", period),
			"both programs run at the same time, on separate networks",
			"the lab's kernel counts CPU time in ticks, and includes the time that it waits for the host: use an idle machine",
			"at the VIP: Drover's default path, compared with keepalived's checks of the real servers' own addresses",
		},
	}
	for _, x := range []struct {
		row         Row
		check, path string
	}{
		{Row{What: "TCP", Target: Target{Ratio: 1.2}}, "tcp", "rip"},
		{Row{What: "HTTP", Target: Target{Ratio: 1.2}}, "http", "rip"},
		{Row{What: "TCP at the VIP"}, "tcp", "vip"},
		{Row{What: "HTTP at the VIP"}, "http", "vip"},
	} {
		record := func(c *contender, used counters) error {
			if used.probes == 0 {
				return c.failed(errors.New("no checks have arrived"))
			}
			c.figure(&x.row).took(used.cpu / time.Duration(used.probes))
			return nil
		}
		err := g.contend(ctx, workload{shape{1, 100}, x.check, x.path, time.Second}, func(drover, keepalived *contender) error {
			if err := sleep(ctx, checksSettle); err != nil {
				return err
			}
			return g.repeat(func() error { return observe(ctx, period, []*contender{drover, keepalived}, record) })
		})
		if s.Rows = append(s.Rows, x.row); err != nil {
			return s, fmt.Errorf("%s: %w", x.row.What, err)
		}
	}
	return s, nil
}

// versusEdit compares the time for changing one weight in a small and in a large table.
func versusEdit(ctx context.Context, g *guest) (Section, error) {
	s := Section{
		Title: "Editing: one weight, in services of 10 real servers",
		Peer:  "keepalived",
		Notes: []string{
			"by command: from the start of `drover server edit` until it has ended and the kernel has the weight; the change is stored on disk",
			"otherwise, for both programs: from SIGHUP until the kernel has the weight; the file was changed just before",
			"CPU: from the signal until the program is idle again",
			"with a new VIP: the whole file is parsed, and the director waits 300 ms for other hosts that have the address",
		},
	}
	small, large := Row{What: "100 real servers", Target: Target{Ratio: 0.25}}, Row{What: "10,000 real servers", Target: Target{Ratio: 1}}
	cpu, whole := Row{What: "10,000 real servers, CPU"}, Row{What: "10,000 real servers, with a new VIP"}
	smallCommand, largeCommand := Row{What: "100 real servers, by command"}, Row{What: "10,000 real servers, by command"}
	err := g.contendAll(ctx, workload{shape: shape{10, 10}}, func(all []*contender) error {
		return errors.Join(g.repeatEach(all, func(c *contender) error { return g.edit(ctx, c, &small, new(Row), true) }),
			g.repeat(func() error { return g.edit(ctx, all[0], &smallCommand, new(Row), false) }))
	})
	err = errors.Join(err, g.contendAll(ctx, workload{shape: wide}, func(all []*contender) error {
		addVIP := func(c *contender) error {
			c.addedVIPs++
			return g.edit(ctx, c, &whole, new(Row), true)
		}
		return errors.Join(g.repeatEach(all, func(c *contender) error { return g.edit(ctx, c, &large, &cpu, true) }),
			g.repeatEach(slices.Concat(all[:1], all[2:]), addVIP),
			g.repeat(func() error { return g.edit(ctx, all[0], &largeCommand, new(Row), false) }))
	}))
	s.Rows = slices.Concat(small.withBaseline(Target{}), large.withBaseline(Target{}), cpu.withBaseline(atMost(0.2)),
		whole.withBaseline(Target{}), []Row{smallCommand, largeCommand})
	if err == nil {
		s.Rows = append(s.Rows, quotientRow("10,000 divided by 100, by command", largeCommand.Drover, smallCommand.Drover, atMost(3)))
	}
	return s, err
}

// repeatEach is like repeat, with one function for all contenders.
func (g *guest) repeatEach(all []*contender, f func(*contender) error) error {
	var calls []func() error
	for _, c := range all {
		calls = append(calls, func() error { return f(c) })
	}
	return g.repeat(calls...)
}

// awaitIdle waits until the program has finished its work in the background, and returns all CPU time that it has used.
func (c *contender) awaitIdle(ctx context.Context) (time.Duration, error) {
	const period = 300 * time.Millisecond // longer than the delay after which drover-director notices a changed file
	for before := -period; ; {
		now, err := c.counters()
		if err != nil || now.cpu-before < period/10 {
			return now.cpu, err
		}
		before = now.cpu
		if err := sleep(ctx, period); err != nil {
			return 0, err
		}
	}
}

// edit gives the first real server another weight, and records the time and the CPU time.
func (g *guest) edit(ctx context.Context, c *contender, row, cpu *Row, bySignal bool) error {
	edit := func() error {
		client, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer func() { _ = client.Close() }()
		key := ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: checkedVIP, Port: uint16(c.port(0))}
		first := watched{ipvs.ServiceEntry{Service: ipvs.Service{Key: key}}, checkedServer(0)}
		began := time.Now()
		if bySignal {
			err = c.cmd.Process.Signal(syscall.SIGHUP)
		} else {
			_, err = command(ctx, nil, nil, g.program("drover"), "server", "edit", "--director", filepath.Join(c.dir, "director.sock"),
				"--weight", strconv.Itoa(c.weight), "service0", first.server.String())
		}
		if err == nil {
			err = first.await(ctx, client, c.weight)
		}
		if err == nil {
			c.figure(row).took(time.Since(began))
		}
		return err
	}
	c.weight = max(c.weight, 1) + 1
	before, err := c.awaitIdle(ctx)
	if err == nil && bySignal { // after the pause, in which drover-director would notice the file by itself
		err = c.writeWeight()
	}
	if err == nil {
		err = c.host().Do(edit)
	}
	if err != nil {
		return err
	}
	after, err := c.awaitIdle(ctx)
	c.figure(cpu).took(after - before)
	return err
}

// writeWeight writes the file of the program with the current weight.
func (c *contender) writeWeight() error {
	if c.isPeer {
		return renameio.WriteFile(filepath.Join(c.dir, "file"), c.keepalivedConf(c.weight), 0o644)
	}
	first := checkedServer(0)
	text := strings.Replace(string(c.workload.yaml(c.dir)), fmt.Sprintf("- %s\n", first),
		fmt.Sprintf("- {address: %s, weight: %d}\n", first, c.weight), 1)
	for i := range c.addedVIPs {
		text = strings.Replace(text, "vips: [", fmt.Sprintf("vips: [10.0.200.%d, ", 1+i), 1)
	}
	return renameio.WriteFile(filepath.Join(c.dir, "director.yaml"), []byte(text), 0o644)
}

// versusIdle compares the CPU time, memory and wake-ups of programs that only wait.
func versusIdle(ctx context.Context, g *guest) (Section, error) {
	s := Section{
		Title: "Idle: no checks, changes or traffic; 10,000 real servers are " + wide.String(),
		Peer:  "keepalived",
		Notes: []string{
			"consecutive periods of a minute; CPU in percent of one core; memory is the sum of the RSS of the processes",
			"wake-ups: voluntary context switches of all threads",
			"drover-director renews its VIP, corrects changes of the table and records charts; keepalived, without VRRP, does none of this",
		},
	}
	memory := Row{What: "10,000 real servers, memory"}
	cpu := Row{What: "10,000 real servers, CPU", Target: atMost(0.5)}
	wakeups := Row{What: "2 real servers, wake-ups per second", Target: atMost(50)}
	record := func(c *contender, used counters) error {
		if c.shape == wide {
			c.figure(&memory).counted(Bytes, used.resident)
			c.figure(&cpu).counted(Percent, 100*used.cpu.Seconds()/used.period.Seconds())
		} else {
			c.figure(&wakeups).counted(Count, math.Round(10*used.sleeps/used.period.Seconds())/10)
		}
		return nil
	}
	err := g.contend(ctx, workload{shape: shape{1, 2}}, func(a, b *contender) error {
		return g.contendAll(ctx, workload{shape: wide}, func(large []*contender) error {
			return g.repeat(func() error { return observe(ctx, time.Minute, append(large, a, b), record) })
		})
	})
	s.Rows = slices.Concat(memory.withBaseline(Target{}), cpu.withBaseline(atMost(0.75)), []Row{wakeups})
	return s, err
}

// versusMemory compares the memory of programs that check a large table.
func versusMemory(ctx context.Context, g *guest) (Section, error) {
	const mib, interval = 1 << 20, 30 * time.Second
	s := Section{
		Title: fmt.Sprintf("Memory: 10,000 real servers (%s), each with a TCP check every %s", wide, interval),
		Peer:  "keepalived",
		Notes: []string{"the sum of the RSS of the processes, read once a minute; drover-director checks at the VIP"},
	}
	memory := Row{What: "resident", Target: atMost(60 * mib)}
	record := func(c *contender, used counters) error {
		c.figure(&memory).counted(Bytes, used.resident)
		return nil
	}
	err := g.contend(ctx, workload{wide, "tcp", "vip", interval}, func(drover, keepalived *contender) error {
		return g.repeat(func() error { return observe(ctx, time.Minute, []*contender{drover, keepalived}, record) })
	})
	s.Rows = []Row{memory}
	return s, err
}
