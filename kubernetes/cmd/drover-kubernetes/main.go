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
	"net"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"k8s.io/klog/v2"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/kubernetes/internal/cluster"
	"github.com/drover-lb/drover/kubernetes/internal/config"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

// version is set by the linker.
var version = "devel"

const usage = `Usage: drover-kubernetes [--config FILE] [--check] [--version]

Serves the Services of type LoadBalancer of a Kubernetes cluster with the director on this host.

  --config FILE     the configuration (default: ` + config.DefaultPath + `, which may be missing)
  --check           validate the configuration and the kubeconfig without connecting, and exit
  --container NAME  run a container of the Helm chart: prepare, director or controller
  --version         print the version, and exit
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("drover-kubernetes", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	path := flags.String("config", config.DefaultPath, "")
	container := new(string)
	flags.Func("container", "", func(name string) error {
		if !slices.Contains([]string{"prepare", "director", "controller"}, name) {
			return errors.New("must be prepare, director or controller")
		}
		*container = name
		return nil
	})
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
	c, err := config.Load(*path)
	if err != nil && *container != "" && !*check { // a pod reports that, and uses the last valid settings
		c, err = new(config.Config), nil
	}
	if err == nil && *check {
		err = config.Refusal(*path)
	}
	var kubernetes *cluster.Client
	if err == nil && *container == "" {
		kubernetes, err = cluster.New(c, version)
	}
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
	log := slog.New(slog.NewTextHandler(stderr, nil))
	klog.SetSlogLogger(log.With("component", "client-go"))
	log.Info("starting", "version", version, "source", c.Source)
	if *container == "" {
		if err := config.Refusal(*path); err != nil {
			log.Error("a restriction cannot be enforced", "error", err)
		}
		err = serve(ctx, c, kubernetes, log)
	} else {
		err = runContainer(ctx, *container, c, log)
	}
	if err != nil {
		fmt.Fprintf(stderr, "drover-kubernetes: %v\n", err)
		return 1
	}
	return 0
}

// serve maintains the source until ctx ends.
func serve(ctx context.Context, c *config.Config, kubernetes *cluster.Client, log *slog.Logger) error {
	loop, err := newLoop(c, kubernetes, log)
	if err == nil && c.Listen != "" {
		err = serveHTTP(ctx, c.Listen, newHandler(loop.State), log)
	}
	if err == nil {
		loop.Run(ctx)
	}
	return err
}

func newLoop(c *config.Config, kubernetes *cluster.Client, log *slog.Logger) (*reconcile.Loop, error) {
	director, err := client.New(client.Config{Directors: []string{c.Director}})
	if err != nil {
		return nil, err
	}
	settings := plan.Settings{Class: c.Class, Default: c.Default, NodeSelector: c.NodeSelector, HealthPort: c.HealthPort}
	for _, r := range c.Ranges {
		settings.Ranges = append(settings.Ranges, plan.Range(r))
	}
	return &reconcile.Loop{Director: director, Cluster: kubernetes, Source: c.Source, Settings: settings, Connect: connect, Log: log}, nil
}

func connect(ctx context.Context, to netip.AddrPort) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return err
	}
	return c.Close()
}
