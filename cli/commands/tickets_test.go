package commands

import (
	"bytes"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

func TestPrintTickets(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	member := func(node string, current bool, s admin.TicketServer) admin.TicketPoolMember {
		s.Format = "nginx"
		return admin.TicketPoolMember{Node: node, State: "alive", Current: current, TicketServer: s}
	}
	gone := member("web5", true, admin.TicketServer{})
	gone.State = "failed"
	var out bytes.Buffer
	err := printTickets(&out, []admin.TicketPool{
		{Pool: "shop", Rotate: 10, Lifetime: 20, Members: []admin.TicketPoolMember{}},
		{Pool: "web", Version: "7.2", Key: 3, Since: now.Add(-time.Hour), Next: now.Add(11 * time.Hour), Rotate: 12 * 3600, Lifetime: 24 * 3600,
			Members: []admin.TicketPoolMember{
				member("web1", true, admin.TicketServer{}), member("web2", false, admin.TicketServer{}),
				member("web3", false, admin.TicketServer{Error: "exit status 1"}),
				member("web4", false, admin.TicketServer{Alone: true}), gone,
			}},
	}, now)
	const want = `POOL  KEY       SINCE  NEXT IN  ROTATE   LIFETIME
shop  none yet  -      -        10s      20s
web   3         1h00m  11h00m   12h0m0s  24h0m0s

MEMBER  POOL  SERVER  KEYS
web1    web   nginx   has them
web2    web   nginx   not yet
web3    web   nginx   TROUBLE: exit status 1
web4    web   nginx   its own: no director has sent any for a long time
web5    web   nginx   the agent has failed
`
	if err != nil || out.String() != want {
		t.Errorf("%v\n%s", err, &out)
	}
}
