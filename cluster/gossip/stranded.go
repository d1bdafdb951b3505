package gossip

import (
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster"
)

// strandedAfter is how long a daemon waits at its start for the address of its node before it reports that it has started. A boot must not
// block on the address, but duplicate address detection, which takes a second or two, should complete first.
const strandedAfter = 5 * time.Second

// Stranded returns a channel that is closed when n has waited for its address for some time. It then calls notify with the reason,
// and again with nil once the address is available. Stranded must be called before n runs.
func Stranded(n *cluster.Node, notify func(why error)) <-chan struct{} {
	stranded := make(chan struct{})
	var once sync.Once
	n.OnWait(func(why error) {
		once.Do(func() { time.AfterFunc(strandedAfter, func() { close(stranded) }) })
		notify(why)
	})
	return stranded
}
