package controller

import (
	"testing"
	"testing/fstest"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

func TestUnansweredConnections(t *testing.T) {
	now := time.Now()
	var c replyCounter
	for i, x := range []struct {
		after          time.Duration
		conns, in, out uint64
		want           uint64
	}{
		{time.Second, 1, 5, 5, 0},
		{time.Second, 2, 6, 5, 0}, // the reply may be in transit
		{time.Second, 2, 8, 5, 1},
		{time.Second, 5, 11, 5, 4},
		{time.Second, 6, 20, 6, 0}, // replies return again
		{time.Second, 6, 30, 6, 0}, // packets of an old connection
		{time.Second, 9, 33, 6, 3},
		{unansweredFor + time.Second, 9, 33, 6, 0},
		{time.Second, 0, 0, 0, 0}, // the counters were reset
	} {
		now = now.Add(x.after)
		c = c.step(ipvs.Stats{Connections: x.conns, InPackets: x.in, OutPackets: x.out}, now)
		if got := c.unanswered(); got != x.want {
			t.Errorf("row %d: %d unanswered, want %d", i, got, x.want)
		}
	}
}

func TestKeepAdvertisements(t *testing.T) {
	conf := fstest.MapFS{}
	for name, values := range map[string]string{"all": "10", "eth0.7": "10", "ours": "21", "router": "11", "static": "00"} {
		conf[name+"/accept_ra"] = &fstest.MapFile{Data: []byte(values[:1] + "\n")}
		conf[name+"/forwarding"] = &fstest.MapFile{Data: []byte(values[1:] + "\n")}
	}
	got := ""
	for _, s := range keepAdvertisements(conf) {
		got += s.Key + "=" + s.Value + " "
	}
	if want := "net.ipv6.conf.eth0/7.accept_ra=2 net.ipv6.conf.ours.accept_ra=2 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
