package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/ipvs"
)

// dropin runs the same command lines with drover-ipvsadm and ipvsadm.
func dropin(ctx context.Context, g *guest) (Section, error) {
	s := Section{
		Title: "Drover as a replacement for ipvsadm: the same command line",
		Peer:  "ipvsadm",
		Notes: []string{
			"total run time of the processes `drover-ipvsadm ...` and `ipvsadm ...`, writing to a file",
			"-R: restores 10,000 real servers from standard input into an empty table",
		},
	}
	for _, sh := range []shape{square, deep} {
		r, err := restored(ctx, g, sh)
		s.Rows = append(s.Rows, r)
		if err != nil {
			return s, err
		}
	}
	for _, x := range []struct {
		what        string
		connections int
		args        []string
	}{
		{"-Ln, 1 x 10000", 0, []string{"-Ln"}},
		{"-Sn, 1 x 10000", 0, []string{"-Sn"}},
		{fmt.Sprintf("-Lcn, %d connections", manyConnections), manyConnections, []string{"-Lcn"}},
	} {
		r, err := printed(ctx, g, x.what, x.connections, x.args)
		s.Rows = append(s.Rows, r)
		if err != nil {
			return s, err
		}
	}
	return s, nil
}

func restored(ctx context.Context, g *guest, sh shape) (Row, error) {
	r := Row{What: "-R, " + sh.String(), Target: Target{Ratio: 1}}
	rules, err := g.write([]byte(sh.rules("wlc")))
	if err != nil {
		return r, err
	}
	restore := func(f *Figure, argv ...string) func() error {
		return func() error {
			return inNamespace(func() error {
				in, err := os.Open(rules)
				if err != nil {
					return err
				}
				defer in.Close()
				took, err := command(ctx, in, nil, argv...)
				if err != nil {
					return err
				}
				f.took(took)
				return check(ctx, sh)
			})
		}
	}
	return r, g.repeat(restore(&r.Drover, g.program("drover-ipvsadm"), "-R"), restore(&r.Peer, g.ipvsadm, "-R"))
}

func printed(ctx context.Context, g *guest, what string, connections int, args []string) (Row, error) {
	r := Row{What: what, Target: Target{Ratio: 1}}
	dir, err := g.folder()
	if err != nil {
		return r, err
	}
	timed := func(f *Figure, argv ...string) error { return printing(ctx, f, filepath.Join(dir, "out"), argv...) }
	return r, inNamespace(func() error {
		c, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer c.Close()
		if err := deep.restore(ctx, c); err != nil {
			return err
		}
		if err := connect(ctx, c, connections); err != nil {
			return err
		}
		return g.repeat(
			func() error { return timed(&r.Drover, append([]string{g.program("drover-ipvsadm")}, args...)...) },
			func() error { return timed(&r.Peer, append([]string{g.ipvsadm}, args...)...) },
		)
	})
}

const (
	manyConnections = 100000
	// perMessage is the number of connections that fit into a message.
	perMessage = 38
	// syncTimeout limits the wait for the kernel to process the connections.
	syncTimeout = 2 * time.Minute
)

// connect adds connections to the service of [deep], like the sync daemon of another director.
func connect(ctx context.Context, c *ipvs.Client, n int) error {
	if n == 0 {
		return nil
	}
	backup := ipvs.Daemon{Role: ipvs.Backup, Interface: "eth0", SyncID: 1, Group: clusterconf.DefaultSyncGroup(),
		Port: clusterconf.DefaultSyncPort, TTL: 1}
	if err := c.StartDaemon(ctx, backup); err != nil {
		return err
	}
	conn, err := c.DialSync(backup, true)
	if err != nil {
		return err
	}
	defer conn.Close()
	end := time.Now().Add(syncTimeout)
	for sent := 0; sent < n; {
		// Send as much as the socket's buffer can hold, and then wait until the kernel has processed it.
		for batch := 0; batch < 50 && sent < n; batch++ {
			k := min(perMessage, n-sent)
			if err := conn.Tell(ctx, connections(sent, k)); err != nil {
				return err
			}
			sent += k
		}
		for {
			table, err := c.Services(ctx)
			if err != nil {
				return err
			}
			have := 0
			for _, d := range table[0].Destinations {
				have += int(d.Counts.Active)
			}
			if have >= sent {
				break
			}
			if time.Now().After(end) {
				return fmt.Errorf("the kernel has %d of %d connections after %s", have, sent, syncTimeout)
			}
			time.Sleep(10 * time.Millisecond) // the kernel does not notify of new connections
		}
	}
	return c.StopDaemon(ctx, ipvs.Backup)
}

// connections returns n connections, starting with the given number.
func connections(first, n int) []ipvs.Synced {
	list := make([]ipvs.Synced, n)
	for i := range list {
		k := first + i
		at := func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, uint16(port(0))) }
		list[i] = ipvs.Synced{Forward: ipvs.DirectRoute, Connection: ipvs.Connection{
			Protocol: ipvs.TCP, State: "ESTABLISHED", Expires: 15 * time.Minute,
			Client:  netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, 0, byte(1 + k/50000)}), uint16(1024+k%50000)),
			Virtual: at(deep.vip(0)), Destination: at(server(k % deep.servers)),
		}}
	}
	return list
}
