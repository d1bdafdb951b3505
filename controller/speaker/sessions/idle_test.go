package sessions

import (
	"testing"
	"time"
)

// With the pauses of GoBGP, the sixth refusal would be followed by a minute without an attempt.
func TestRefusalsDoNotSlowDownAttempts(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for seven attempts")
	}
	s, cfg := New(quit), configuration(65002, 65000, "")
	t.Cleanup(s.Close)
	cfg.ConnectRetry = 1
	var last time.Time
	for attempt := range 7 {
		r := router(t, "") // a new one, because it would pause as well
		within(t, func() (bool, any) {
			if err := s.Apply(t.Context(), cfg); err != nil {
				t.Fatal(err)
			}
			s.reasons.mu.Lock()
			defer s.reasons.mu.Unlock()
			x := s.reasons.last[self.String()]
			refused := x.what == saidReceived && x.at.After(last)
			if refused {
				last = x.at
			}
			return refused, attempt
		})
		r.Stop()
	}
}
