package clientwatch

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/controller/observe/handshake"
	"github.com/drover-lb/drover/internal/health/outcome"
	"github.com/drover-lb/drover/ipvs"
)

// An endpoint has an alarm if a quorum of its known clients fails, they are at least minPercent of those that have tried, and their
// failures are at least minConnections and minSpan apart.
const (
	maxQuorum      = 8
	minPercent     = 15
	minConnections = 3
	minSpan        = 1500 * time.Millisecond // three scans
	// A client that gives up looks like a missing reply. These therefore only count if they exceed impatientShare beyond chance, which
	// takes seven in a row.
	impatientShare, minSurprise = 0.1, 32
	// voteWindow is the time in which votes count. It extends back to the last success, so that slow sites reach the quorum, too.
	voteWindow = 10 * time.Second
	// An outage has ended after recoveredAfter and recoveredSuccesses without a failure.
	recoveredAfter     = 3 * time.Second
	recoveredSuccesses = 16
	// lookupWait is how long a failure waits for its real server to be looked up before it counts anyway.
	lookupWait = 3 * time.Second
)

const (
	silentAfter, silentUntil = 30 * time.Second, 10 * time.Minute
	// busyRate is the number of handshakes in the rest of the history, which makes one a second.
	busyRate = int((historyAge - silentAfter) / time.Second)
)

// quorum returns the number of clients that must fail. A single one is only enough if there is no other.
func (e *endpoint) quorum(stage handshake.Stage) int {
	n := 0
	for _, c := range e.known {
		if stage == handshake.Connect || c.replied {
			n++
		}
		if n == 2*maxQuorum {
			break
		}
	}
	if n <= 1 {
		return 1
	}
	return max(2, (n+1)/2)
}

// failures summarises some failed connections.
type failures struct {
	voters      map[voter]bool
	connections map[netip.AddrPort]bool // a retransmitted SYN can be sampled again
	first, last time.Time               // starts
	decided     time.Time               // the latest
	missing     int                     // that IPVS has not forwarded
	repeated    int                     // whose client has retransmitted its SYN
	servers     map[ipvs.DestKey]int
	remote      bool // a client came through a gateway
}

func (f *failures) add(x *entry) {
	if f.voters == nil {
		f.voters, f.connections, f.servers = make(map[voter]bool), make(map[netip.AddrPort]bool), make(map[ipvs.DestKey]int)
		f.first = x.start
	}
	f.voters[x.voter()], f.connections[x.client] = true, true
	if x.start.Before(f.first) {
		f.first = x.start
	}
	f.last, f.decided, f.remote = later(f.last, x.start), later(f.decided, x.decided), f.remote || !x.local
	if x.repeated {
		f.repeated++
	}
	switch x.placement {
	case missing:
		f.missing++
	case forwarded:
		f.servers[x.server]++
	case unsought, unknown:
	}
}

// refused reports whether the connections were probably reset: a client that gets no reply retransmits its SYN. Under load, some samples
// only contain a client's last SYN, so a few retransmissions are enough to disprove it.
func (f *failures) refused(stage handshake.Stage) bool {
	return stage == handshake.Connect && len(f.connections) > 0 && 10*f.repeated <= len(f.connections)
}

// votes is the result of one stage at an endpoint.
type votes struct {
	failures      // of voters that were not served since
	stage         handshake.Stage
	tried         int  // voters
	total         bool // a quorum has failed since the last success
	streak        int  // failed connections since the last success
	recovered     bool
	quorumReached bool
}

// counts reports whether a failure concerns the servers that are in service now. Checks explain the others.
func (e *endpoint) counts(x *entry, now time.Time) bool {
	switch {
	case x.ok:
		return false
	case e.service == nil:
		return true
	case x.placement == forwarded:
		return e.serving[x.server] != nil && (len(e.serving) > 1 || x.start.After(e.shrunk))
	case x.placement == unsought && now.Sub(x.decided) < lookupWait:
		return false
	}
	return x.start.After(e.shrunk) // the kernel deletes the entries of a removed server
}

// vote counts the votes, except for failures at convicted servers.
func (e *endpoint) vote(stage handshake.Stage, convicted map[ipvs.DestKey]bool, now time.Time) votes {
	v := votes{stage: stage}
	served, lastServed := e.successes(stage)
	from := now.Add(-voteWindow)
	if lastServed.Before(from) {
		from = lastServed
	}
	sinceServed := make(map[voter]bool)
	for i := range e.history {
		x := &e.history[i]
		if x.stage != stage || x.ignored || x.decided.Before(from) || !e.counts(x, now) || convicted[x.server] {
			continue
		}
		if x.start.After(served[x.voter()]) {
			v.add(x)
		}
		if x.start.After(lastServed) {
			sinceServed[x.voter()] = true
			v.streak++
		}
	}
	v.tried = len(v.voters)
	for who, t := range served {
		if !t.Before(from) && !v.voters[who] {
			v.tried++
		}
	}
	quorum := e.quorum(stage)
	v.total, v.quorumReached = len(sinceServed) >= quorum, len(v.voters) >= quorum
	v.recovered = e.recoveredSince(v.decided, stage, recoveredSuccesses, now)
	return v
}

// successes returns the start of the last success of each voter, and the latest of them.
func (e *endpoint) successes(stage handshake.Stage) (by map[voter]time.Time, last time.Time) {
	by = make(map[voter]time.Time)
	for i := range e.history {
		if x := &e.history[i]; x.ok && x.stage == stage {
			by[x.voter()], last = later(by[x.voter()], x.start), later(last, x.start)
		}
	}
	return by, last
}

// recoveredSince reports whether enough time has passed since a failure, and enough connections have succeeded.
func (e *endpoint) recoveredSince(failure time.Time, stage handshake.Stage, successes int, now time.Time) bool {
	for i := len(e.history) - 1; i >= 0 && successes > 0 && e.history[i].decided.After(failure); i-- {
		if x := &e.history[i]; x.ok && x.stage == stage {
			successes--
		}
	}
	return successes == 0 && now.Sub(failure) >= recoveredAfter
}

// beyondChance reports whether clients that give up cannot explain the failures at a stage.
func beyondChance(stage handshake.Stage, failed, all int) bool {
	return stage == handshake.Connect || outcome.Share{Failed: failed, All: all}.Surprise(impatientShare) >= minSurprise
}

func (v *votes) alarming() bool {
	enough := v.quorumReached && len(v.connections) >= minConnections && 100*len(v.voters) >= minPercent*v.tried
	certain := beyondChance(v.stage, len(v.voters), v.tried) || beyondChance(v.stage, v.streak, v.streak)
	return enough && certain && v.last.Sub(v.first) >= minSpan && !v.recovered
}

// alarm updates the alarm of a stage, and reports whether it is raised. It outlasts its condition by up to voteWindow while clients still
// fail, so that it does not flap at the threshold.
func (e *endpoint) alarm(v *votes, now time.Time) bool {
	last := &e.alarms[v.stage]
	switch {
	case v.alarming():
		*last = now
	case len(v.voters) == 0 || v.recovered || now.Sub(*last) >= voteWindow:
		*last = time.Time{}
	}
	return !last.IsZero()
}

// unserved returns the failures at an endpoint without known clients, of clients that have retransmitted their SYN.
func (e *endpoint) unserved(now time.Time) (f failures) {
	for i := range e.history {
		if x := &e.history[i]; len(e.known) == 0 && x.ignored && e.counts(x, now) {
			f.add(x)
		}
	}
	return f
}

// silent reports whether the traffic of a busy endpoint has ended abruptly, between silentAfter and silentUntil ago. That proves nothing:
// a cut uplink looks like clients that go home.
func (e *endpoint) silent(now time.Time) bool {
	age := now.Sub(e.lastSeen)
	if age < silentAfter || age > silentUntil {
		return false
	}
	if e.lastRate == 0 {
		for i := range e.history {
			if x := &e.history[i]; x.ok && x.stage == handshake.Connect {
				e.lastRate++
			}
		}
	}
	return e.lastRate >= busyRate
}

// troubled reports whether the rules must be evaluated for a stage.
func (e *endpoint) troubled(stage handshake.Stage) bool {
	for i := range e.history {
		if x := &e.history[i]; !x.ok && x.stage == stage {
			return true
		}
	}
	return !e.alarms[stage].IsZero()
}
