// Command distributor compares drover-distributor with HAProxy and nginx, and prints tables.
//
//	distributor --programs build --out build/distributor.json
//
// Each thread of a proxy has a CPU of its own; clients and servers use the others. The most important figure is the CPU time of a proxy per
// request, and only ratios within one run are meaningful. All proxies run in each round, in random order; a figure is the median of the
// rounds. Measurements are repeated if other processes use the machine. Everything listens only on loopback addresses, in a
// network namespace with a fixed congestion control. The proxies have no privileges. TLS passthrough is measured as root, on three
// namespaces of its own.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
)

// limit is the maximum run time of the whole benchmark.
const limit = time.Hour

type options struct {
	programs []string // directories
	out      string
	rounds   int
	length   time.Duration // of a measurement of a table
	seconds  int           // length, rounded up
	threads  int
	only     *regexp.Regexp
	haproxy  []string // programs
	nginx    []string
}

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	var o options
	flags := flag.NewFlagSet("distributor", flag.ContinueOnError)
	flags.SetOutput(stderr)
	programs := flags.String("programs", "build", "measure the drover-distributor in each of these `DIRS`, separated by commas")
	flags.StringVar(&o.out, "out", "build/distributor.json", "write the figures, with every sample, to `FILE`")
	flags.IntVar(&o.rounds, "rounds", 5, "take the median of `N` rounds, 1 to 99")
	seconds := flags.Float64("seconds", 1, "`N` seconds per measurement, up to 60; many rounds of 0.2 are best to compare two versions")
	flags.IntVar(&o.threads, "threads", 1, "run each proxy with `N` threads on as many CPUs, 1 to 64")
	haproxy := flags.String("haproxy", "haproxy", "compare with these `PROGRAMS`, separated by commas")
	nginx := flags.String("nginx", "nginx", "compare with these `PROGRAMS`, separated by commas")
	only := flags.String("only", "", "measure the tables whose name matches `REGEXP`")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil {
		return 2
	}
	o.length, o.seconds = time.Duration(*seconds*float64(time.Second)), int(math.Ceil(*seconds))
	o.programs, o.haproxy, o.nginx = strings.Split(*programs, ","), strings.Split(*haproxy, ","), strings.Split(*nginx, ",")
	if err := o.check(flags.Args(), *only); err != nil {
		fmt.Fprintf(stderr, "distributor: %v\n", err)
		return 2
	}
	if os.Getenv(inNamespace) == "" {
		status, err := runInNamespace(args, stdout, stderr)
		if err == nil {
			return status
		}
		fmt.Fprintf(stderr, "distributor: using the host's congestion control, because a network namespace cannot be created: %v\n", err)
	} else if err := prepareNamespace(); err != nil {
		fmt.Fprintf(stderr, "distributor: %v\n", err)
		return 1
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, fmt.Errorf("not done within %s", limit))
	defer cancel()
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM) // the rig has large files in memory to remove
	defer stop()
	if err := measure(ctx, o, stdout, stderr); err != nil {
		fmt.Fprintf(stderr, "distributor: %v\n", err)
		return 1
	}
	return 0
}

func (o *options) check(rest []string, only string) (err error) {
	if len(rest) > 0 {
		return fmt.Errorf("unexpected argument %q", rest[0])
	}
	for _, n := range []struct {
		name        string
		value, most int
	}{{"rounds", o.rounds, 99}, {"seconds", o.seconds, 60}, {"threads", o.threads, 64}} {
		if n.value < 1 || n.value > n.most {
			return fmt.Errorf("%s (%d) must be between 1 and %d", n.name, n.value, n.most)
		}
	}
	if o.only, err = regexp.Compile(only); err != nil {
		return fmt.Errorf("only: %w", err)
	}
	return nil
}

func measure(ctx context.Context, o options, stdout, stderr io.Writer) error {
	runtime.LockOSThread() // started processes end with the thread that started them
	r, err := newRig(ctx, o, stderr)
	if err != nil {
		return err
	}
	defer r.close()
	var done []any
	for _, t := range tables() {
		if !o.only.MatchString(t.Name) {
			continue
		}
		if err := r.fill(ctx, t, o); err != nil {
			return fmt.Errorf("%s: %w", t.Name, err)
		}
		t.print(stdout, r.proxies)
		done = append(done, t)
	}
	for _, f := range append(others(), isolation()...) {
		if !o.only.MatchString(f.Name) {
			continue
		}
		if err := r.figures(ctx, f, o); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		f.print(stdout, r.proxies)
		done = append(done, f)
	}
	more, err := r.measurePassthrough(ctx, o, stdout)
	if err != nil {
		return fmt.Errorf("passthrough: %w", err)
	}
	done = append(done, more...)
	more, err = r.measureRecovery(ctx, o, stdout)
	if err != nil {
		return err
	}
	done = append(done, more...)
	if len(done) == 0 {
		return errors.New("no table matches --only")
	}
	b, err := json.MarshalIndent(done, "", "  ")
	if err != nil {
		return err
	}
	if err := renameio.WriteFile(o.out, append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("failed to write the figures: %w", err)
	}
	return nil
}
