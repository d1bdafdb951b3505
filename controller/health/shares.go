package health

import (
	"cmp"
	"math"
	"slices"

	"github.com/drover-lb/drover/api/spec"
)

// The scheduler wrr repeats a cycle with as many connections as the weights add up to, and serves the smallest weights only at its end. So
// shares only hold over several cycles, and the weights must be small. The scheduler mh fills its table in such cycles too.
const (
	// shortCycle is the sum of the weights that is never too large: 2,000 connections have at least eight cycles.
	shortCycle = 250
	// cyclePerServer extends that in large services, where servers with equal weights would otherwise get 1 or 2.
	cyclePerServer = 10
	// weightsTried limits the search for the best sum. Large services get few tries, since rounding matters little in their long cycles.
	weightsTried = 4000
	// shareImportance is the factor by which an error in the share of a pool outweighs one in the share of a member.
	shareImportance = 20
	// exact is the error that only results from rounding.
	exact = 1e-9

	// mhSlots is the size of the table of mh, which keeps 6 bits of a weight (net/netfilter/ipvs/ip_vs_mh.c).
	mhSlots, mhMaxWeight = 4093, 63
)

// portionedPool is a pool with a share, and with members that get clients.
type portionedPool struct {
	share   float64 // of all such pools, so that their shares add up to 1
	members []int   // indexes of the real servers, by ascending weight
	sum     int64   // of their weights
}

// division finds the kernel's weights for the pools of a service.
type division struct {
	pools   []portionedPool
	weights []uint32 // of all real servers; only their ratios within a pool matter
	maglev  bool
	limit   uint32 // of a weight
}

// DivideShares changes the weights of a service's real servers, so that each pool gets its share of the new clients. Within a pool, they
// keep their ratios as far as small numbers permit. The other pools get the share of a pool whose weights are all 0. Backup servers are
// left unchanged.
func DivideShares(svc *spec.Service, weights []uint32) {
	d := newDivision(svc, slices.Clone(weights))
	if len(d.pools) == 0 { // the last servers keep serving until the checks have been evaluated for the new shares
		return
	}
	configured := make([]uint32, len(weights))
	for j := range svc.RealServers {
		r := &svc.RealServers[j]
		if r.ZeroShare {
			weights[j] = 0
		}
		configured[j] = min(weights[j], 1) * max(r.Weight, 1)
	}
	switch {
	case len(d.pools) == 1:
	case d.maglev, d.follows(configured):
		d.apportion(d.bestCycle(), weights)
	default:
		// wrr keeps its place in the cycle when weights change, so each new length could give the smallest pool an extra turn. The steps of
		// a slow start and load-based factors therefore share one length.
		cycle := newDivision(svc, configured).bestCycle()
		d.apportion(cycle*max(1, d.longCycle(shortCycle/2)/cycle), weights)
	}
}

func newDivision(svc *spec.Service, weights []uint32) *division {
	d := &division{pools: servingPools(svc, weights), weights: weights, maglev: svc.Scheduler == "mh", limit: math.MaxUint16}
	if d.maglev {
		d.limit = mhMaxWeight
	}
	return d
}

// bestCycle returns the shortest sum of weights that comes closest to the shares.
func (d *division) bestCycle() (best int) {
	least, scratch := math.Inf(1), make([]uint32, len(d.weights))
	for _, cycle := range d.cycles() {
		if e := d.apportion(cycle, scratch); e < least-exact {
			best, least = cycle, e
		}
		if least < exact {
			break
		}
	}
	return best
}

// follows reports whether the weights within each pool have the ratios of the configured ones.
func (d *division) follows(configured []uint32) bool {
	for _, p := range d.pools {
		first := p.members[0]
		for _, j := range p.members {
			if uint64(d.weights[j])*uint64(configured[first]) != uint64(d.weights[first])*uint64(configured[j]) {
				return false
			}
		}
	}
	return true
}

// longCycle returns the limit for the sum of the weights, which is more than usual in a large service.
func (d *division) longCycle(usual int) int {
	return max(usual, cyclePerServer*d.servers())
}

func (d *division) servers() (n int) {
	for _, p := range d.pools {
		n += len(p.members)
	}
	return n
}

func servingPools(svc *spec.Service, weights []uint32) []portionedPool {
	pools, percent := make([]portionedPool, len(svc.Shares)), 0.0
	var sizes [spec.MaxShares + 1]int
	for j := range svc.RealServers {
		sizes[svc.RealServers[j].PoolNumber]++
	}
	for i := range pools {
		pools[i].members = make([]int, 0, sizes[i+1])
	}
	for j := range svc.RealServers {
		r := &svc.RealServers[j]
		if share, _ := svc.ShareOf(r); share.Percent > 0 && weights[j] > 0 && !r.Backup {
			p := &pools[r.PoolNumber-1]
			p.share, p.members, p.sum = float64(share.Percent), append(p.members, j), p.sum+int64(weights[j])
		}
	}
	pools = slices.DeleteFunc(pools, func(p portionedPool) bool { return p.sum == 0 })
	byWeight := func(a, b int) int { return cmp.Compare(weights[a], weights[b]) }
	for _, p := range pools {
		percent += p.share
		if !slices.IsSortedFunc(p.members, byWeight) {
			slices.SortStableFunc(p.members, byWeight)
		}
	}
	for i := range pools {
		pools[i].share /= percent
	}
	return pools
}

// cycles returns the sums of weights that are worth trying, starting with the shortest.
func (d *division) cycles() (out []int) {
	shortest, longest := 1.0, math.Inf(1)
	for _, p := range d.pools {
		heaviest := float64(d.weights[p.members[len(p.members)-1]])
		shortest = max(shortest, float64(len(p.members))/p.share) // each member needs at least weight 1
		longest = min(longest, float64(d.limit)/(p.share*heaviest/float64(p.sum)))
	}
	if d.maglev {
		longest = min(longest, mhSlots)
	}
	first := int(math.Round(min(shortest, longest)))
	last := max(first, min(int(longest), d.longCycle(shortCycle)))
	step := 1 + (last-first)*d.servers()/weightsTried
	for cycle := first + (last-first)%step; cycle <= last; cycle += step {
		out = append(out, cycle)
	}
	for n := 1; d.maglev && mhSlots/n > shortCycle; n++ { // the table ends with a whole cycle
		if mhSlots/n <= last {
			out = append(out, mhSlots/n)
		}
	}
	return out
}

// apportion sets weights that add up to about cycle, and returns how far they are from the shares, as a relative error.
func (d *division) apportion(cycle int, out []uint32) float64 {
	var sums [spec.MaxShares]float64
	var total, memberError, shareError float64
	for i, p := range d.pools {
		sum, worst := d.fill(&p, max(int64(math.Round(float64(cycle)*p.share)), int64(len(p.members))), out)
		sums[i], memberError = float64(sum), max(memberError, worst)
		total += sums[i]
	}
	for i, p := range d.pools {
		shareError = max(shareError, math.Abs(sums[i]/total/p.share-1))
	}
	if d.maglev && total > shortCycle { // the last cycle in the table is incomplete, and favours the servers that the kernel lists first
		shareError += math.Mod(mhSlots, total) / mhSlots
	}
	return shareImportance*shareError + memberError
}

// fill divides whole among the members of a pool. It returns the sum of their weights, and the largest relative error of one.
func (d *division) fill(p *portionedPool, whole int64, out []uint32) (sum int64, worst float64) {
	weightLeft := p.sum
	var lastW, lastK int64
	for _, j := range p.members {
		w := int64(d.weights[j])
		k := min(max((2*(whole-sum)*w+weightLeft)/(2*weightLeft), 1), int64(d.limit)) // rounds to the nearest
		out[j], sum, weightLeft = uint32(k), sum+k, weightLeft-w
		if w != lastW || k != lastK { // most members of a large pool are equal
			ideal := float64(whole*w) / float64(p.sum)
			worst, lastW, lastK = max(worst, math.Abs(float64(k)-ideal)/max(float64(k), ideal)), w, k
		}
	}
	return sum, worst
}

// ActualShares returns the percentage of the new clients that each of [spec.Service].Shares gets with the weights of the real servers.
func ActualShares(svc *spec.Service, weights []uint32) []float64 {
	out, total := make([]float64, len(svc.Shares)), 0.0
	for j := range svc.RealServers {
		total += float64(weights[j])
		if n := svc.RealServers[j].PoolNumber; n > 0 {
			out[n-1] += float64(weights[j])
		}
	}
	for i := range out {
		out[i] = 100 * out[i] / max(total, 1)
	}
	return out
}
