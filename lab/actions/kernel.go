package actions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/lab/uml"
)

// labModules are loaded before a lab starts; the kernel loads others on demand.
var labModules = []string{"ipv6", "ip_vs", "veth", "bridge", "sch_netem", "sch_ingress", "cls_flower", "act_gact"}

// chooseKernel returns the kernel to use, native or uml.
func chooseKernel(ctx context.Context, choice string) (string, error) {
	switch choice {
	case "uml":
		return choice, nil
	case "native", "auto":
	default:
		return "", cli.Exit(fmt.Sprintf("--kernel %q is not one of: auto, uml, native", choice), 2)
	}
	err := nativeIPVS(ctx)
	switch {
	case err == nil:
		return "native", nil
	case choice == "native":
		return "", fmt.Errorf("this kernel cannot run the lab: %w", err)
	}
	return "uml", nil
}

func nativeIPVS(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("needs root")
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cl, err := ipvs.Dial(ctx, ipvs.Config{})
	if err != nil {
		return err
	}
	return cl.Close()
}

// fetchKernel unpacks Debian's package to dir.
func fetchKernel(c *cli.Context, dir, suite string) (uml.Kernel, error) {
	ctx, cancel := cmdline.ContextWithTimeout(c, 10*time.Minute)
	defer cancel()
	return uml.Fetch(ctx, dir, suite)
}

// findOrFetchKernel returns the kernel for a lab, and unpacks it before the first one.
func findOrFetchKernel(c *cli.Context) (uml.Kernel, error) {
	k, err := uml.Find()
	if errors.Is(err, uml.ErrNoKernel) {
		fmt.Fprintf(c.App.ErrWriter, "Unpacking the kernel for labs, once: Debian's package %s, to %s\n", uml.Package, uml.UnpackDir())
		k, err = fetchKernel(c, uml.UnpackDir(), "")
	}
	return k, err
}

func showKernel(c *cli.Context) error {
	dir, suite := c.String("dir"), c.String("suite")
	var k uml.Kernel
	err := uml.ErrNoKernel
	if suite == "" {
		k, err = uml.Find(dir)
	}
	if errors.Is(err, uml.ErrNoKernel) {
		k, err = fetchKernel(c, dir, suite)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "%s (%s)\n", k.Binary, k.Release)
	return nil
}

func execInKernel(c *cli.Context) error {
	k, err := uml.Find()
	if err != nil {
		return err
	}
	share := c.String("share")
	if share == "" {
		if share, err = os.MkdirTemp("", "drover-lab-"); err != nil {
			return err
		}
		defer os.RemoveAll(share)
	} else if share, err = filepath.Abs(share); err != nil {
		return err
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	o := uml.Options{Argv: c.Args().Slice(), Dir: dir, Share: share, MemoryMiB: c.Int("memory"), Stdout: io.Writer(os.Stdout), Env: guestEnvironment(), Modules: labModules}
	o.Modules = append(c.StringSlice("module"), o.Modules...)
	o.Tap = c.String("tap")
	if len(o.Argv) == 0 {
		o.Argv = []string{"/bin/sh", "-i"}
	}
	if c.NArg() == 0 && term.IsTerminal(int(os.Stdin.Fd())) {
		o.Interactive, o.Stdin = true, os.Stdin
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, c.Duration("timeout"))
	defer cancel()
	err = uml.Run(ctx, k, o)
	var exit *uml.ExitError
	if errors.As(err, &exit) {
		return cli.Exit("", exit.Status)
	}
	return err
}
