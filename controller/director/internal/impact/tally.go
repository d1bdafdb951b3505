package impact

import "github.com/drover-lb/drover/api/spec"

// tally counts real servers of one service.
type tally struct {
	all    int
	byPool [spec.MaxShares + 1]int // without backup servers, by [spec.RealServer].PoolNumber
}

func (t *tally) add(r *spec.RealServer) {
	t.all++
	if !r.Backup {
		t.byPool[r.PoolNumber]++
	}
}

// mainPool returns the number of the pool that must meet min_servers: the one with the largest share and, among equals, the most servers.
func (t *tally) mainPool(svc *spec.Service) (number int) {
	for i, x := range svc.Shares {
		if number == 0 {
			number = 1
		}
		largest := svc.Shares[number-1].Percent
		if x.Percent > largest || (x.Percent == largest && t.byPool[i+1] > t.byPool[number]) {
			number = i + 1
		}
	}
	return number
}

// count sets the numbers of servers that min_servers applies to. If none of those serve, it protects the last of the others instead.
func (i *impact) count(was, now *spec.Service, before, after, untested *tally) {
	main := after.mainPool(now)
	i.before, i.after, i.untested = before.byPool[before.mainPool(was)], after.byPool[main], untested.byPool[main]
	switch {
	case i.before == 0 && after.all == 0:
		i.before, i.untested = before.all, untested.all
	case main > 0:
		i.pool = now.Shares[main-1].Pool
	}
}
