//go:build kernel && bench

package faulttest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/lab/topology"
)

// shell runs a script on the hosts that have power; without hosts, in the initial namespaces of the lab's kernel.
func (s *site) shell(script string, hosts ...*host) string {
	var out strings.Builder
	run := func(start func(*exec.Cmd) error) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Stdout, cmd.Stderr = &out, &out
		s.must(start(cmd))
		if err := cmd.Wait(); err != nil {
			s.t.Fatalf("%s: %v: %s", script, err, &out)
		}
	}
	if len(hosts) == 0 {
		run((*exec.Cmd).Start)
	}
	for _, h := range hosts {
		if h.machine.On() {
			run(h.machine.Start)
		}
	}
	return strings.TrimSpace(out.String())
}

// drop discards a share of the frames of hosts, which keep their carrier.
func (s *site) drop(percent float64, hosts ...*host) {
	for _, h := range hosts {
		if h.machine.On() {
			s.must(s.world.Impair(h.machine.Name, "", topology.Impairment{Loss: percent}))
			h.whileOn(func() error { return s.world.Impair(h.machine.Name, "", topology.Impairment{}) })
		}
	}
}

// blockCluster drops the cluster ports and VRRP at the interfaces of hosts.
func (s *site) blockCluster(hosts ...*host) {
	const vrrp = 112
	s.dropPackets([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 23, Size: 1}, // the protocol
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: vrrp, SkipTrue: 3},
		bpf.LoadAbsolute{Off: 36, Size: 2}, // the destination port
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 7946, SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 7947, SkipTrue: 1},
	}, hosts...)
}

// dropPackets drops IPv4 packets at eth0 of hosts, unless match skips the instruction after its end. Not every kernel has flower.
func (s *site) dropPackets(match []bpf.Instruction, hosts ...*host) {
	const drop, next = 2, 1<<32 - 1
	program, err := bpf.Assemble(append(match, bpf.RetConstant{Val: drop}, bpf.RetConstant{Val: next}))
	s.must(err)
	code := fmt.Sprint(len(program))
	for _, i := range program {
		code += fmt.Sprintf(",%d %d %d %d", i.Op, i.Jt, i.Jf, i.K)
	}
	filters := fmt.Sprintf("for way in ingress egress; do tc filter %%s dev eth0 $way pref %d %%s; done", 100+len(s.repairs))
	s.shell("tc qdisc replace dev eth0 clsact; "+fmt.Sprintf(filters, "add", "protocol ip bpf da bytecode '"+code+"'"), hosts...)
	s.repairs = append(s.repairs, func() { s.shell(fmt.Sprintf(filters, "del", ""), hosts...) })
}

// pause stops whole machines five times, for 0.2 to 2 s, as snapshots and live migrations do.
func (s *site) pause(machines ...*host) {
	for _, ms := range []time.Duration{500, 200, 2000, 1000, 1500} {
		end := time.Now().Add(ms * time.Millisecond)
		s.drop(100, machines...)
		for _, h := range machines {
			s.freezeDaemons(h.nodes...)
		}
		time.Sleep(time.Until(end))
		s.undo()
		time.Sleep(1500 * time.Millisecond)
	}
}

// limitTable leaves no room in a table that all hosts share.
func (s *site) limitTable(key string) {
	path := "/proc/sys/net/" + key
	before, err := os.ReadFile(path)
	s.must(err)
	s.must(os.WriteFile(path, []byte("1"), 0))
	s.repairs = append(s.repairs, func() { s.must(os.WriteFile(path, before, 0)) })
}

func (s *site) stepClock(by time.Duration) {
	s.must(unix.Settimeofday(new(unix.NsecToTimeval(time.Now().Add(by).UnixNano()))))
}

// blockLogs fills the pipes to which the daemons write their logs.
func (s *site) blockLogs() {
	s.log.stall.Lock()
	s.repairs = append(s.repairs, s.log.stall.Unlock)
	for _, h := range s.members {
		if h.daemon == nil {
			continue
		}
		fd, err := unix.Open(fmt.Sprintf("/proc/%d/fd/2", h.daemon.Process.Pid), unix.O_WRONLY|unix.O_NONBLOCK, 0)
		s.must(err)
		for range 2 { // the reader takes one more buffer
			_, _ = unix.Write(fd, bytes.Repeat([]byte{' '}, 1<<20))
			time.Sleep(100 * time.Millisecond)
		}
		s.must(unix.Close(fd))
	}
}

// newDevice returns an empty block device.
func (s *site) newDevice() string {
	device := s.shell("modprobe loop; f=$(mktemp); truncate -s 256M $f; losetup -f --show $f; rm $f")
	s.t.Cleanup(func() { s.shell("losetup -d " + device) })
	return device
}

func (s *site) storageName() string { return filepath.Base(filepath.Dir(s.machines[0].dir)) }

// shareStorage moves the programs and the data of all hosts to a disk that can stall. No program is cached at first.
func (s *site) shareStorage() {
	dir, files := s.t.TempDir(), s.programs+"/drover-director "+s.programs+"/drover-realserver"
	if s.keepalived != "" {
		files, s.keepalived = s.keepalived, dir+"/keepalived"
	}
	s.shell(fmt.Sprintf(`modprobe dm-mod; dmsetup create --noudevsync %s --table '0 524288 linear %s 0'
disk=/dev/$(dmsetup info -c --noheadings -o blkdevname %[1]s); mkfs.ext4 -q -b 4096 $disk
mount $disk %[3]s; cp %[4]s %[3]s; umount %[3]s; mount -o noatime $disk %[3]s`, s.storageName(), s.newDevice(), dir, files))
	s.t.Cleanup(func() { s.shell("umount -l " + dir + "; dmsetup remove --noudevsync --deferred " + s.storageName()) })
	for _, h := range s.members {
		h.programs = dir
		s.must(os.Mkdir(filepath.Join(dir, h.name), 0o700))
		s.must(unix.Mount(filepath.Join(dir, h.name), h.path("disk"), "", unix.MS_BIND, ""))
		s.t.Cleanup(func() { _ = unix.Unmount(h.path("disk"), unix.MNT_DETACH) })
	}
}

// stallStorage stalls the disk of shareStorage, while an operator runs commands.
func (s *site) stallStorage() {
	s.shell("dmsetup suspend --nolockfs " + s.storageName())
	s.repairs = append(s.repairs, func() { s.shell("dmsetup resume --noudevsync " + s.storageName()) })
	for _, h := range s.directors() {
		s.operate(h, "status")
	}
}

func (s *site) addSwap() {
	s.shell("modprobe brd rd_size=131072; mkswap /dev/ram0; swapon /dev/ram0")
	s.t.Cleanup(func() { s.shell("swapoff /dev/ram0") })
}

// swapOut moves memory of the daemons to the disk. The units would forbid that.
func (s *site) swapOut() {
	for _, h := range s.members {
		for _, pid := range h.processes() {
			fd, err := unix.PidfdOpen(pid, 0)
			s.must(err)
			maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
			s.must(err)
			for line := range strings.Lines(string(maps)) {
				var start, end uintptr
				if _, err := fmt.Sscanf(line, "%x-%x rw", &start, &end); err == nil { // the call fails for locked mappings
					vector := [2]uintptr{start, end - start}
					_, _, _ = unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(fd), uintptr(unsafe.Pointer(&vector)), 1, unix.MADV_PAGEOUT, 0, 0)
				}
			}
			s.must(unix.Close(fd))
		}
	}
	if s.readNumber("/proc/meminfo", "SwapFree:") == s.readNumber("/proc/meminfo", "SwapTotal:") {
		s.t.Fatal("nothing was swapped out")
	}
}
