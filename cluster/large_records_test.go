package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/clustertest"
)

// More real servers lose their power than there are streams, and are still taken for alive.
func TestNewsDoesNotWaitForDeadHosts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var net clustertest.Network
		c := startAll(t, &net, "d1", "d2")
		var dead []string
		for i := range maxSends + 8 {
			dead = append(dead, fmt.Sprint("dead", i))
		}
		for _, name := range append(dead, "survivor") {
			opt := options(name)
			opt.Role, opt.Transport, opt.Seeds = RealServer, net.Host(name), []string{c["d1"].Address().String()}
			c[name] = start(t, opt)
		}
		until(t, time.Minute, "all have joined", func() bool { return len(c["d1"].Members()) == len(c) })
		net.Cut(func(from, to string) bool { return slices.Contains(dead, from) || slices.Contains(dead, to) })
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, name := range dead {
			go func() { _ = c["d1"].SendReliable(ctx, name, testKind, nil) }()
		}
		for size := 2000; size < 2002; size++ {
			if err := c["d1"].Publish("health", bytes.Repeat([]byte("x"), size)); err != nil {
				t.Fatal(err)
			}
			has := func(name string) func() bool {
				return func() bool { return strings.Contains(records(c[name]), fmt.Sprintf("d1/health=%d bytes", size)) }
			}
			until(t, slowStream/2, "the other director has the record", has("d2"))
			until(t, 3*slowStream, "the live real server has it", has("survivor"))
		}
		began := time.Now()
		if err := c["d1"].SendReliable(ctx, "d2", testKind, nil); err != nil || time.Since(began) > slowStream {
			t.Errorf("a message to a director took %s: %v", time.Since(began), err)
		}
	})
}
