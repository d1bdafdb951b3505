package reach

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

func TestTargets(t *testing.T) {
	server := func(s string) spec.RealServer {
		a := netip.MustParseAddrPort(s)
		return spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: a.Addr(), Port: a.Port()}}}
	}
	s := &spec.Spec{Services: []spec.Service{
		{RealServers: []spec.RealServer{server("10.0.0.12:80"), server("10.0.0.11:80"), server("127.0.0.1:80")}},
		{RealServers: []spec.RealServer{server("10.0.0.11:443"), server("[fd00::1]:0")}},
	}}
	own := netip.MustParseAddr("10.0.0.12")
	got := new(reachTargets).update(s, map[netip.Addr]bool{own: true})
	if want := []netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("fd00::1")}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for i := range 100 {
		s.Services[0].RealServers = append(s.Services[0].RealServers, server(fmt.Sprintf("10.1.0.%d:80", i)))
	}
	got = new(reachTargets).update(s, nil)
	if len(got) != reachServers || slices.ContainsFunc(got, netip.Addr.IsLoopback) {
		t.Errorf("of many: %v", got)
	}
}

// A recent reply to a check is enough, unless the check can succeed without one.
func TestChecksShowReachability(t *testing.T) {
	server := ipvs.DestKey{Addr: netip.MustParseAddr("127.0.0.1"), Port: 80}
	s := &spec.Spec{Services: []spec.Service{{Checks: []spec.Check{{Check: checks.Check{Kind: checks.TCP}}}}}}
	last := func(ipvs.Key) iter.Seq2[ipvs.DestKey, healthcheck.LastCheck] {
		return maps.All(map[ipvs.DestKey]healthcheck.LastCheck{server: {When: time.Now(), Replied: true}})
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // nothing can be sent
	list := []netip.Addr{server.Addr}
	if n := len(new(Checker).responders(ended, list, contacts(s, last), time.Hour, reachTimeout)); n != 1 {
		t.Errorf("%d servers responded, want 1", n)
	}
	if n := len(New(Options{Offline: true}).responders(ended, list, contacts(s, last), 0, reachTimeout)); n != 0 {
		t.Errorf("an earlier reply counts as %d responses, although another director asked for the present state", n)
	}
	s.Services[0].Checks[0] = spec.Check{Check: checks.Check{Kind: checks.UDP, ReplyOptional: true}}
	if n := len(new(Checker).responders(ended, list, contacts(s, last), time.Hour, reachTimeout)); n != 0 {
		t.Errorf("silence counts as %d responses", n)
	}
}
