package probe

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
)

// refusalHold is the minimum time after an ICMP error during which silence is no success. Hosts send only about one error per second to
// each sender (icmp_ratelimit), so most probes of several closed ports get none.
const refusalHold = 30 * time.Second

// errSilence is the result of a UDP probe that got neither a reply nor an error, and needs no reply.
var errSilence = errors.New("no reply")

// errRefusedRecently replaces errSilence during refusalHold.
var errRefusedRecently = fmt.Errorf("%w recently, and no reply since", syscall.ECONNREFUSED)

// refusals records the UDP checks that were refused recently. The zero value is ready to use.
type refusals struct {
	mu    sync.Mutex
	until *map[healthcheck.Target]time.Time // a pointer, so that a Prober remains comparable
}

// filter takes the error of a probe whose reply is optional, and returns its result.
func (r *refusals) filter(t healthcheck.Target, err error, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until == nil {
		r.until = &map[healthcheck.Target]time.Time{}
	}
	until := *r.until
	t.Check.Timeout = 0 // the engine shortens it for silent agents
	switch {
	case err == nil:
		delete(until, t)
	case errors.Is(err, syscall.ECONNREFUSED):
		if _, known := until[t]; !known {
			maps.DeleteFunc(until, func(_ healthcheck.Target, end time.Time) bool { return now.After(end) })
		}
		until[t] = now.Add(max(refusalHold, 3*t.Check.Interval))
	case !errors.Is(err, errSilence):
	case now.Before(until[t]):
		return errRefusedRecently
	default:
		return nil
	}
	return err
}
