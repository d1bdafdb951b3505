package events

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/internal/gossip"
)

func TestExpiringCertificates(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n, err := cluster.New(cluster.Options{Name: "l1", Role: cluster.Witness, Bind: netip.MustParseAddrPort("127.0.0.1:7946"), Insecure: true, Transport: cluster.Isolated(),
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	e := NewLog(slog.New(slog.DiscardHandler))
	go e.WatchCertificates(n)(ctx)
	for i, warnings := range [][]string{{"a expires in 3 days"}, {"a expires in 3 days", "b expired"}} {
		if err := gossip.DistributorRecord.Publish(n, api.Distributing{Certificates: warnings}); err != nil {
			t.Fatal(err)
		}
		if got := texts(e.After(ctx, uint64(i))); !strings.HasSuffix(got, "health l1: "+warnings[i]) {
			t.Errorf("got %s, want an event about %s", got, warnings[i])
		}
	}
	cancel()
	<-ended
}
