package balance

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// failInTurn lets the first of four servers fail requests of different origins, one every 20 s, while the second responds. The pool has a
// fail_timeout of 2 minutes, and w waits for its end. It returns the time of the last failure.
func failInTurn(faults string) (p *Pool, now time.Duration) {
	c := pool(distconf.RoundRobin, 1, 1, 1, 1)
	c.FailTimeout = 2 * time.Minute
	p = New(c, nil)
	for i, letter := range faults {
		now += 20 * time.Second
		if letter == 'w' {
			now += c.FailTimeout
			continue
		}
		a := Attempt{Origin{uint32(i), uint32(i), uint32(i)}, now - time.Second}
		p.Answered(1, a, now)
		p.Fail(0, map[rune]Fault{'d': Doubtful, 'u': Unanswered, 'r': Refused}[letter], a, now)
	}
	return p, now
}

func TestFailTimeoutNeedsCertainFailures(t *testing.T) {
	for faults, want := range map[string]time.Duration{
		"ddd":     time.Second,
		"dddddd":  10 * time.Second,
		"uud":     time.Second,
		"ddu":     time.Second,
		"dddr":    refusedInterval,
		"uuu":     2 * time.Minute,
		"rrr":     2 * time.Minute,
		"ddduuu":  2 * time.Minute,
		"dddrrr":  2 * time.Minute,
		"uuuwd":   4 * time.Second,
		"uuuwddu": 4 * time.Minute,
	} {
		p, now := failInTurn(faults)
		if got := p.Health(0, now).Left; got != want {
			t.Errorf("%s: ejected for %s, want %s", faults, got, want)
		}
	}
}

func TestAResponseEndsADoubtedEjection(t *testing.T) {
	for faults, want := range map[string]string{"ddd": "up", "uuu": "failed"} {
		old, now := failInTurn(faults)
		successor := New(old.config, nil)
		successor.RestoreHealth(0, old.Health(0, now), now)
		for _, p := range []*Pool{old, successor} {
			p.Answered(0, Attempt{Began: now}, now)
			if got := p.State(0, now); got != want {
				t.Errorf("%s: got %s, want %s", faults, got, want)
			}
		}
	}
}

func TestDoubtLapsesWithoutRequests(t *testing.T) {
	for _, c := range []struct {
		faults string
		pause  time.Duration
		want   int // of 20 concurrent requests
	}{{"ddd", 2 * time.Second, 1}, {"ddd", 25 * time.Second, 5}, {"uuu", time.Hour, 1}, {"uuuwd", time.Hour, 1}} {
		p, now := failInTurn(c.faults)
		for k, i := p.Picker(), 0; i < 20; i++ {
			pick(t, k, now+c.pause, 0, 0)
		}
		if got := p.Active(0); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
