package controller_test

import (
	"context"
	"log"
	"os"
	"os/signal"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/kernel"
)

// Keep a service in the kernel's table until an interrupt. That needs CAP_NET_ADMIN. Without Options.Health, no checks run, and without
// Options.Announcer, no VIP is announced.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	file, err := spec.Parse("example", []byte(`
vips: []
services: [{name: web, address: 192.0.2.10, port: 80, real_servers: [192.0.2.11, 192.0.2.12]}]
`))
	if err != nil {
		log.Fatal(err)
	}
	k, err := kernel.Open(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer k.Close()
	c, err := controller.New(controller.Options{Kernel: k}, file, "example")
	if err != nil {
		log.Fatal(err)
	}
	if err := c.Run(ctx); err != nil {
		log.Print(err)
	}
}
