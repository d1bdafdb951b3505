package loop

import "time"

// Timer is a timeout that belongs to no connection, with the same resolution as [Conn.Expire]. The zero value is a stopped timer. A
// running timer must not be copied or overwritten.
type Timer struct {
	handler Expirer
	slot    int32 // index in timers plus 1; 0: stopped
}

// Expirer receives the expiry of a [Timer].
type Expirer interface{ Expired() }

// timers are the running timers of a loop, by slot.
type timers struct {
	running []*Timer
	expire  []int64 // as Loop.now; 0: the slot is free
	free    []int32
}

// StartTimer makes the loop call h.Expired after d. It replaces an earlier timeout of t.
func (l *Loop) StartTimer(t *Timer, d time.Duration, h Expirer) {
	all := &l.timers
	if t.slot == 0 {
		if n := len(all.free); n > 0 {
			t.slot, all.free = all.free[n-1], all.free[:n-1]
		} else {
			all.running, all.expire = append(all.running, nil), append(all.expire, 0)
			t.slot = int32(len(all.running))
		}
	}
	at := l.now + max(int64(d/time.Millisecond), 1)
	t.handler, all.running[t.slot-1], all.expire[t.slot-1] = h, t, at
	l.next = min(l.next, at)
}

// StopTimer stops t if it is running.
func (l *Loop) StopTimer(t *Timer) {
	if all := &l.timers; t.slot != 0 {
		all.running[t.slot-1], all.expire[t.slot-1] = nil, 0
		all.free = append(all.free, t.slot)
		t.slot = 0
	}
}

func (l *Loop) expireTimers() {
	for i := 0; i < len(l.timers.expire); i++ { // handlers may start timers
		switch at := l.timers.expire[i]; {
		case at == 0:
		case at > l.now:
			l.next = min(l.next, at)
		default:
			t := l.timers.running[i]
			l.StopTimer(t)
			l.call(t.handler.Expired)
		}
	}
}
