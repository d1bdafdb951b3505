package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// cpus divides the machine between the measured proxy and everything else. On a shared CPU, the figures would depend on how the proxy takes
// turns with its own clients, which no real site has.
type cpus struct{ proxy, load unix.CPUSet }

// divideCPUs reserves a CPU for each thread of a proxy, and moves this process to the others.
func divideCPUs(threads int) (*cpus, error) {
	c := new(cpus)
	if err := unix.SchedGetaffinity(0, &c.load); err != nil {
		return nil, fmt.Errorf("failed to list the CPUs: %w", err)
	}
	if n := c.load.Count(); n <= threads {
		return nil, fmt.Errorf("%d CPUs are available, but --threads %d needs %d: one more for clients and servers", n, threads, threads+1)
	}
	for cpu := len(c.load)*strconv.IntSize - 1; c.proxy.Count() < threads; cpu-- {
		if c.load.IsSet(cpu) {
			c.load.Clear(cpu)
			c.proxy.Set(cpu)
		}
	}
	runtime.GOMAXPROCS(c.load.Count() + 1) // the generator's loop does not release its processor
	tasks, err := os.ReadDir("/proc/self/task")
	for _, t := range tasks {
		id, _ := strconv.Atoi(t.Name())
		if failed := unix.SchedSetaffinity(id, &c.load); !errors.Is(failed, unix.ESRCH) {
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("failed to leave the CPUs of the proxy: %w", err)
	}
	return c, nil
}

// onProxyCPUs calls start, whose child processes inherit the CPUs of the proxy. The goroutine must be locked to its thread.
func (c *cpus) onProxyCPUs(start func() error) error {
	if err := unix.SchedSetaffinity(0, &c.proxy); err != nil {
		return fmt.Errorf("failed to select the CPUs of the proxy: %w", err)
	}
	return errors.Join(start(), unix.SchedSetaffinity(0, &c.load))
}
