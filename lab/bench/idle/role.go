package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// role is a group of equal daemons.
type role struct {
	name      string
	daemons   int
	processes []int // found once, because a search would delay the daemons, which share the CPU with this program
	readings  []reading
}

// reading is the usage of all processes of a role.
type reading struct {
	usage
	time time.Time
}

// parseRole finds the processes of NAME=PID[,PID...].
func parseRole(text string) (*role, error) {
	name, ids, _ := strings.Cut(text, "=")
	r := &role{name: name}
	for id := range strings.SplitSeq(ids, ",") {
		pid, err := strconv.Atoi(id)
		if err != nil {
			return nil, fmt.Errorf("expected ROLE=PID[,PID...], found %q", text)
		}
		members, err := family(pid)
		if err != nil {
			return nil, err
		}
		r.daemons++
		r.processes = append(r.processes, members...)
	}
	return r, nil
}

func (r *role) sample() error {
	u, err := sumUsage(r.processes)
	r.readings = append(r.readings, reading{u, time.Now()})
	return err
}

// mean returns the instructions and wake-ups a second, and the memory, of one daemon. It needs at least two readings.
func (r *role) mean() (u usage) {
	first, last := r.readings[0], r.readings[len(r.readings)-1]
	seconds := last.time.Sub(first.time).Seconds() * float64(r.daemons)
	u.instructions = (last.instructions - first.instructions) / seconds
	u.wakeUps = (last.wakeUps - first.wakeUps) / seconds
	for _, x := range r.readings {
		u.memory += x.memory / float64(len(r.readings)*r.daemons)
	}
	return u
}
