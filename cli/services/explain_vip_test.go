package services

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestWhyActiveClaimsLeaseOnlyWithMajority(t *testing.T) {
	for _, alone := range []bool{false, true} {
		why := WhyActive(&api.Cluster{Mode: "lease"}, &api.Group{Active: "d1", Alone: alone})
		if strings.Contains(why[0], "has the lease") == alone {
			t.Errorf("alone: %t, but the director %s", alone, why[0])
		}
	}
}
