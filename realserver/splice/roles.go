package splice

import (
	"errors"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/host/tcfilter"
	"github.com/drover-lb/drover/internal/problem"
)

// This file starts and stops the roles of a host, and publishes them.

// connect opens the connections to the kernel.
func (a *Agent) connect() (err error) {
	if a.host != nil {
		return nil
	}
	a.routes, err = netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	err = a.routes.SetSocketTimeout(time.Second)
	if err == nil {
		a.host, err = tcfilter.Open()
	}
	if err != nil {
		a.routes.Close()
	}
	return err
}

func (a *Agent) disconnect() {
	if a.host != nil {
		a.host.Close()
		a.routes.Close()
		a.host = nil
	}
}

// start opens the tables of the wanted roles that this host does not have yet.
func (a *Agent) start(forwards, translates bool, all *peers) error {
	if !forwards && !translates {
		return nil
	}
	if err := a.connect(); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	if forwards && a.forwarder == nil {
		errs = append(errs, a.forward.start(func() (err error) {
			a.forwarder, err = newForwarder(a.forward.table, filepath.Join(a.Dir, notesName), time.Now())
			if err == nil {
				a.forwarder.send, a.forwarder.peers = a.send, all
			}
			return err
		}))
	}
	if translates && a.translator == nil {
		errs = append(errs, a.translate.start(func() error {
			flows, err := loadFlows[translation](a.translate.table, time.Now())
			if err == nil {
				a.translator = &translator{flows: flows, peers: all, send: a.send, log: a.Log, paths: map[pathKey]*path{}}
			}
			return err
		}))
	}
	return errors.Join(errs...)
}

func (r *role) start(load func() error) error {
	if err := r.open(); err != nil {
		return err
	}
	err := load()
	if err != nil {
		r.table.close()
	}
	r.needed = time.Now()
	return err
}

// servers returns the servers of this host's distributors.
func (a *Agent) servers() (list []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.sessions {
		list = append(list, s.servers...)
	}
	slices.SortFunc(list, netip.Addr.Compare)
	list = slices.Compact(list)
	return list[:min(len(list), directreturn.MaxServers)]
}

// reconcile gives this host the roles that distributors need, and checks their filters.
func (a *Agent) reconcile(host func() Host) error {
	all, servers := peersOf(a.Node), a.servers()
	requested := all.requested()
	if len(servers)+len(requested) == 0 && a.host == nil {
		return nil
	}
	if err := a.connect(); err != nil {
		return err
	}
	n, err := readNetwork(a.host, a.routes)
	if err != nil {
		return err
	}
	forwards := len(servers) > 0
	translates := slices.ContainsFunc(n.addresses, func(x netip.Addr) bool { return slices.Contains(requested, x) })
	errs := []error{a.start(forwards, translates, all), a.stopIdle(forwards, translates)}
	if a.forwarder != nil {
		running, err := a.checkForwarding(n)
		state := host()
		a.mu.Lock()
		a.forwarder.network, a.forwarder.peers, a.forwarder.host = running, all, state
		a.mu.Unlock()
		errs = append(errs, err)
	}
	record := gossip.DirectReturn{Addresses: n.addresses, Servers: servers, Verifies: true}
	var problems []problem.Problem
	if a.translator != nil {
		running, err := a.translate.check(a.host, n)
		a.mu.Lock()
		a.translator.network, a.translator.peers = running, all
		problems = a.translator.problems(a.Node.Name())
		a.mu.Unlock()
		errs, record.Translates = append(errs, err), err == nil
	}
	if !forwards && !translates && a.forwarder == nil && a.translator == nil {
		record = gossip.DirectReturn{}
		a.disconnect()
	}
	return errors.Join(append(errs, a.publish(record), gossip.Report(a.Node, "direct-return", problems...))...)
}

// checkForwarding returns n if this host can redirect all packets of clients. The filters run in any case, for open connections.
func (a *Agent) checkForwarding(n *network) (*network, error) {
	if err := errors.Join(a.cards.prepare(a.host.Links, n), a.forward.apply(a.host, n)); err != nil {
		return nil, err
	}
	return n, nil
}

// check returns n if the filters run on all of its uplinks.
func (r *role) check(h *tcfilter.Host, n *network) (*network, error) {
	if err := r.apply(h, n); err != nil {
		return nil, err
	}
	return n, nil
}

func (a *Agent) publish(record gossip.DirectReturn) error {
	if reflect.DeepEqual(record, a.published) {
		return nil
	}
	a.published = record
	if record.Addresses == nil {
		gossip.DirectReturnRecord.Unpublish(a.Node)
		return nil
	}
	return gossip.DirectReturnRecord.Publish(a.Node, record)
}

// idle reports whether a role has not been needed for [idleLimit].
func (r *role) idle(needed bool) bool {
	if needed {
		r.needed = time.Now()
	}
	return time.Since(r.needed) > idleLimit
}

// stopIdle removes the filters of the roles that are no longer needed.
func (a *Agent) stopIdle(forwards, translates bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	if a.forwarder != nil && a.forward.idle(forwards || len(a.forwarder.byID) > 0) {
		errs = append(errs, a.stopForwarder())
	}
	if a.translator != nil && a.translate.idle(translates || len(a.translator.byID) > 0) {
		errs = append(errs, a.stopTranslator())
	}
	return errors.Join(errs...)
}

func (a *Agent) stopForwarder() error {
	w := a.forwarder
	a.forwarder = nil
	w.close()
	return a.forward.close(a.host, w.open())
}

func (a *Agent) stopTranslator() error {
	t := a.translator
	a.translator = nil
	return a.translate.close(a.host, t.open())
}

// stop leaves the filters of open connections to the next process, and removes the others.
func (a *Agent) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	if a.forwarder != nil {
		errs = append(errs, a.stopForwarder())
	}
	if a.translator != nil {
		errs = append(errs, a.stopTranslator())
	}
	if err := errors.Join(errs...); err != nil {
		a.Log.Warn("failed to release the filters of direct return", "error", err)
	}
	a.disconnect()
}
