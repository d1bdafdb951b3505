package ipvs

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// ServicesByKey is like [Client.Services], but reads only the given services, in that order. Those that do not exist are omitted.
func (c *Client) ServicesByKey(ctx context.Context, keys []Key) ([]ServiceEntry, error) {
	out := make([]ServiceEntry, 0, len(keys))
	for _, k := range keys {
		s, err := c.Service(ctx, k)
		if errors.Is(err, unix.ESRCH) {
			continue
		}
		if err != nil {
			return nil, err
		}
		dests := new([]DestinationEntry) // not part of the result until the request has ended: see run
		err = c.request(ctx, func(op *operation) (err error) {
			*dests, err = c.dumpDests(op, nil, k, maxPasses)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("failed to list the servers of %s: %w", k, err)
		}
		s.Destinations = *dests
		out = append(out, s)
	}
	return out, nil
}
