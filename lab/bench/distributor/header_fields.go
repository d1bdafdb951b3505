package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

const (
	fieldPairs    = 10
	fieldRequests = 2000 // per second of measurement and load
)

// headerFields returns the proxy's CPU time per request in µs, and the share of it that the default header fields cost, in percent. One process
// serves both kinds of requests in turn, so that other work on the machine affects both.
func headerFields(ctx context.Context, p *proxy, o options) ([2]float64, error) {
	var with, shares []float64
	for i := range fieldPairs {
		var cpu [2]float64
		for j := range cpu {
			k := (i + j) % 2 // each kind is first in half of the pairs
			var err error
			if cpu[k], err = fixedLoad(ctx, p, [...]string{"/full", "/bare"}[k], fieldRequests*o.seconds); err != nil {
				return [2]float64{}, err
			}
		}
		with, shares = append(with, cpu[0]*1e6), append(shares, 100*(1-cpu[1]/cpu[0]))
	}
	return [2]float64{middle(with), middle(shares)}, nil
}

var succeeded = regexp.MustCompile(`([0-9]+) succeeded, 0 failed`)

// number returns the first group of a regular expression as a number, or 0.
func number(r *regexp.Regexp, b []byte) float64 {
	m := r.FindSubmatch(b)
	if m == nil {
		return 0
	}
	v, _ := strconv.ParseFloat(string(m[1]), 64)
	return v
}

// fixedLoad returns the CPU seconds that a proxy uses for each of n requests over persistent connections.
func fixedLoad(ctx context.Context, p *proxy, path string, n int) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	before := used(p.process.Pid)
	out, err := exec.CommandContext(ctx, "h2load", "--h1", "-t1", "-c16", "-n"+strconv.Itoa(n), fmt.Sprintf("http://%s%s", p.address(), path)).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("h2load: %w: %s", err, out)
	}
	if done := number(succeeded, out); done != float64(n) {
		return 0, fmt.Errorf("%g of %d requests succeeded: %s", done, n, out)
	}
	return (used(p.process.Pid) - before) / float64(n), nil
}
