package access

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxRepeats is the number of requests of a series that are logged one by one.
	maxRepeats = 10
	// A series is summarised after firstSummary, and then at intervals that double up to lastSummary: a program may poll forever. It ends
	// after a summary interval without a request.
	firstSummary = 10 * time.Second
	lastSummary  = 10 * time.Minute
	// maxSeries limits the series of clients without a user. Further addresses share one.
	maxSeries = 256
)

// series identifies requests that are summarised together.
type series struct {
	network, user, path string
	action              Action
	result              string
}

// networkOf returns an IPv4 address, or the /64 of an IPv6 address, within which clients choose their addresses.
func networkOf(address string) string {
	a, err := netip.ParseAddr(address)
	if err != nil || a.Unmap().Is4() {
		return address
	}
	return netip.PrefixFrom(a.WithZone(""), 64).Masked().String()
}

// repeats limits the lines that repeated requests add to the log.
type repeats struct {
	log *slog.Logger

	mu   sync.Mutex // guards open and its elements
	open map[series]*tally
}

// tally counts the requests of a series.
type tally struct {
	logged     int // since its start
	seen       int // in this interval
	suppressed int // in this interval
	interval   time.Duration
	timer      *time.Timer
}

// suppress counts a request, and reports whether it is left to the summary.
func (r *repeats) suppress(key series) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.open); r.open[key] == nil && (n >= maxSeries && key.user == "" || n >= 2*maxSeries) {
		key = series{network: "other addresses", action: key.action, result: key.result}
	}
	t := r.open[key]
	if t == nil {
		t = &tally{interval: firstSummary}
		t.timer = time.AfterFunc(t.interval, func() { r.endInterval(key, t) })
		r.open[key] = t
	}
	t.seen++
	if t.logged < maxRepeats {
		t.logged++
		return false
	}
	t.suppressed++
	return true
}

func (r *repeats) endInterval(key series, t *tally) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open[key] != t {
		return
	}
	r.summarize(key, t)
	if t.seen == 0 {
		delete(r.open, key)
		return
	}
	t.seen, t.suppressed, t.interval = 0, 0, min(2*t.interval, lastSummary)
	t.timer.Reset(t.interval)
}

func (r *repeats) summarize(key series, t *tally) {
	if t.suppressed > 0 {
		r.log.Log(context.Background(), levelOf(key.result), "repeated API requests", "user", key.user, "address", key.network,
			"action", string(key.action), "path", key.path, "result", key.result, "count", t.suppressed, "within", t.interval)
	}
}

// flush summarises and ends all series.
func (r *repeats) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, t := range r.open {
		t.timer.Stop()
		r.summarize(key, t)
	}
	clear(r.open)
}
