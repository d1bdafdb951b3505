package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"
)

const (
	// commandRuns is how often a command runs. Its result is the median, because periodic work of the daemon falls into some runs.
	commandRuns = 5
	// samples is how often the daemons are read in a window, including its beginning and its end.
	samples = 8
)

// printer writes the results of one measurement in the form that [results.read] expects.
type printer struct {
	out           io.Writer
	subject, name string
}

func (p printer) print(measure string, value float64) {
	fmt.Fprintf(p.out, "RESULT %s %s/%s %.2f\n", p.subject, p.name, measure, value)
}

// watchDaemons prints the instructions and wake-ups a second, and the memory, of each ROLE=PID[,PID...]. Each figure is a mean over the
// window and over the role's daemons: equal agents differ by a third, and memory rises and falls between collections.
func watchDaemons(p printer, seconds string, daemons []string) error {
	window, err := time.ParseDuration(seconds + "s")
	if err != nil {
		return err
	}
	roles := make([]*role, len(daemons))
	for i, d := range daemons {
		roles[i], err = parseRole(d)
		if err != nil {
			return err
		}
	}
	for n := range samples {
		if n > 0 {
			time.Sleep(window / (samples - 1))
		}
		for _, r := range roles {
			if err := r.sample(); err != nil {
				return err
			}
		}
	}
	for _, r := range roles {
		mean := r.mean()
		p.print(r.name+"/instructions", mean.instructions)
		p.print(r.name+"/wake-ups", mean.wakeUps)
		p.print(r.name+"/memory", mean.memory)
	}
	return nil
}

// runCommand prints the instructions of a command, together with those of a daemon in the same time.
func runCommand(p printer, daemon string, command []string) error {
	pid, err := strconv.Atoi(daemon)
	if err != nil {
		return err
	}
	var costs []float64
	for range commandRuns {
		before, err := readUsage(pid)
		if err != nil {
			return err
		}
		c := exec.Command(command[0], command[1:]...)
		if out, err := c.CombinedOutput(); err != nil {
			_, _ = os.Stderr.Write(out)
			return fmt.Errorf("failed to run %s: %w", command[0], err)
		}
		after, err := readUsage(pid)
		if err != nil {
			return err
		}
		own := c.ProcessState.UserTime() + c.ProcessState.SystemTime()
		costs = append(costs, float64(own)/1e6+after.instructions-before.instructions)
		time.Sleep(time.Second) // an operator would not find what the last run has left in a cache
	}
	slices.Sort(costs)
	p.print("instructions", costs[len(costs)/2])
	return nil
}
