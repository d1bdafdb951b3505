package cluster_test

import (
	"context"
	"log"
	"net/netip"
	"os"
	"os/signal"

	"github.com/drover-lb/drover/cluster"
)

// Join a cluster through one of its nodes, and leave it at an interrupt.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	node, err := cluster.New(cluster.Options{
		Name:    "web1",
		Role:    cluster.RealServer,
		Bind:    netip.MustParseAddrPort("192.0.2.11:7946"),
		Seeds:   []string{"192.0.2.5"},
		KeyFile: "cluster.key",
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Run(ctx); err != nil {
		log.Print(err)
	}
}
