package server

import (
	"slices"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func TestDrainFindsHostByAddress(t *testing.T) {
	pool := func(name string, servers ...[2]string) admin.BalanceStatus {
		p := admin.BalanceStatus{Name: name}
		p.Servers = slices.Grow(p.Servers, len(servers))[:len(servers)]
		for i, s := range servers {
			p.Servers[i].Name, p.Servers[i].Address = s[0], s[1]
		}
		return p
	}
	pools := []admin.BalanceStatus{
		pool("a", [2]string{"web1", "10.0.0.1:80"}, [2]string{"10.0.0.1:81", "10.0.0.1:81"}),
		pool("b", [2]string{"10.0.0.1:443", "10.0.0.1:443"}, [2]string{"10.0.0.2:443", "10.0.0.2:443"}),
	}
	named, addressed := api.PoolDrain{Pool: "a", Server: "web1"}, api.PoolDrain{Pool: "b", Server: "10.0.0.1:443"}
	for in, want := range map[string][]api.PoolDrain{"": {named, addressed}, "a": {named}, "b": {addressed}} {
		if got := findServers(pools, admin.DrainTarget{Service: in, Server: "web1"}); !slices.Equal(got, want) {
			t.Errorf("pool %q: %v", in, got)
		}
	}
}
