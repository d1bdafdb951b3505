package edit

import (
	"fmt"
	"maps"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/quoting"
)

// Shift sets the shares of a service's pools, in percent by name, and adds the pools that it lacks. If one pool of the service is not
// named, it gets the rest. Several that are not named keep their shares.
func Shift(r Ref, percents map[string]int) Change {
	return EditService(r, func(svc *spec.Service) error {
		if svc.Pool == "" {
			return fmt.Errorf("service %q has no pool: give it one with drover service edit %s --pool POOL", svc.Name, quoting.Shell(svc.Name))
		}
		shares := slices.Clone(svc.Shares)
		if shares == nil {
			shares = []spec.Share{{Pool: svc.Pool, Percent: 100}}
		}
		existing := len(shares)
		for _, pool := range slices.Sorted(maps.Keys(percents)) {
			if !svc.HasPool(pool) {
				shares = append(shares, spec.Share{Pool: pool})
			}
		}
		if sum := assignShares(shares, percents); sum != 100 {
			return &InvalidError{fmt.Sprintf("the shares of service %q would add up to %d: must add up to 100; %s", svc.Name, sum,
				listed("its pools are", svc.PoolNames()))}
		}
		if !slices.ContainsFunc(shares[:existing], func(x spec.Share) bool { return x.Percent > 0 }) {
			added := shares[existing].Pool
			return fmt.Errorf("the members of pool %s cannot serve all clients before they have the VIP: first run drover service shift %s %[1]s=0",
				added, quoting.Shell(svc.Name))
		}
		svc.SetShares(shares)
		return nil
	})
}

// assignShares copies percents to shares, and returns the sum of all.
func assignShares(shares []spec.Share, percents map[string]int) (sum int) {
	var unnamed []*spec.Share
	for i := range shares {
		if percent, named := percents[shares[i].Pool]; named {
			shares[i].Percent = percent
		} else {
			unnamed = append(unnamed, &shares[i])
		}
		sum += shares[i].Percent
	}
	if len(unnamed) == 1 {
		sum -= unnamed[0].Percent
		unnamed[0].Percent = max(100-sum, 0)
		sum += unnamed[0].Percent
	}
	return sum
}
