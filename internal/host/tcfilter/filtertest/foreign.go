package filtertest

import (
	"errors"
	"runtime"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// T is the part of [testing.T] that the stand-ins need.
type T interface {
	Helper()
	Cleanup(func())
	Fatal(...any)
	Skip(...any)
}

// AcceptAll returns a program that accepts every packet, so that no later one runs.
func AcceptAll(t T) *ebpf.Program {
	t.Helper()
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "accept_all", Type: ebpf.SchedCLS, License: "Apache-2.0",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// TCX returns the tcx programs at the ingress of an interface; ok is false if the kernel has no tcx.
func TCX(l netlink.Link) (programs []link.AttachedProgram, ok bool) {
	result, err := link.QueryPrograms(link.QueryOptions{Target: l.Attrs().Index, Attach: ebpf.AttachTCXIngress})
	if err != nil {
		return nil, false
	}
	return result.Programs, true
}

// AcceptWithTCX attaches [AcceptAll] before all programs, in both directions. It skips the test if the kernel has no tcx.
func AcceptWithTCX(t T, l netlink.Link) {
	t.Helper()
	if _, ok := TCX(l); !ok {
		t.Skip("tcx needs Linux 6.6")
	}
	for _, attach := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
		attached, err := link.AttachTCX(link.TCXOptions{Interface: l.Attrs().Index, Program: AcceptAll(t), Attach: attach, Anchor: link.Head()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = attached.Close() })
	}
}

// AcceptWithTC attaches [AcceptAll] as the first tc filter, in both directions.
func AcceptWithTC(t T, l netlink.Link) {
	t.Helper()
	for _, parent := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
		AddTC(t, l, AcceptAll(t), "accept_all", netlink.FilterAttrs{Parent: parent, Priority: 1, Handle: 1})
	}
}

// AddTC attaches a program as a tc filter with a parent, priority and handle.
func AddTC(t T, l netlink.Link, p *ebpf.Program, name string, a netlink.FilterAttrs) {
	t.Helper()
	a.LinkIndex, a.Protocol = l.Attrs().Index, unix.ETH_P_ALL
	err := netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: a.LinkIndex, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}})
	if err == nil || errors.Is(err, unix.EEXIST) {
		err = netlink.FilterAdd(&netlink.BpfFilter{FilterAttrs: a, Fd: p.FD(), Name: name, DirectAction: true})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// DropCapabilities locks the test to its thread, and leaves that only the capabilities of a daemon in a container, without CAP_PERFMON.
func DropCapabilities(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	header, data := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	err := unix.Capget(&header, &data[0])
	data[0].Effective &= 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW | 1<<unix.CAP_SYS_RESOURCE
	data[1].Effective &= 1 << (unix.CAP_BPF - 32)
	if err := errors.Join(err, unix.Capset(&header, &data[0])); err != nil {
		t.Fatal(err)
	}
}
