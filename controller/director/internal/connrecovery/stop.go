package connrecovery

import (
	"slices"
	"time"

	"github.com/drover-lb/drover/api/spec/timelimit"
	"github.com/drover-lb/drover/controller/handover"
)

// Times after a director that is being stopped has given up a group.
const (
	// successorTimeout is how long it waits for the next holder to fetch its table.
	successorTimeout = 3 * time.Second
	// lateList is when a list can end the connections that its first list or the last message of its kernel have revived at the next
	// holder. The kernel lists whole seconds.
	lateList = handover.OverlapFor + time.Second
	// lateTimeout is how long it waits for such a list.
	lateTimeout = 7 * time.Second
)

// recordReceived records that the next holder of groups has got another list, which it has asked for at a time.
func (r *Recall) recordReceived(groups []string, asked time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, group := range groups {
		if h := r.groups[group]; h != nil && !h.until.IsZero() {
			h.received = asked
		}
	}
}

// Stop waits until the next holders of the groups that this director has just given up have its table, and then stops serving it.
func (r *Recall) Stop(t Table) {
	// Agents report the end of their own connections. On a busy site, others can be too short to be counted.
	for report := r.Report(t); report != nil && r.awaitsSuccessor(report.WithoutAgent > 0 || report.Busy); {
		time.Sleep(pollInterval)
	}
	r.stopping.Store(true)
	r.streams.Close()
}

// awaitsSuccessor reports whether Stop must wait for a list; with late, for one after [lateList].
func (r *Recall) awaitsSuccessor(late bool) bool {
	others, extension := r.directorNodes(r.o.Directors()), timelimit.ForVIPs(len(r.o.Spec().VIPs))
	r.mu.Lock()
	defer r.mu.Unlock()
	for group, h := range r.groups {
		since, timeout := time.Time{}, successorTimeout+extension
		if late {
			since = h.until.Add(lateList)
			if slices.ContainsFunc(others, func(n node) bool { return slices.Contains(n.director.Active, group) }) {
				timeout = max(timeout, lateTimeout)
			}
		}
		if len(others) > 0 && !h.received.After(since) && time.Since(h.until) < timeout {
			return true
		}
	}
	return false
}
