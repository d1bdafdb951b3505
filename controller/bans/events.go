package bans

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/phrase"
)

// At most maxEvents changes in each eventWindow get their own event, so that a program that bans does not displace all others.
const (
	maxEvents   = 5
	eventWindow = time.Minute
)

// eventLimiter reports changes of bans. It is safe for concurrent use.
type eventLimiter struct {
	send func(text string)

	mu    sync.Mutex
	began time.Time // of the window
	count int       // of the changes in it
}

func (l *eventLimiter) add(text string, now time.Time) {
	l.flush(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count == 0 {
		l.began = now
	}
	l.count++
	if l.count <= maxEvents {
		l.send(text)
	}
}

// flush sums up a window that has ended, and reports whether one is still open.
func (l *eventLimiter) flush(now time.Time) (open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.began) < eventWindow {
		return l.count > 0
	}
	if l.count > maxEvents {
		l.send(phrase.Plural(l.count-maxEvents, "further change") + " of bans within a minute; drover bans lists those in force")
	}
	l.count = 0
	return false
}

// describe returns the subject of an event. Viewers read events, so it names networks instead of clients.
func describe(list string, prefixes []netip.Prefix, service string) string {
	var networks []string
	for _, p := range prefixes[:min(len(prefixes), 1000)] {
		text := p.String()
		if n := iprange.Widen(p); n != p {
			text = "clients in " + n.String()
		}
		networks = append(networks, text)
	}
	text := phrase.List(slices.Compact(networks), 3)
	if list != "" {
		text = "the list " + list
	}
	if service != "" {
		return fmt.Sprintf("%s at service %s", text, service)
	}
	return text
}
