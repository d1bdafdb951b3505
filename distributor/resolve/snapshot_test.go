package resolve

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
)

func TestRestoredAddressesOutlastAnOutage(t *testing.T) {
	addresses, release := []netip.Addr{netip.MustParseAddr("192.0.2.1")}, make(chan struct{})
	r := New("", slog.New(slog.DiscardHandler), func() {})
	r.client = client{
		hosts:      func(context.Context, string) []netip.Addr { return nil },
		candidates: func(host string) []string { return []string{host + "."} },
		query: func(context.Context, string, string) response {
			<-release
			return response{err: context.DeadlineExceeded}
		},
	}
	r.Restore(map[string]Record{"app": {Source: "app.", V4: addresses}})
	r.Use(t.Context(), []string{"app"})
	t.Cleanup(r.Wait)
	during := r.Results()["app"].Addresses
	close(release)
	r.Await(t.Context())
	if after := r.Results()["app"].Addresses; !slices.Equal(during, addresses) || !slices.Equal(after, addresses) {
		t.Errorf("got %v during the first lookup, and %v after its failure", during, after)
	}
	if got := r.Snapshot()["app"]; got.Source != "app." || !slices.Equal(got.V4, addresses) {
		t.Errorf("the next process gets %+v", got)
	}
}
