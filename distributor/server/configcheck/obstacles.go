package configcheck

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/daemon"
)

// obstacles returns why the distributor cannot start on this host with a file that has no errors. If strict is true, a
// damaged certificate file counts, too, because it would be served only in part.
func obstacles(f *distconf.File, strict bool) []string {
	out := daemon.ClusterObstacles(f.Cluster)
	if err := proxy.Check(f); err != nil {
		out = append(out, err.Error())
	}
	if f.Distributor.Engine == distconf.EngineUring {
		if err := loop.Probe(); err != nil {
			out = append(out, "engine io_uring: "+err.Error())
		}
	}
	if !strict {
		return out
	}
	if err := Damage(f); err != nil {
		out = append(out, err.Error())
	}
	return append(out, occupiedAddresses(f)...)
}

// unsupported describes the features of a file that the kernel lacks.
func unsupported(f *distconf.File) (out []string) {
	for _, g := range kernelfeatures.Running().Distributor(f) {
		out = append(out, g.String())
	}
	return out
}

// occupiedAddresses returns the addresses of listeners that another program than a distributor uses.
func occupiedAddresses(f *distconf.File) (out []string) {
	own := sync.OnceValues(distributorPorts)
	for i := range f.Listeners {
		for _, at := range f.Listeners[i].Addresses() {
			if loop.CheckUnused(at) == nil {
				continue
			}
			if ports, known := own(); known && !ports[at.Port()] {
				out = append(out, fmt.Sprintf("listener %s: another program listens on %s", f.Listeners[i].Name, at))
			}
		}
	}
	return out
}

// distributorPorts returns the ports on which other processes with the name of this one listen. known is false if this user may not
// inspect one of them.
func distributorPorts() (ports map[uint16]bool, known bool) {
	own, _ := os.ReadFile("/proc/self/comm")
	processes, _ := filepath.Glob("/proc/[0-9]*")
	listening, ports := listeningSockets(), map[uint16]bool{}
	for _, dir := range processes {
		if name, err := os.ReadFile(dir + "/comm"); err != nil || !bytes.Equal(name, own) || dir == fmt.Sprint("/proc/", os.Getpid()) {
			continue
		}
		files, err := os.ReadDir(dir + "/fd")
		if errors.Is(err, os.ErrPermission) || len(listening) == 0 {
			return nil, false
		}
		for _, file := range files {
			target, err := os.Readlink(dir + "/fd/" + file.Name())
			if errors.Is(err, os.ErrPermission) {
				return nil, false
			}
			if port, ok := listening[target]; ok {
				ports[port] = true
			}
		}
	}
	return ports, true
}

// listeningSockets returns the ports of all listening TCP sockets, by their names in /proc/PID/fd.
func listeningSockets() map[string]uint16 {
	const address, state, inode, listen = 1, 3, 9, "0A" // see proc_net(5)
	out := map[string]uint16{}
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(path)
		for line := range strings.Lines(string(table)) {
			if f := strings.Fields(line); len(f) > inode && f[state] == listen {
				_, digits, _ := strings.Cut(f[address], ":")
				port, _ := strconv.ParseUint(digits, 16, 16)
				out["socket:["+f[inode]+"]"] = uint16(port)
			}
		}
	}
	return out
}
