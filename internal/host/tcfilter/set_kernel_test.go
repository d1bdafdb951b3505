//go:build kernel

package tcfilter

import (
	"errors"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

var marks = Mark([]Entry{{ft.VIP4, tcp, 80, 81, 7}}, keptMark)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newHost moves the test to a new network namespace with the interface eth0.
func newHost(t *testing.T) (*Host, netlink.Link) {
	t.Helper()
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	must(t, unix.Unshare(unix.CLONE_NEWNET))
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0", Flags: net.FlagUp}, PeerName: "peer"}))
	h, err := Open()
	must(t, err)
	t.Cleanup(h.Close)
	l, err := h.LinkByName("eth0")
	must(t, err)
	return h, l
}

// runs reports whether a packet reaches the filter of a set.
func runs(h *Host, l netlink.Link, s *Set) bool {
	return s.attached[l.Attrs().Index].instance.verify(h, l, s.Egress) == nil
}

// listed returns the number of tcx programs at the ingress, and the names of the tc filters there.
func listed(t *testing.T, l netlink.Link) (tcx int, tc []string) {
	t.Helper()
	programs, _ := ft.TCX(l)
	list, err := netlink.FilterList(l, netlink.HANDLE_MIN_INGRESS)
	must(t, err)
	for _, f := range list {
		tc = append(tc, f.(*netlink.BpfFilter).Name)
	}
	return len(programs), tc
}

func TestOtherPrograms(t *testing.T) {
	for _, tc := range []struct {
		name    string
		foreign func(ft.T, netlink.Link)
		after   bool
	}{
		{"tcx before", ft.AcceptWithTCX, false},
		{"tcx after", ft.AcceptWithTCX, true},
		{"tc before", ft.AcceptWithTC, false},
		{"tc after", ft.AcceptWithTC, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h, l := newHost(t)
			if !tc.after {
				tc.foreign(t, l)
			}
			sets := []*Set{{Filter: Ports}, {Filter: FenceIngress}, {Filter: TunnelMSS}}
			for _, s := range sets {
				must(t, s.Put(h, l, marks))
			}
			if tc.after {
				tc.foreign(t, l)
			}
			ft.DropCapabilities(t)
			for _, s := range sets {
				ran := runs(h, l, s)
				must(t, s.Repair(h))
				if repaired := s.Repaired(); !runs(h, l, s) || ran != (repaired == nil) {
					t.Errorf("%s: ran %t, repaired on %v, runs %t", s.Name, ran, repaired, runs(h, l, s))
				}
			}
			for _, s := range sets {
				if err := s.Repair(h); err != nil || s.Repaired() != nil {
					t.Errorf("%s competes with the other filters: %v", s.Name, err)
				}
			}
			for _, s := range sets {
				must(t, s.Put(h, l, nil))
			}
			if tcx, tc := listed(t, l); tcx+len(tc) != 1 {
				t.Errorf("%d tcx programs and the tc filters %v remain, want only the other program", tcx, tc)
			}
		})
	}
}

func TestListedFilterThatDoesNotRun(t *testing.T) {
	h, l := newHost(t)
	must(t, (&Set{Filter: Ports}).Put(h, l, marks))
	ignoresProbes := NewProgram(func(w *Writer) asm.Instructions { return w.End(Continue) })
	s := &Set{Filter: FenceIngress}
	if err := s.Put(h, l, ignoresProbes); err == nil || !strings.Contains(err.Error(), "a test packet does not reach it") || s.Err() == nil {
		t.Errorf("got %v", err)
	}
}

func TestFirstPriorityOccupied(t *testing.T) {
	h, l := newHost(t)
	must(t, h.addDiscipline(l))
	must(t, netlink.FilterAdd(&netlink.MatchAll{ClassId: 1, FilterAttrs: netlink.FilterAttrs{
		LinkIndex: l.Attrs().Index, Parent: netlink.HANDLE_MIN_INGRESS, Priority: 1, Protocol: unix.ETH_P_ALL}}))
	err := (&Set{Filter: Ports}).Put(h, l, marks)
	if _, tcx := ft.TCX(l); tcx != (err == nil) || err != nil && !strings.Contains(err.Error(), "type matchall occupies priority 1") {
		t.Errorf("tcx %t: %v", tcx, err)
	}
}

// A successor replaces the filter of any predecessor without CAP_SYS_ADMIN.
func TestSuccessor(t *testing.T) {
	for _, tc := range []struct {
		name string
		end  func(*Set, *Host) error
	}{
		{"killed", func(s *Set, _ *Host) error { s.Close(); return nil }},
		{"release 0.10, stopped", leaveAsTC},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h, l := newHost(t)
			ft.DropCapabilities(t)
			first, other, next := &Set{Filter: Ports}, &Set{Filter: FenceIngress}, &Set{Filter: Ports}
			must(t, errors.Join(first.Put(h, l, marks), other.Put(h, l, marks), tc.end(first, h)))
			must(t, next.Put(h, l, marks))
			if tcx, tc := listed(t, l); len(tc) != 2 || tcx != 0 && tcx != 2 || !runs(h, l, next) || !runs(h, l, other) {
				t.Errorf("%d tcx programs, tc filters %v", tcx, tc)
			}
			interfaces, err := Remove(Ports, FenceIngress)
			if tcx, tc := listed(t, l); err != nil || tcx != 0 || tc != nil || !slices.Equal(interfaces, []string{"eth0"}) {
				t.Errorf("removed from %v: %v; %d tcx programs, tc filters %v", interfaces, err, tcx, tc)
			}
		})
	}
}

// leaveAsTC turns the tcx programs of a set into tc filters, as release 0.10 does when it stops.
func leaveAsTC(s *Set, h *Host) (err error) {
	defer s.Close()
	for _, a := range s.attached {
		k, hookErr := s.hook(h, a.link)
		if hookErr != nil {
			return hookErr
		}
		if slices.Contains(k.tcx.programs, a.id()) {
			err = errors.Join(err, h.addDiscipline(a.link), k.attachTC(a.instance, s.Name+a.instance.source.version))
		}
		_, pruneErr := k.pruneTCX(0, a.id())
		err = errors.Join(err, pruneErr)
	}
	return err
}

// The records disappear with the queueing discipline, but tcx programs do not.
func TestDisciplineRemoved(t *testing.T) {
	h, l := newHost(t)
	killed, s := &Set{Filter: FenceIngress}, &Set{Filter: Ports}
	must(t, errors.Join(killed.Put(h, l, marks), s.Put(h, l, marks), h.QdiscDel(clsact(l))))
	_, err := Remove(FenceIngress)
	must(t, err)
	ft.DropCapabilities(t)
	must(t, s.Repair(h))
	if tcx, tc := listed(t, l); tcx > 1 || len(tc) != 1 || !runs(h, l, s) {
		t.Errorf("%d tcx programs, tc filters %v", tcx, tc)
	}
}

func TestIntactDetectsChanges(t *testing.T) {
	for name, change := range map[string]func(*testing.T, netlink.Link){
		"a tcx program":   func(t *testing.T, l netlink.Link) { ft.AcceptWithTCX(t, l) },
		"a tc filter":     func(t *testing.T, l netlink.Link) { ft.AcceptWithTC(t, l) },
		"no discipline":   func(t *testing.T, l netlink.Link) { must(t, netlink.QdiscDel(clsact(l))) },
		"no interface":    func(t *testing.T, l netlink.Link) { must(t, netlink.LinkDel(l)) },
		"a disabled link": func(t *testing.T, l netlink.Link) { must(t, netlink.LinkSetDown(l)) },
	} {
		t.Run(name, func(t *testing.T) {
			h, l := newHost(t)
			s := &Set{Filter: FenceIngress}
			must(t, s.Put(h, l, marks))
			for repairs := 0; !h.Intact(s); repairs++ { // its own changes are reported, too
				if repairs == 10 {
					t.Fatal("an unchanged filter never counts as intact")
				}
				must(t, s.Repair(h))
			}
			change(t, l)
			for range 2 { // the first call must not use up the notification
				if h.Intact(s) {
					t.Error("the filter counts as intact before a repair")
				}
			}
		})
	}
}
