package resolve

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailuresOfContainerNames(t *testing.T) {
	for source, container := range map[string]bool{"app.": true, "app.a.": false} {
		for _, failure := range []string{"fail", "drop"} {
			synctest.Test(t, func(t *testing.T) {
				works := map[string]string{"a4": "10.0.0.1", "a6": "empty"}
				s := &scripted{records: works}
				r := New("", slog.New(slog.DiscardHandler), func() {})
				r.client = client{
					hosts:      func(context.Context, string) []netip.Addr { return nil },
					candidates: func(string) []string { return []string{source} },
					query:      func(ctx context.Context, network, _ string) response { return s.query(ctx, network, "app.a.") },
				}
				r.Use(t.Context(), []string{"app"})
				t.Cleanup(r.Wait)
				expect := func(records map[string]string, wait time.Duration, missing bool, addresses int) {
					t.Helper()
					s.set(records)
					r.Refresh("app")
					time.Sleep(wait)
					if x := r.Results()["app"]; x.Missing != missing || x.MissingSince.IsZero() == missing || len(x.Addresses) != addresses {
						t.Errorf("%s, %s, after %s of %v: got %+v", source, failure, wait, records, x)
					}
				}
				fails := map[string]string{"a4": failure, "a6": failure}
				expect(works, 1500*time.Millisecond, false, 1)
				expect(fails, 3200*time.Millisecond, container, 1)
				expect(works, 1100*time.Millisecond, false, 1)
				expect(fails, time.Hour, container, 1)
				expect(nil, 25*time.Second, true, 1) // only NXDOMAIN starts the 30 s
				expect(nil, 25*time.Second, true, 0)
			})
		}
	}
}
