package main

import (
	"fmt"

	"github.com/prometheus/procfs"
)

// usage is what a process and its descendants have used so far.
type usage struct {
	instructions float64 // in millions. The guest's clock advances by 1 ns for each, so they equal milliseconds of CPU time
	wakeUps      float64
	memory       float64 // resident now, in MiB
}

// readUsage returns the usage of a process with its living descendants, and none for the ID 0.
func readUsage(pid int) (u usage, err error) {
	if pid == 0 {
		return u, nil
	}
	members, err := family(pid)
	if err != nil {
		return u, err
	}
	return sumUsage(members)
}

func sumUsage(pids []int) (u usage, err error) {
	for _, p := range pids {
		if err := u.add(p); err != nil {
			return u, fmt.Errorf("failed to read the usage of process %d: %w", p, err)
		}
	}
	return u, nil
}

// family returns the IDs of a process and its descendants.
func family(pid int) ([]int, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	children := make(map[int][]int)
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // otherwise it has ended
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	members := []int{pid}
	for i := 0; i < len(members); i++ {
		members = append(members, children[members[i]]...)
	}
	return members, nil
}

func (u *usage) add(pid int) error {
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		return err
	}
	for _, t := range threads {
		times, err := t.Schedstat()
		if err != nil {
			return err
		}
		status, err := t.NewStatus()
		if err != nil {
			return err
		}
		u.instructions += float64(times.RunningNanoseconds) / 1e6
		u.wakeUps += float64(status.VoluntaryCtxtSwitches)
		if t.PID == pid { // threads share their memory
			u.memory += float64(status.VmRSS) / (1 << 20)
		}
	}
	return nil
}
