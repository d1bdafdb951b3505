package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/drover-lb/drover/client"
)

// Print the problems of a cluster, from any director that responds.
func Example() {
	c, err := client.New(client.Config{Directors: []string{"https://director1:9443", "https://director2:9443"}, TokenFile: "token"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	status, err := c.Status(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range status.Problems {
		fmt.Println(p.Severity, p.Code, p.Text)
	}
}

// Edit the specification, unless another user changes it in the meantime.
func ExampleClient_ApplyAndVerify() {
	ctx := context.Background()
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	current, err := c.Specification(ctx)
	if err != nil {
		log.Fatal(err)
	}
	edited := strings.ReplaceAll(current.Content, "pool: blue", "pool: green")
	result, err := c.ApplyAndVerify(ctx, []byte(edited), 30*time.Second, client.Options{IfVersion: current.Version})
	switch {
	case errors.Is(err, client.ErrUndone):
		fmt.Println("blue serves again:", err)
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println("green serves in version", result.Version)
	}
}

// Undo the change that made version 3.17, if it is still in force.
func ExampleClient_Rollback() {
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	result, err := c.Rollback(context.Background(), "", client.Options{IfVersion: "3.17", Message: "the smoke test has failed"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Changes)
}
