//go:build kernel && bench

package faulttest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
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
	priority := uint16(100 + len(s.repairs))
	for _, h := range slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return !h.machine.On() }) {
		s.must(h.machine.Do(func() error {
			link, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			_ = netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Parent: netlink.HANDLE_CLSACT,
				Handle: netlink.MakeHandle(0xffff, 0)}}) // it may exist
			for _, hook := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
				at := netlink.FilterAttrs{LinkIndex: link.Attrs().Index, Parent: hook, Priority: priority, Protocol: unix.ETH_P_IP}
				for protocol, ports := range map[nl.IPProto][]uint16{nl.IPPROTO_TCP: {7946, 7947}, nl.IPPROTO_UDP: {7946, 7947}, vrrp: {0}} {
					for _, port := range ports {
						err = errors.Join(err, netlink.FilterAdd(&netlink.Flower{FilterAttrs: at, EthType: unix.ETH_P_IP, IPProto: &protocol, DestPort: port,
							Actions: []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}}}))
					}
				}
				h.whileOn(func() error {
					return h.machine.Do(func() error { return netlink.FilterDel(&netlink.Flower{FilterAttrs: at}) })
				})
			}
			return err
		}))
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
