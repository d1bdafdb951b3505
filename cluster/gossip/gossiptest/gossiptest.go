// Package gossiptest starts in-memory cluster nodes for the tests of the daemons.
package gossiptest

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
)

// Key is the key of the cluster.
var Key = []byte("0123456789abcdef")

// Seeds returns the addresses of the first n nodes that join a network. A restarted node counts again.
func Seeds(n int) (seeds []string) {
	for i := range n {
		seeds = append(seeds, fmt.Sprintf("10.0.0.%d:%d", i+1, clustertest.Port))
	}
	return seeds
}

// Join starts a node that ends with the test, or earlier by stop. The test must run in a bubble of testing/synctest.
func Join(t *testing.T, net *clustertest.Network, name string, role cluster.Role, seeds ...string) (n *cluster.Node, stop func()) {
	t.Helper()
	return JoinWith(t, net, name, role, func(*cluster.Node) {}, seeds...)
}

// JoinWith is like Join, and calls a function that prepares the node before it runs, for example to register handlers.
func JoinWith(t *testing.T, net *clustertest.Network, name string, role cluster.Role, prepare func(*cluster.Node),
	seeds ...string) (n *cluster.Node, stop func()) {
	t.Helper()
	return join(t, net, cluster.Options{Name: name, Role: role, Seeds: seeds}, prepare)
}

// JoinVersion is like Join, for a node that runs a version of Drover.
func JoinVersion(t *testing.T, net *clustertest.Network, name string, role cluster.Role, version, seed string) (*cluster.Node, func()) {
	t.Helper()
	return join(t, net, cluster.Options{Name: name, Role: role, Seeds: []string{seed}, Version: version}, func(*cluster.Node) {})
}

func join(t *testing.T, net *clustertest.Network, o cluster.Options, prepare func(*cluster.Node)) (n *cluster.Node, stop func()) {
	t.Helper()
	o.Label, o.Bind, o.Keys = "test", netip.MustParseAddrPort("127.0.0.1:0"), [][]byte{Key}
	o.Transport, o.Log = net.Host(o.Name), slog.New(slog.DiscardHandler)
	n, err := cluster.New(o)
	if err != nil {
		t.Fatal(err)
	}
	prepare(n)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	stop = func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("%s: %v", o.Name, err)
		}
		done <- nil
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // after all nodes have stopped, memberlist still ends pending probes
	t.Cleanup(stop)
	<-n.Ready()
	return n, stop
}
