package anycast

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/speaker"
	"github.com/drover-lb/drover/internal/admin"
)

// A session that is missing for longer than a speaker takes to restart is reported once, and so is its return.
func TestMissingSessions(t *testing.T) {
	var got []string
	s := NewSessions(func(l slog.Level, format string, args ...any) {
		got = append(got, l.String()+" "+fmt.Sprintf(format, args...))
	})
	now := time.Unix(0, 0)
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	evaluate := func(first, second string) {
		now = now.Add(time.Second)
		s.Evaluate(&speaker.Status{Peers: []speaker.PeerStatus{{Address: a, State: first},
			{Address: b, State: second, Why: "connection refused"}}}, nil, now)
	}
	s.Evaluate(nil, nil, now)
	for range 9 {
		evaluate("active", "active")
	}
	evaluate(admin.Established, "active")
	for range 5 {
		evaluate("active", "active") // briefly
	}
	evaluate(admin.Established, admin.Established)
	for range 12 {
		now = now.Add(time.Second)
		s.Evaluate(nil, errors.New("no speaker answers"), now)
	}
	evaluate(admin.Established, admin.Established)
	want := []string{"WARN no BGP session with router 10.0.0.2: connection refused", "INFO the BGP session with router 10.0.0.2 is established again",
		"ERROR cannot advertise the VIPs over BGP: no speaker answers", "INFO drover-speaker responds again"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The event waits for the reason, which the speaker may know later, but not forever.
func TestSessionWithoutReason(t *testing.T) {
	for _, tc := range []struct {
		known int // seconds until the reason is known
		want  string
	}{{13, "13 s: no BGP session with router 10.0.0.1: it may require TTL 255"}, {60, "20 s: no BGP session with router 10.0.0.1: openconfirm"}} {
		got := ""
		now := 0
		s := NewSessions(func(_ slog.Level, format string, args ...any) {
			got = fmt.Sprintf("%d s: %s", now, fmt.Sprintf(format, args...))
		})
		for ; got == "" && now < 60; now++ {
			p := speaker.PeerStatus{Address: netip.MustParseAddr("10.0.0.1"), State: "openconfirm"}
			if now >= tc.known {
				p.Why = "it may require TTL 255"
			}
			s.Evaluate(&speaker.Status{Peers: []speaker.PeerStatus{p}}, nil, time.Unix(int64(now), 0))
		}
		if got != tc.want {
			t.Errorf("%q, want %q", got, tc.want)
		}
	}
}

// A session that keeps breaking is reported once, however often it is established meanwhile, and so is its end.
func TestUnstableSession(t *testing.T) {
	var got []string
	s := NewSessions(func(l slog.Level, format string, args ...any) {
		got = append(got, l.String()+" "+fmt.Sprintf(format, args...))
	})
	p := speaker.PeerStatus{Address: netip.MustParseAddr("10.0.0.1")}
	for i := range 100 {
		p.State, p.Unstable, p.Why = admin.Established, i >= 20 && i < 80, ""
		if i%10 < 3 && i < 50 {
			p.State = "active"
		}
		if p.Unstable {
			p.Why = "lost 2 times in 5 minutes: hold timer expired"
		}
		s.Evaluate(&speaker.Status{Peers: []speaker.PeerStatus{p}}, nil, time.Unix(int64(i), 0))
	}
	want := []string{"WARN the BGP session with router 10.0.0.1 is unstable: lost 2 times in 5 minutes: hold timer expired", "INFO the BGP session with router 10.0.0.1 is stable again"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
