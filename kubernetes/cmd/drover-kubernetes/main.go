// Command drover-kubernetes gives addresses to the Services of type LoadBalancer of a Kubernetes cluster, and writes them to a source of
// the director on this host.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"k8s.io/klog/v2"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/cluster"
	"github.com/drover-lb/drover/kubernetes/internal/config"
	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

// version is set by the linker.
var version = "devel"

const usage = `Usage: drover-kubernetes [--config FILE] [--check] [--version]

Serves the Services of type LoadBalancer of a Kubernetes cluster with the director on this host.

  --config FILE  the configuration (default: ` + config.DefaultPath + `, which may be missing)
  --check        validate the configuration and the kubeconfig without connecting, and exit
  --version      print the version, and exit
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("drover-kubernetes", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	path := flags.String("config", config.DefaultPath, "")
	check, printVersion := flags.Bool("check", false, ""), flags.Bool("version", false, "")
	err := flags.Parse(args)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(stdout, usage)
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "drover-kubernetes: %v\n%s", err, usage)
		return 2
	case *printVersion:
		fmt.Fprintln(stdout, "drover-kubernetes version", version)
		return 0
	}
	loop, err := newLoop(*path, slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		fmt.Fprintf(stderr, "drover-kubernetes: %v\n", err)
		return 2
	}
	if *check {
		fmt.Fprintln(stdout, "the configuration and the kubeconfig are valid")
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	klog.SetSlogLogger(loop.Log.With("component", "client-go"))
	loop.Log.Info("starting", "version", version, "source", loop.Source)
	loop.Run(ctx)
	return 0
}

func newLoop(path string, log *slog.Logger) (*reconcile.Loop, error) {
	c, err := config.Load(path)
	if err != nil {
		return nil, err
	}
	kubernetes, err := cluster.New(c, version, log)
	if err != nil {
		return nil, err
	}
	director, err := client.New(client.Config{Directors: []string{c.Director}})
	if err != nil {
		return nil, err
	}
	return &reconcile.Loop{Director: director, Cluster: kubernetes, Source: c.Source, HealthPort: c.HealthPort, Log: log}, nil
}
