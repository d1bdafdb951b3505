package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// commandRuns is how often a command runs. Its result is the median, because periodic work of the daemon falls into some runs.
const commandRuns = 5

// printer writes the results of one measurement in the form that [results.read] expects.
type printer struct {
	out           io.Writer
	subject, name string
}

func (p printer) print(measure string, value float64) {
	fmt.Fprintf(p.out, "RESULT %s %s/%s %.2f\n", p.subject, p.name, measure, value)
}

// watchDaemons prints the instructions and wake-ups a second, and the final memory, of each ROLE=PID.
func watchDaemons(p printer, seconds string, daemons []string) error {
	window, err := time.ParseDuration(seconds + "s")
	if err != nil {
		return err
	}
	type start struct {
		usage
		role string
		pid  int
		time time.Time
	}
	starts := make([]start, len(daemons))
	for i, d := range daemons {
		s := &starts[i]
		role, pid, _ := strings.Cut(d, "=")
		s.role = role
		s.pid, err = strconv.Atoi(pid)
		if err != nil {
			return fmt.Errorf("expected ROLE=PID, found %q", d)
		}
		s.usage, err = readUsage(s.pid)
		if err != nil {
			return err
		}
		s.time = time.Now()
	}
	time.Sleep(window)
	for _, s := range starts {
		end, err := readUsage(s.pid)
		if err != nil {
			return err
		}
		elapsed := time.Since(s.time).Seconds()
		p.print(s.role+"/instructions", (end.instructions-s.instructions)/elapsed)
		p.print(s.role+"/wake-ups", (end.wakeUps-s.wakeUps)/elapsed)
		p.print(s.role+"/memory", end.memory)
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
