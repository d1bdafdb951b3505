// This program is built with the package client of a release, and must print the same with each later director.
package main

import (
	"context"
	"fmt"

	"github.com/drover-lb/drover/client"
)

func main() {
	c, err := client.New(client.Config{Directors: []string{"https://10.0.0.5:9443"}, TokenFile: "admin.token", CAFile: "page.pem"})
	if err != nil {
		panic(err)
	}
	ctx := context.Background()
	services, err := c.Services(ctx)
	for _, s := range services {
		fmt.Println("client: service", s.Name, len(s.Servers))
	}
	_, errStatus := c.Status(ctx)
	source, errSource := c.Source(ctx, "k8s")
	drain, errDrain := c.Drain(ctx, "dns", "10.0.0.13", client.Options{DryRun: true})
	fmt.Println("client:", err, errStatus, errSource, errDrain)
	fmt.Println("client:", source.Version, source.Addresses, drain.Changed)
}
