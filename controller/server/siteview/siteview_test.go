package siteview

import (
	"context"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/ipvs"
)

// standalone returns the reader of a standalone director that does not run. Its kernel lists table.
func standalone(t *testing.T, text string, table ...ipvs.ServiceEntry) *Reader {
	t.Helper()
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	path := filepath.Join(dir, "director.yaml")
	filetest.Write(t, path, text)
	file, err := spec.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	checks, ev := health.New(health.Options{Log: log}), events.NewLog(log)
	k := kerneltest.New("lo", "eth0")
	c, err := director.OpenCluster(director.ClusterOptions{File: file, Path: path, DataDir: dir, Kernel: k, Event: ev.Send, Log: log,
		Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	d, err := director.New(c, director.Options{Health: checks, Announce: func(...netip.Addr) {}, Offline: true,
		Table:      func(context.Context) ([]ipvs.ServiceEntry, error) { return slices.Clone(table), nil },
		Controller: controller.Options{Kernel: k}})
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{Director: PartsOf(d), Planned: NewPlannedWork(c.Node, c.Served), Health: checks,
		Files: hostfiles.New(hostfiles.Options{Node: d.Node, Membership: d.Membership, Specification: d.Specification,
			ProbeLoad: checks.ProbeLoad, Events: ev, Log: log}),
		Tickets: keyshare.NewDirector(keyshare.Options{Node: d.Node, Now: lease.Now, Log: log,
			Active: func() (uint64, bool) { return 1, true }})})
}

// whole returns the director whose parts a reader uses.
func (s *Reader) whole() *director.Director { return s.director.Reporter.(*director.Director) }
