package resolve

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/drover-lb/drover/internal/wakeup"
)

// Docker forwards the name of a stopped container to the host's resolver, which need not reply with NXDOMAIN: systemd-resolved declines
// names without a dot, and other setups stay silent. For such names, any failure may mean that the address is free for another container.

// maxSilence is how long the lookup of such a name may take before it counts as failed. A query only times out after another container has
// had time to start.
const maxSilence = 2 * time.Second

var errSilence = errors.New("no response from the name server")

// mayBeContainer reports whether the name was found without a dot and without a search domain.
func (k known) mayBeContainer() bool { return k.source != "" && dns.CountLabel(k.source) == 1 }

// lookupPromptly is like [client.lookup], but calls silent if the name of a container has no result after [maxSilence]. It then repeats the
// lookup each second, so that it finds a restarted container sooner than the resolver's own retry. Calls of the functions do not overlap.
func (c *client) lookupPromptly(
	ctx context.Context, host string, before known, report func(known, time.Duration), silent func(),
) (missing bool, err error) {
	if !before.mayBeContainer() {
		return c.lookup(ctx, host, before, report)
	}
	var mu sync.Mutex
	reported := false
	note := func(k known, ttl time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		reported = true
		report(k, ttl)
	}
	var repeats sync.WaitGroup
	repeating, cancel := context.WithCancel(ctx)
	repeats.Go(func() {
		for pause := maxSilence; wakeup.Sleep(repeating, pause); pause = minTTL {
			mu.Lock()
			if !reported {
				silent()
				repeats.Go(func() { _, _ = c.lookup(repeating, host, before, note) }) // the first lookup reports a failure
			}
			mu.Unlock()
		}
	})
	missing, err = c.lookup(ctx, host, before, note)
	cancel()
	repeats.Wait()
	if reported {
		return false, nil
	}
	return missing, err
}
