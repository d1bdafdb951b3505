package realserver_test

import (
	"context"
	"log"
	"log/slog"
	"os"
	"os/signal"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/internal/host/sysctl"
	"github.com/drover-lb/drover/realserver"
	"github.com/drover-lb/drover/realserver/arpproof"
	"github.com/drover-lb/drover/realserver/kernel"
)

// Accept packets for a VIP without replying to ARP for it, until an interrupt. That needs root.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	config, err := agentconf.Parse("example", []byte("vips: [192.0.2.10]"))
	if err != nil {
		log.Fatal(err)
	}
	k, err := kernel.Open()
	if err != nil {
		log.Fatal(err)
	}
	defer k.Close()
	keeper, err := sysctl.New(sysctl.Options{State: "/run/example/sysctl.json", Holder: "example"})
	if err != nil {
		log.Fatal(err)
	}
	prover := arpproof.New(slog.Default())
	defer prover.Close()
	agent, err := realserver.New(realserver.Options{Kernel: k, Sysctls: keeper, Prover: prover, State: "/run/example/agent.json"}, config)
	if err != nil {
		log.Fatal(err)
	}
	if err := agent.Run(ctx); err != nil {
		log.Print(err)
	}
}
