package lab

import (
	"os"
	"os/exec"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/lab/topology"
)

// turn is the nice value of the programs of a lab. Directors and agents have -15, so on the single CPU of a lab, a distributor with 0 would
// get a thirtieth of the CPU time that each of them gets.
const turn = -8

// startSoon starts a program on a host with increased priority.
func startSoon(m *topology.Machine, cmd *exec.Cmd) error {
	if cmd.Dir == "" {
		cmd.Dir = m.Dir
	}
	return m.Do(func() error {
		_ = unix.Setpriority(unix.PRIO_PROCESS, 0, turn) // for this thread; children inherit it
		defer func() { _ = unix.Setpriority(unix.PRIO_PROCESS, 0, 0) }()
		return cmd.Start()
	})
}

// prefer gives a probe that is ready the highest priority. In reality, clients and their servers have their own CPUs; here they share one
// with the directors, whose work would otherwise affect the measured times. A probe that is not ready yet only has [turn], because
// starting it and opening many streams could prevent a director from renewing its lease.
func prefer(pid int) {
	eachThread(pid, func(id int) { _ = unix.Setpriority(unix.PRIO_PROCESS, id, -20) })
}

// eachThread calls fn for the threads of a process: each has its own nice value, which new threads inherit.
func eachThread(pid int, fn func(id int)) {
	tasks, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	if err != nil {
		return // it has ended
	}
	for _, t := range tasks {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			fn(id)
		}
	}
}
