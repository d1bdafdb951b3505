package health

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/ipvs"
)

// withPools returns the service with keys, and with members of the pools blue and green.
func withPools(t testing.TB, keys string, blue, green int) *spec.Spec {
	t.Helper()
	return new(webService(t, keys).Expand(poolMembers(blue, green)))
}

func webService(t testing.TB, keys string) *spec.Spec {
	t.Helper()
	const site = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, checks: tcp, %s}]"
	f, err := spec.ParseSpec("test", fmt.Appendf(nil, site, keys))
	if err != nil {
		t.Fatal(err)
	}
	return &f.Spec
}

func poolMembers(blue, green int) (members []spec.Member) {
	for i := range blue + green {
		m := spec.Member{Name: fmt.Sprintf("blue%04d", i+1), Pool: "blue", Weight: 1, VIPs: []netip.Addr{netip.MustParseAddr("192.0.2.10")},
			Address: netip.AddrFrom4([4]byte{10, 0, byte(i / 250), byte(1 + i%250)})}
		if i >= blue {
			m.Name, m.Pool = fmt.Sprintf("green%04d", i-blue+1), "green"
		}
		members = append(members, m)
	}
	return members
}

func divided(svc *spec.Service, change func(weights []uint32)) []uint32 {
	weights := make([]uint32, len(svc.RealServers))
	for j := range weights {
		weights[j] = svc.RealServers[j].Weight * rampSteps
	}
	change(weights)
	DivideShares(svc, weights)
	return weights
}

// wrr models the scheduler: in each round it selects the servers with at least the current weight, which then falls by their divisor.
type wrr struct {
	weights            []uint32
	next               int
	current, top, step int
}

// change edits the weights one at a time, first those that grow, as a plan does.
func (w *wrr) change(weights []uint32) {
	for _, grows := range []bool{true, false} {
		for j, weight := range weights {
			if weight == w.weights[j] || (weight > w.weights[j]) != grows {
				continue
			}
			w.weights[j], w.next, w.step = weight, 0, 0
			for _, x := range w.weights {
				for n := int(x); n != 0; {
					w.step, n = n, w.step%n
				}
			}
			w.top = int(slices.Max(w.weights)) - (w.step - 1)
			if w.current > w.top || w.current == 0 {
				w.current = w.top
			} else if w.step > 1 {
				w.current = w.current/w.step*w.step + 1
			}
		}
	}
}

func (w *wrr) schedule() int {
	for ; ; w.next++ {
		if w.next == len(w.weights) {
			w.next, w.current = 0, w.current-w.step
			if w.current <= 0 {
				w.current = w.top
			}
		}
		if int(w.weights[w.next]) >= w.current {
			w.next++
			return w.next - 1
		}
	}
}

// Wherever in its cycle wrr starts, 2,000 connections give each pool its share, also if they span the slow start of a member.
func TestSharesHoldOverFewConnections(t *testing.T) {
	const connections, starts = 2000, 20
	for _, sizes := range [][2]int{{3, 1}, {1, 3}, {3, 10}, {10, 3}} {
		for _, share := range []int{1, 5, 50} {
			svc := &withPools(t, fmt.Sprintf("scheduler: wrr, pool: {blue: %d, green: %d}", 100-share, share), sizes[0], sizes[1]).Services[0]
			for _, ramping := range []int{-1, 0, sizes[0]} {
				var steps [rampSteps + 1][]uint32
				for n := range steps {
					steps[n] = divided(svc, func(w []uint32) {
						if ramping >= 0 {
							w[ramping] = uint32(n)
						}
					})
				}
				// Ten members with 1 % only get two turns, and the steps of another pool's member can delay one beyond the end.
				tolerance, worst := 0.2, 0.0
				if sizes[1] == 10 && share == 1 && ramping == 0 {
					tolerance = 0.5
				}
				for start := range starts {
					w, green := wrr{weights: make([]uint32, len(svc.RealServers))}, 0
					w.change(steps[0])
					for range start * 53 {
						w.schedule()
					}
					for i := range connections {
						if i%(connections/rampSteps) == 0 {
							w.change(steps[1+i*rampSteps/connections])
						}
						green += min(w.schedule()/sizes[0], 1)
					}
					worst = max(worst, math.Abs(float64(green*100)/float64(connections*share)-1))
				}
				if worst > tolerance {
					t.Errorf("%v members, %d %%, slow start of server %d: off by %.2f", sizes, share, ramping, worst)
				}
			}
		}
	}
}

func TestDivideShares(t *testing.T) {
	for _, tc := range []struct {
		name, keys  string
		blue, green int
		change      func([]uint32)
		want        []uint32
	}{
		{"the smallest exact weights", "scheduler: wrr, pool: {blue: 95, green: 5}", 3, 1, nil, []uint32{19, 19, 19, 3}},
		{"whatever the number of members", "scheduler: wrr, pool: {blue: 50, green: 50}", 1, 3, nil, []uint32{3, 1, 1, 1}},
		{"weights divide a share", "scheduler: wrr, pool: {blue: 50, green: 50}, members: [{name: blue0001, weight: 3}]", 2, 1, nil,
			[]uint32{3, 1, 4}},
		{"large weights become small", "scheduler: wrr, pool: {blue: 95, green: 5}, members: [{name: blue0001, weight: 3167}]", 1, 1, nil,
			[]uint32{19, 1}},
		{"slow start", "scheduler: wrr, pool: {blue: 50, green: 50}", 3, 1, func(w []uint32) { w[0] = 1 }, []uint32{3, 29, 28, 60}},
		{"a failed member", "scheduler: wrr, pool: {blue: 50, green: 50}", 3, 1, func(w []uint32) { w[0] = 0 }, []uint32{0, 1, 1, 2}},
		{"a failed pool", "scheduler: wrr, pool: {blue: 95, green: 5}", 1, 2, func(w []uint32) { w[0] = 0 }, []uint32{0, 10, 10}},
		{"share 0 never takes over", "pool: {blue: 100, green: 0}", 1, 1, func(w []uint32) { w[0] = 0 }, []uint32{0, 0}},
		{"verdicts from before the change", "pool: {blue: 0, green: 100}", 1, 1, func(w []uint32) { w[0], w[1] = 1, 0 }, []uint32{1, 0}},
		{"share 0 ends once another pool serves", "pool: {blue: 0, green: 100}", 1, 1, func(w []uint32) { w[0] = 1 }, []uint32{0, 10}},
		{"a backup keeps its weight", "scheduler: wrr, pool: {blue: 50, green: 50}, members: [{name: blue0002, backup: true}]", 2, 1, nil,
			[]uint32{1, 10, 1}},
		{"mh has no place in a cycle", "scheduler: mh, pool: {blue: 50, green: 50}", 2, 1, func(w []uint32) { w[0] = 5 }, []uint32{1, 2, 3}},
		{"the heaviest member limits mh", "scheduler: mh, pool: {blue: 99, green: 1}, members: [{name: blue0001, weight: 3}]", 2, 1, nil,
			[]uint32{63, 21, 1}},
		{"mh has 6 bits", "scheduler: mh, pool: {blue: 99, green: 1}", 1, 1, nil, []uint32{63, 1}},
	} {
		if tc.change == nil {
			tc.change = func([]uint32) {}
		}
		if got := divided(&withPools(t, tc.keys, tc.blue, tc.green).Services[0], tc.change); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestSharesOfLargePools(t *testing.T) {
	for _, tc := range []struct {
		scheduler          string
		share, blue, green int
	}{
		{"wrr", 40, 500, 500}, {"wrr", 1, 500, 500}, {"wrr", 5, 999, 1}, {"wrr", 1, 40, 1}, {"wrr", 3, 120, 7}, {"wrr", 33, 20, 20},
		{"mh", 40, 500, 500}, {"mh", 5, 950, 50},
	} {
		keys := fmt.Sprintf("scheduler: %s, pool: {blue: %d, green: %d}", tc.scheduler, 100-tc.share, tc.share)
		svc := &withPools(t, keys, tc.blue, tc.green).Services[0]
		weights := divided(svc, func([]uint32) {})
		blue := weights[:tc.blue]
		if got := ActualShares(svc, weights)[1]; math.Abs(got/float64(tc.share)-1) > 0.02 || slices.Max(blue) > slices.Min(blue)*5/4 {
			t.Errorf("%+v: green has %.2f %%, and blue weights from %d to %d", tc, got, slices.Min(blue), slices.Max(blue))
		}
	}
}

// mh keeps the slots of a server with weight 0. They must be the same on a director that had its former weight, and on a new one.
func TestZeroShareHasTheSameSlotsEverywhere(t *testing.T) {
	before := (&Table{Spec: withPools(t, "scheduler: mh, pool: {blue: 95, green: 5}", 1, 1)}).Wanted()
	after := (&Table{Spec: withPools(t, "scheduler: mh, pool: {blue: 0, green: 100}", 1, 1)}).Wanted()
	blue := after.Services[0].Servers[0].DestKey
	for name, have := range map[string]plan.State{"running": before, "new": {}} {
		var weights []uint32
		for _, op := range plan.Diff(after, have, nil).Ops {
			if op.Server.DestKey == blue {
				weights = append(weights, op.Server.Weight)
			}
		}
		if !slices.Equal(weights, []uint32{1, 0}) || after.Services[0].Flags&ipvs.Sched1 == 0 {
			t.Errorf("%s director: weights %v, flags %v", name, weights, after.Services[0].Flags)
		}
	}
}

// BenchmarkChangeOf1000Members compares the plan for new shares with that for new weights of all servers.
func BenchmarkChangeOf1000Members(b *testing.B) {
	heavier := withPools(b, "scheduler: wrr, pool: blue", 1000, 0)
	for j := range heavier.Services[0].RealServers {
		heavier.Services[0].RealServers[j].Weight = 2
	}
	for name, specs := range map[string][2]*spec.Spec{
		"weights": {withPools(b, "scheduler: wrr, pool: blue", 1000, 0), heavier},
		"shares": {withPools(b, "scheduler: wrr, pool: {blue: 95, green: 5}", 500, 500),
			withPools(b, "scheduler: wrr, pool: {blue: 63, green: 37}", 500, 500)},
	} {
		have := (&Table{Spec: specs[0]}).Wanted()
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(len(plan.Diff((&Table{Spec: specs[1]}).Wanted(), have, nil).Ops)), "changes")
			}
		})
	}
}

func TestCyclesThatAreTried(t *testing.T) {
	division := func(scheduler string, members int) *division {
		svc := &withPools(t, "pool: {blue: 50, green: 50}, scheduler: "+scheduler, members, members).Services[0]
		return newDivision(svc, slices.Repeat([]uint32{1}, 2*members))
	}
	for members, want := range map[int]int{1: 2 * mhMaxWeight, 250: mhSlots} {
		if got := slices.Max(division("mh", members).cycles()); got != want {
			t.Errorf("mh with %d members in each pool: the longest cycle is %d, want %d", members, got, want)
		}
	}
	if cycles := division("mh", 500).cycles(); !slices.Contains(cycles, mhSlots/2) {
		t.Errorf("mh does not try the cycle that fits twice into its table: %v", cycles)
	}
	if cycles := division("wrr", 20).cycles(); !slices.IsSorted(cycles) {
		t.Errorf("wrr tries the cycles that fill the table of mh: %v", cycles)
	}
	if e := division("mh", 1).apportion(2, make([]uint32, 2)); e > exact {
		t.Errorf("a short and exact cycle of mh has the error %g", e)
	}
}

func TestFillReturnsTheLargestErrorOfAMember(t *testing.T) {
	for _, tc := range []struct {
		weights []uint32
		whole   int64
		want    float64
	}{
		{[]uint32{1, 3}, 8, 2.0 / 3}, // both get the limit of 2
		{[]uint32{1, 1}, 3, 1.0 / 3}, // 2 and 1
	} {
		d, p := &division{weights: tc.weights, limit: 2}, new(portionedPool)
		for j, w := range tc.weights {
			p.members, p.sum = append(p.members, j), p.sum+int64(w)
		}
		if _, got := d.fill(p, tc.whole, make([]uint32, len(tc.weights))); math.Abs(got-tc.want) > exact {
			t.Errorf("%v in %d: got %g, want %g", tc.weights, tc.whole, got, tc.want)
		}
	}
}
