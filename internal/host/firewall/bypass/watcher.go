package bypass

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/dump"
	"github.com/drover-lb/drover/internal/host/kmod"
)

const (
	// pauseFactor is the least pause after a listing, as a multiple of its duration. It limits the cost of rules that keep changing.
	pauseFactor = 10
	// retryInterval is the pause after a listing has failed.
	retryInterval = 5 * time.Second
	// fullInterval is how often rules are listed again that have only had bans. Those can shift the numbers of others.
	fullInterval = 10 * time.Minute
	// maxResults limits the flows whose results are kept.
	maxResults = 1 << 16
)

var errChanging = errors.New("the firewall has just changed, and is examined again soon")

// Watcher follows the firewall in the network namespace of its caller. The zero value is ready for Update. It is not safe for concurrent
// use.
type Watcher struct {
	changes          *dump.Notifications // nil before the first Update, and while the kernel has no netfilter over netlink
	lacksNetlink     bool
	rules            *ruleset // nil if they are unknown
	unknown          error    // why
	listed, due      time.Time
	banned           bool // since they were listed
	results          map[Flow]string
	legacy4, legacy6 string
}

// Update reads the changes of the firewall, and reports whether the results of [Watcher.Obstacle] may differ now. It makes three system
// calls unless there are any, or tables of legacy iptables. The first call loads the module nf_tables. It needs CAP_NET_ADMIN.
func (w *Watcher) Update() (changed bool) {
	rules, unknown, ip4, ip6 := w.rules, w.unknown, w.legacy4, w.legacy6
	w.legacy4, w.legacy6 = legacy4.obstacle(), legacy6.obstacle()
	w.updateRules()
	gainedBans := w.rules != nil && w.rules.gainedBans
	if gainedBans {
		w.rules.gainedBans = false
	}
	if gainedBans || rules != w.rules || unknown != w.unknown { //nolint:errorlint // only a new error is a change
		w.results = make(map[Flow]string)
		return true
	}
	return ip4 != w.legacy4 || ip6 != w.legacy6
}

func (w *Watcher) updateRules() {
	if w.changes != nil && w.drain(w.rules) {
		w.rules, w.unknown = nil, errChanging
	}
	refresh := w.banned && time.Since(w.listed) > fullInterval
	if current := w.rules != nil && !refresh && !w.hasGainedNetlink(); current || time.Now().Before(w.due) {
		return
	}
	began := time.Now()
	w.rules, w.unknown = w.list()
	w.listed, w.banned = time.Now(), false
	w.due = w.listed.Add(pauseFactor * w.listed.Sub(began))
	if w.unknown != nil && !errors.Is(w.unknown, errChanging) {
		w.due = w.listed.Add(retryInterval)
	}
}

// drain reads the notifications, and reports whether they have made a ruleset stale, which may be nil.
func (w *Watcher) drain(rules *ruleset) (stale bool) {
	complete := w.changes.Drain(func(kind uint16, body []byte) {
		w.banned = true
		stale = stale || (rules != nil && rules.apply(kind, body))
	})
	return rules != nil && (stale || !complete)
}

func (w *Watcher) hasGainedNetlink() bool {
	if !w.lacksNetlink {
		return false
	}
	_, err := os.Stat("/sys/module/nfnetlink")
	return err == nil
}

// list returns the current rules. It subscribes first, so that no change is missed.
func (w *Watcher) list() (*ruleset, error) {
	if w.changes == nil {
		changes, err := dump.Subscribe(unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES)
		w.changes, w.lacksNetlink = changes, errors.Is(err, unix.EPROTONOSUPPORT)
		if w.lacksNetlink {
			return new(ruleset), nil
		}
		if err != nil {
			return nil, fmt.Errorf("failed to subscribe to the changes of the firewall: %w", err)
		}
	}
	rules, err := readRuleset()
	switch {
	case errors.Is(err, unix.EINVAL) && rules != nil: // even the list of tables: the kernel has no nftables
	case errors.Is(err, netlink.ErrDumpInterrupted), errors.Is(err, unix.ENOENT):
		return nil, errChanging
	case err != nil:
		return nil, fmt.Errorf("failed to list the rules of the firewall: %w", err)
	}
	if w.drain(rules) {
		return nil, errChanging
	}
	return rules, nil
}

// Obstacle returns why the firewall must see each packet of a flow, as of the last Update; "" if it need not.
func (w *Watcher) Obstacle(f Flow) string {
	legacy := w.legacy4
	if f.To.Is6() {
		legacy = w.legacy6
	}
	switch {
	case legacy != "":
		return legacy
	case w.rules == nil:
		return w.unknown.Error()
	case w.examine(f.widened()) == "": // which spares most sites a search for each service
		return ""
	}
	return w.examine(f)
}

func (w *Watcher) examine(f Flow) string {
	result, known := w.results[f]
	if known {
		return result
	}
	if found := w.rules.obstacle(f); found != "" {
		result = "the firewall must see each packet: " + found
	}
	if len(w.results) == maxResults {
		clear(w.results)
	}
	w.results[f] = result
	return result
}

// Possible reports whether the packets of all flows may bypass the firewall now. It loads no module.
func Possible(flows []Flow) bool {
	var w Watcher
	defer w.Close()
	if kmod.Unloaded("nf_tables") {
		w.rules, w.results = new(ruleset), make(map[Flow]string)
	}
	w.Update()
	return !slices.ContainsFunc(flows, func(f Flow) bool { return w.Obstacle(f) != "" })
}

// Close ends the subscription. The Watcher is then like a new one.
func (w *Watcher) Close() {
	if w.changes != nil {
		w.changes.Close()
	}
	*w = Watcher{}
}
