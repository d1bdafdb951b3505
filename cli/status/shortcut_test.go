package status

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/gossip"
)

func TestShortcuts(t *testing.T) {
	idle := api.Shortcut{Node: "d2"}
	busy := api.Shortcut{Node: "d1", Shortcut: gossip.Shortcut{Percent: new(97)}}
	unused := api.Shortcut{Node: "d1", Shortcut: gossip.Shortcut{Percent: new(0)}}
	blocked := api.Shortcut{Node: "d3", Shortcut: gossip.Shortcut{Obstacles: []string{"interface wg0 is not Ethernet"}}}
	for want, list := range map[string][]api.Shortcut{
		"": nil,
		"\nshortcut on d1: 0% of the packets in the last minute\n" +
			"  director.shortcut in \"man drover-director.yaml\" lists the traffic that takes the usual path\n": {unused},
		"\nshortcut: no packets in the last minute\n":                                    {idle},
		"\nshortcut on d1: 97% of the packets in the last minute\n":                      {busy, idle},
		"\nshortcut on d3: packets take the usual path: interface wg0 is not Ethernet\n": {idle, blocked},
	} {
		var got strings.Builder
		printShortcuts(&got, list)
		if got.String() != want {
			t.Errorf("got %q, want %q", &got, want)
		}
	}
}
