package arp_test

import (
	"context"
	"log"
	"net/netip"
	"os"
	"os/signal"

	"github.com/drover-lb/drover/arp"
)

// Announce an address of this host to its neighbours until an interrupt. That needs CAP_NET_RAW.
func ExampleAnnouncer() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	a, err := arp.NewAnnouncer(arp.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = a.Set([]arp.Claim{{Interface: "eth0", Addr: netip.MustParseAddr("192.0.2.10")}})
	if err != nil {
		log.Fatal(err)
	}
	if err := a.Run(ctx); err != nil {
		log.Print(err)
	}
}
