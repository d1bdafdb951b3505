package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/wakeup"
)

// Restart is announced by a voter in a replicated record before its daemon is restarted. It makes voters restart in sequence, because
// restarting a majority of them at once interrupts the service. The zero value means that no restart is pending.
type Restart struct {
	Start uint64 `json:"start,omitempty"` // start of the process that will end
	Begun bool   `json:"begun,omitempty"` // the restart is in progress, and no other voter restarts
	// Speaker is set if only the speaker of a director restarts.
	Speaker bool `json:"speaker,omitempty"`
}

// RestartTurn is the response to a request to restart a daemon.
type RestartTurn struct {
	WaitsFor []string `json:"waits_for,omitempty"` // voters that restart first; none: it is the turn of this one
	Refusal  string   `json:"refusal,omitempty"`   // why a restart would interrupt the service; "" if it would not
}

const (
	// restartSpread is the time in which an announcement reaches all voters, with a margin.
	restartSpread = time.Second
	// restartWithin is how long other voters wait for a voter that has announced its restart.
	restartWithin = time.Minute
	// restartPoll limits the duration of one call of AwaitRestart.
	restartPoll = 10 * time.Second
	// restartRefusals is how often in a row a director must need this voter. Its announcement lags behind the return of another one.
	restartRefusals = 4
)

// AwaitRestart waits until no other voter restarts, and then announces the restart of this one. On a timeout, it returns the voters for which
// it still waits. If several wait, the first one by name is next. It does not prevent daemons from being restarted without a request.
func AwaitRestart(ctx context.Context, n *cluster.Node, voters []string) (RestartTurn, error) {
	return awaitTurn(ctx, n, voters, nil)
}

// AwaitSpeakerRestart is like [AwaitRestart] for the speaker of a director. The turn ends once back returns true.
func AwaitSpeakerRestart(ctx context.Context, n *cluster.Node, directors []string, back func() bool) (RestartTurn, error) {
	return awaitTurn(ctx, n, directors, back)
}

// PostponeRestart answers a request that must wait for another daemon of this host. It pauses, because clients repeat a request at once.
func PostponeRestart(ctx context.Context, daemon string) (RestartTurn, error) {
	wakeup.Sleep(ctx, restartSpread)
	return RestartTurn{WaitsFor: []string{daemon}}, context.Cause(ctx)
}

// endTurn withdraws the announcement of a restart when no time is left, or once back, which may be nil, returns true.
func endTurn(n *cluster.Node, turn Restart, left time.Duration, back func() bool) {
	switch {
	case RestartRecord.Of(n, n.Name()) != turn: // a later request has replaced it
	case left <= 0 || back != nil && back():
		_ = RestartRecord.Publish(n, Restart{}) // which only fails for a large record
	default:
		time.AfterFunc(restartSpread/2, func() { endTurn(n, turn, left-restartSpread/2, back) })
	}
}

func awaitTurn(ctx context.Context, n *cluster.Node, voters []string, speakerBack func() bool) (RestartTurn, error) {
	self, ok := n.Member(n.Name())
	if !ok || !slices.Contains(voters, n.Name()) {
		return RestartTurn{}, nil
	}
	// A request for the director would replace the turn of its speaker, and let others restart before the sessions are back.
	if own := RestartRecord.Of(n, n.Name()); own.Speaker && own.Start == self.Start && speakerBack == nil {
		return PostponeRestart(ctx, "the speaker of "+n.Name())
	}
	if err := RestartRecord.Publish(n, Restart{Start: self.Start}); err != nil {
		return RestartTurn{}, err
	}
	end := time.Now().Add(restartPoll - restartRefusals*restartSpread)
	tick := time.NewTicker(restartSpread)
	defer tick.Stop()
	for refusals := 0; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return RestartTurn{}, errors.Join(context.Cause(ctx), RestartRecord.Publish(n, Restart{}))
		}
		switch before, refusal := restartsBefore(n, voters), restartRefusal(n); {
		case len(before) > 0:
			refusals = 0
			if time.Now().After(end) {
				return RestartTurn{WaitsFor: before}, RestartRecord.Publish(n, Restart{})
			}
		case refusal != "" && speakerBack == nil:
			refusals++
			if refusals == restartRefusals {
				return RestartTurn{Refusal: refusal}, RestartRecord.Publish(n, Restart{})
			}
		default:
			turn := Restart{Start: self.Start, Begun: true, Speaker: speakerBack != nil}
			err := RestartRecord.Publish(n, turn)
			endTurn(n, turn, restartWithin, speakerBack)
			return RestartTurn{}, err
		}
	}
}

// restartRefusal returns why an active director needs this voter; "" if none does.
func restartRefusal(n *cluster.Node) string {
	for director, q := range QuorumRecord.Alive(n) {
		if !slices.Contains(q.Needs, n.Name()) {
			continue
		}
		if len(q.Missing) == 0 && director == n.Name() {
			return "no other director would get a lease during its restart: fix the cause that drover status reports, or use --force"
		}
		var causes []string
		for name, why := range q.Missing {
			causes = append(causes, name+" "+why)
		}
		slices.Sort(causes)
		text := fmt.Sprintf("without its vote, no director would have a majority for the lease (%s): restore those voters first",
			strings.Join(causes, "; "))
		if director != n.Name() {
			text += ", run drover promote --alone --for 10m on " + director
		}
		return text + ", or use --force"
	}
	return ""
}

// restartsBefore returns the voters that are restarting, do not vote again yet, or will restart before this one.
func restartsBefore(n *cluster.Node, voters []string) (out []string) {
	for name, silent := range SilentRecord.Alive(n) {
		if silent {
			out = append(out, name)
		}
	}
	for r, x := range RestartRecord.All(n) {
		m, ok := n.Member(r.Node)
		if !ok || x.Start != m.Start {
			continue // no restart pending, or already restarted
		}
		waits := !x.Begun && m.State == cluster.Alive && r.Node < n.Name()
		restarts := x.Begun && (m.State == cluster.Alive || time.Since(m.Since) < restartWithin)
		if waits || restarts {
			out = append(out, r.Node)
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(name string) bool { return name == n.Name() || !slices.Contains(voters, name) })
}
