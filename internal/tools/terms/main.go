// Command terms disables each term of each condition in turn, and reports those whose loss no test of the package notices.
//
// Usage, in the root of the repository:
//
//	terms [FLAG...] [DIRECTORY | FILE | FILE:FUNCTION,FUNCTION...]...
//
// A term is an operand of && or ||, or the whole condition of an if, or of a case in a switch without a tag. A disabled operand of && is
// true, and any other disabled term is false; its calls still run. The tests of a package are compiled once, with a switch for each term,
// and the tree is not changed. They run with -short and without build tags.
//
// The exit status is 1 if a term survives that is not in the list of survivors, or if that list is out of date.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// options are the flags and the arguments.
type options struct {
	selection
	survivors string // the file that lists them
	tests     string // a regular expression
	jobs      int
	verbose   bool
}

func main() {
	var o options
	flag.StringVar(&o.since, "since", "", "only the terms that are new since this `commit`; without arguments, in all packages")
	flag.IntVar(&o.sample, "sample", 0, "only a random sample of this `number` of terms")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the sample")
	flag.StringVar(&o.survivors, "survivors", "internal/tools/terms/survivors.txt", "the `file` that lists the terms which change nothing")
	flag.StringVar(&o.tests, "tests", "", "only the tests that match this regular `expression`")
	flag.IntVar(&o.jobs, "jobs", 3*runtime.NumCPU(), "the `number` of processes at a time; many tests mostly wait")
	flag.BoolVar(&o.verbose, "v", false, "also print the terms that are caught or listed")
	flag.Parse()
	o.places = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed, err := run(ctx, &o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "terms:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

func run(ctx context.Context, o *options, out io.Writer) (passed bool, err error) {
	if o.jobs < 1 {
		return false, errors.New("-jobs must be at least 1")
	}
	listed, err := readSurvivors(o.survivors)
	if err != nil {
		return false, err
	}
	terms, err := o.choose(out)
	if err != nil {
		return false, err
	}
	r := &report{out: out, file: o.survivors, listed: listed, verbose: o.verbose}
	r.checkList()
	for _, group := range byPackage(terms) {
		catches, err := tryPackage(ctx, group, o, out)
		if err != nil {
			return false, err
		}
		r.add(group, catches)
	}
	return r.finish(), nil
}
