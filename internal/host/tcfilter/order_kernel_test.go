//go:build kernel

package tcfilter

import (
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	ft "github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

// running returns the names of Drover's ingress programs that run before any other program.
func running(t *testing.T, h *Host, l netlink.Link) (names []string) {
	t.Helper()
	k, err := ShortcutIngress.hook(h, l)
	must(t, err)
	for _, p := range slices.Concat(k.leadingTCX(), k.leadingTC()) {
		names = append(names, p.name)
	}
	return names
}

func TestShortcutRunsEarly(t *testing.T) {
	shortcut, fence, checks, splice := ShortcutIngress, FenceIngress, ChecksIngress, TranslateIngress
	for _, tc := range []struct {
		attached []Filter
		want     []Filter // the first ones
	}{
		{[]Filter{shortcut, fence, checks}, []Filter{shortcut}},
		{[]Filter{fence, shortcut, checks}, []Filter{shortcut}},
		{[]Filter{fence, checks, shortcut}, []Filter{shortcut}},
		{[]Filter{fence, shortcut, splice}, []Filter{splice, shortcut}},
		{[]Filter{splice, fence, shortcut}, []Filter{splice, shortcut}},
		{[]Filter{splice, shortcut}, []Filter{splice, shortcut}},
	} {
		t.Run("", func(t *testing.T) {
			h, l := newHost(t)
			_, hasTCX := ft.TCX(l)
			ft.DropCapabilities(t)
			var sets []*Set
			for _, f := range tc.attached {
				sets = append(sets, &Set{Filter: f})
				must(t, sets[len(sets)-1].Put(h, l, Trial()))
			}
			for _, mayMove := range []bool{!hasTCX, false} {
				for _, s := range sets {
					must(t, s.Repair(h))
					if moved, permitted := s.Repaired() != nil, mayMove && rank(s.Name) < len(early); moved && !permitted {
						t.Errorf("%s has moved", s.Name)
					}
				}
			}
			got := running(t, h, l)
			if len(got) != len(sets) || !slices.EqualFunc(got[:len(tc.want)], tc.want, func(name string, f Filter) bool { return name == f.Name }) {
				t.Errorf("attached %v, and got %v", tc.attached, got)
			}
		})
	}
}

// A process of an earlier release attaches each filter at the front.
func TestShortcutMovesForAnEarlierRelease(t *testing.T) {
	h, l := newHost(t)
	if _, ok := ft.TCX(l); !ok {
		t.Skip("tcx needs Linux 6.6")
	}
	shortcut := &Set{Filter: ShortcutIngress}
	must(t, (&Set{Filter: TranslateIngress}).Put(h, l, Trial()))
	must(t, shortcut.Put(h, l, Trial()))
	prepend := func(name string) {
		k, err := FenceIngress.hook(h, l)
		must(t, err)
		in, err := Trial().Load(name, true)
		must(t, err)
		defer in.Close()
		must(t, k.tcx.insert(in.Program, 0))
		must(t, shortcut.Repair(h))
	}
	prepend(FenceIngress.Name)
	if got := running(t, h, l); shortcut.Repaired() != nil || got[2] != ShortcutIngress.Name {
		t.Errorf("the shortcut has overtaken the splices: %v", got)
	}
	_, err := Remove(TranslateIngress)
	must(t, err)
	must(t, shortcut.Repair(h))
	if got := running(t, h, l); !slices.Equal(got, []string{ShortcutIngress.Name, FenceIngress.Name}) {
		t.Errorf("without splices: %v", got)
	}
}
